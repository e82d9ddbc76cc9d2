package console

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestQueueWritesImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		fmt.Fprint(NewQueue(&out), "line")
		if out.String() != "line" {
			t.Errorf("it has written %q", &out)
		}
		r, w := io.Pipe()
		r.Close()
		if _, err := fmt.Fprint(NewQueue(w), "line"); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("a closed pipe gives %v", err)
		}
	})
}

func TestQueueWithAStalledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		q := NewQueue(w)
		begun := time.Now()
		fmt.Fprintln(q, "first")
		line := strings.Repeat("x", maxPending/4-1) + "\n"
		for range 7 {
			fmt.Fprint(q, line)
		}
		if took := time.Since(begun); took != stallTime {
			t.Errorf("the writes took %v", took)
		}

		ended, cancel := context.WithCancel(t.Context())
		cancel()
		q.Flush(ended)

		go func() {
			q.Flush(t.Context())
			fmt.Fprintln(q, "last")
			w.Close()
		}()
		time.Sleep(time.Hour)
		got, _ := io.ReadAll(r)
		want := "first\n" + strings.Repeat(line, 4) + "s3fence: warning: 3 messages were dropped, because this log was not being read\nlast\n"
		if string(got) != want {
			t.Errorf("the reader got %q", strings.ReplaceAll(string(got), line, "LINE\n"))
		}
	})
}

// A full queue keeps the lossless writes in their place, and counts the others before them.
func TestLosslessWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		q := NewQueue(w)
		q.Notice = func(dropped int) []byte { return fmt.Appendf(nil, "%d dropped\n", dropped) }
		full := strings.Repeat("x", maxPending)
		fmt.Fprintln(q, "first")
		fmt.Fprint(q, full)
		fmt.Fprintln(q, "request")
		fmt.Fprintln(q.Lossless(), "warning")
		fmt.Fprintln(q, "request")
		fmt.Fprintln(q, "request")
		fmt.Fprintln(q.Lossless(), "result")
		go func() {
			q.FlushLossless(t.Context())
			w.Close()
		}()
		time.Sleep(time.Hour)
		got, _ := io.ReadAll(r)
		if got := strings.Replace(string(got), full, "", 1); got != "first\n1 dropped\nwarning\n2 dropped\nresult\n" {
			t.Errorf("the reader got %q", got)
		}
	})
}

// The final wait lasts for as long as the reader makes progress.
func TestFlushLosslessWaitsForASlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		defer r.Close()
		q := NewQueue(w)
		for range 10 {
			fmt.Fprint(q, "x")
		}
		read := make(chan error, 1)
		go func() {
			var err error
			for range 9 {
				time.Sleep(goneTime - time.Millisecond)
				_, err = r.Read(make([]byte, 1))
			}
			read <- err
		}()
		q.FlushLossless(t.Context()) // nobody reads the last message
		w.Close()
		if err := <-read; err != nil {
			t.Error(err)
		}
	})
}
