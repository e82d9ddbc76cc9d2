package supervise

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
)

// A job either delivers all of its output after a suspension, or is killed and fails.
func TestSuspensionInsideAWrite(t *testing.T) {
	t.Setenv("PYTHON", installed.Boto3(t))
	t.Setenv("PYTHONUNBUFFERED", "")
	const (
		size  = 1_000_000
		large = `'import sys; sys.stdout.write("x" * 1000000)'`
	)
	for script, killed := range map[string]bool{
		`PYTHONUNBUFFERED=1 $PYTHON -c ` + large: true,
		`$PYTHON -X utf8 -Buc ` + large:          true,
		`$PYTHON -uc 'import sys, threading; threading.Thread(target=sys.stdout.write, args=["x" * 1000000]).start()'`: true,

		`$PYTHON -c ` + large + ` -u`:                                     false,
		`PYTHONUNBUFFERED=1 $PYTHON -Ec ` + large:                         false,
		`PYTHONUNBUFFERED=1 head -c 1000000 /dev/zero`:                    false,
		`$PYTHON -uc 'for i in range(10000): print("x" * 99)'`:            !showsStoppedCall,
		`$PYTHON -uc 'import os; os.system("head -c 1000000 /dev/zero")'`: !showsStoppedCall,
	} {
		t.Run(script, func(t *testing.T) {
			cmd, mark, said := scripted(t, script)
			j := &job{process: started(t, cmd, mark), Options: Options{
				Lapse: new(Lapse), Owning: t.Context(), Log: slog.New(slog.DiscardHandler), Writes: func() Writes { return Writes{} },
			}}
			if _, err := said.Peek(1); err != nil { // the write has begun, and the pipe can't hold it
				t.Fatal(err)
			}
			for _, lapsed := range []bool{true, false} {
				j.Lapse.Set(lapsed)
				j.follow(t.Context())
			}
			if (j.cause != nil) != killed {
				t.Fatalf("the cause is %v", j.cause)
			}
			if !killed {
				if n, err := io.CopyN(io.Discard, said, size); err != nil {
					t.Errorf("%d bytes: %v", n, err)
				}
			} else if code := <-j.process.ended; code != 137 || !strings.Contains(j.cause.Error(), "unbuffered Python") {
				t.Errorf("exit code %d: %v", code, j.cause)
			}
		})
	}
}

// A process that was stopped outside of a system call shows -1, as every stopped process does on arm64.
func TestSuspensionInAnUnknownCall(t *testing.T) {
	t.Setenv("PYTHON", installed.Boto3(t))
	defer func(was bool) { showsStoppedCall = was }(showsStoppedCall)
	cmd, mark, said := scripted(t, `exec $PYTHON -uc 'print("ready")`+"\n"+`while True: pass'`)
	p := started(t, cmd, mark)
	wantLine(t, said, "ready")
	p.suspend()
	for _, showsStoppedCall = range []bool{true, false} {
		if err := p.lostOutput(); (err == nil) != showsStoppedCall {
			t.Errorf("the call is shown: %t, and the error is %v", showsStoppedCall, err)
		}
	}
}
