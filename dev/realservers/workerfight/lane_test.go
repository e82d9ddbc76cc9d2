//go:build unix

package workerfight

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

// A lane runs one worker at a time, and gives it one event at a time, as Lambda does. It has its own proxies, so it
// knows whose request they hold.
type lane struct {
	*fight
	number     int
	rng        *rand.Rand
	s3, tables *faultproxy.Proxy
	program    program
	env        []string
	worker     *process // nil after a kill
	started    int
}

func (f *fight) newLane(n int, minio, dynalite *servers.Server) *lane {
	l := &lane{fight: f, number: n, rng: fork(f.rng), s3: f.proxy(f.clock.URL), tables: f.proxy(dynalite.URL)}
	l.program = goWorker(f.T, f.layout)
	if n%3 == 2 && !f.named && !f.inBucket { // it reads the counter of a URL scope from its table
		l.program = pythonWorker(f.T)
	}
	for _, bucket := range f.buckets() {
		proven.At(f.T, minio, bucket, l.s3.URL())
	}
	l.env = []string{
		"BUCKET=" + f.Bucket, "AWS_ENDPOINT_URL_S3=" + l.s3.URL(), "AWS_ENDPOINT_URL_DYNAMODB=" + l.tables.URL(),
		"PLAIN_DYNAMODB=" + dynalite.URL, "AWS_DEFAULT_REGION=" + minio.Region, "AWS_SECRET_ACCESS_KEY=unchecked", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
	}
	return l
}

func (f *fight) proxy(target string) *faultproxy.Proxy {
	p, err := faultproxy.New(target)
	f.check(err)
	f.Cleanup(func() { p.Close() })
	return p
}

// breakNetwork makes a proxy lose or fail about one request in 30, or give it one of the further faults.
func (l *lane) breakNetwork(p *faultproxy.Proxy, further ...faultproxy.Fault) error {
	weights := []faultproxy.Weight{{Weight: 150}}
	for _, f := range append(further,
		faultproxy.Fault{Kind: faultproxy.DropAnswer}, faultproxy.Fault{Kind: faultproxy.DropAnswer}, faultproxy.Fault{Kind: faultproxy.Reset},
		faultproxy.Fault{Kind: faultproxy.Status, Status: 500}, faultproxy.Fault{Kind: faultproxy.Status, Status: 503},
	) {
		weights = append(weights, faultproxy.Weight{Weight: 1, Fault: f})
	}
	network, err := faultproxy.Random(l.rng.Uint64(), weights...)
	p.Randomly(network)
	return err
}

// run delivers events until ctx ends.
func (l *lane) run(ctx context.Context) {
	defer l.kill()
	// Only DynamoDB gets a request again after its response. The protocol rules that out for the store.
	err := cmp.Or(l.breakNetwork(l.s3), l.breakNetwork(l.tables, faultproxy.Fault{Kind: faultproxy.DuplicateLater}))
	for err == nil {
		select {
		case <-ctx.Done():
			return
		case event := <-l.queue.ready:
			err = l.deliver(ctx, event)
			l.countFaults(l.s3, s3Fault)
			l.countFaults(l.tables, tableFault)
			if l.rng.IntN(4) == 0 {
				_, _ = l.tables.SendDuplicates(ctx) // one without a response is one more fault
			}
		}
	}
	l.Errorf("lane %d: %v", l.number, err)
}

// itemsPrefix has the key items of a scope whose counter is in the bucket.
const itemsPrefix = ".s3fence/items/"

func (l *lane) countFaults(p *faultproxy.Proxy, what string) {
	for _, q := range p.Requests() {
		if len(q.Faults) > 0 && (q.Status == 0 || q.Status >= 500) {
			l.tally.add(what)
			if strings.HasPrefix(q.Key, itemsPrefix) {
				l.tally.add(itemFault)
			}
		}
	}
	p.ClearRequests()
}

func (l *lane) kill() {
	if l.worker != nil {
		l.worker.kill()
		l.worker = nil
	}
}

// An ambush is the moment of a delivery at which its worker is delayed, stopped or killed.
type ambush struct {
	name    string
	reached <-chan struct{}
	// release lets a request that is held go on.
	release func()
}

// ambush chooses one for a delivery. Most deliveries never reach theirs.
func (l *lane) ambush(ctx context.Context) ambush {
	hold := func(name string, p *faultproxy.Proxy, rule faultproxy.Rule) ambush {
		held := p.Hold(rule)
		return ambush{name, held.Reached(), held.Remove}
	}
	request := faultproxy.Fault{Kind: faultproxy.Hold}
	response := faultproxy.Fault{Kind: faultproxy.HoldAnswer}
	switch l.rng.IntN(24) {
	case 0, 1, 2, 3, 4:
		return hold("a commit", l.s3, onCommit(oneOf(l.rng, request, request, request, response)))
	case 5, 6:
		return hold("a read", l.s3, faultproxy.Rule{Prefix: oneOf(l.rng, "in/", "out/"), Fault: oneOf(l.rng, request, response, response)})
	case 7:
		if l.inBucket {
			return hold("a read of the item", l.s3, faultproxy.Rule{Method: http.MethodHead, Prefix: itemsPrefix, Fault: response})
		}
		return hold("a read of the item", l.tables, faultproxy.Rule{Op: "GetItem", Fault: response})
	case 8, 9: // the updates take the token, open the attempt, and release it
		if l.inBucket {
			return hold("an update of the counter or an item", l.s3, faultproxy.Rule{
				Method: http.MethodPut, Prefix: engine.OwnPrefix, Nth: 1 + l.rng.IntN(3), Fault: oneOf(l.rng, request, response),
			})
		}
		return hold("an update of the table", l.tables, faultproxy.Rule{Op: "UpdateItem", Nth: 1 + l.rng.IntN(3), Fault: oneOf(l.rng, request, response)})
	case 10:
		reached := make(chan struct{})
		time.AfterFunc(upTo(l.rng, 50*time.Millisecond), func() { close(reached) })
		return ambush{"any step", reached, func() {}}
	case 11, 12:
		return l.strandCommit(ctx)
	}
	return ambush{release: func() {}}
}

// onCommit returns a rule for the next request that changes an output. Only those have a time limit.
func onCommit(fault faultproxy.Fault) faultproxy.Rule {
	return faultproxy.Rule{Prefix: "out/", Query: "X-Amz-Expires", Fault: fault}
}

// strandCommit leaves the worker alone, but resets the connection of a commit. That request arrives after the delivery.
func (l *lane) strandCommit(ctx context.Context) ambush {
	kept := l.s3.Add(onCommit(faultproxy.Fault{Kind: faultproxy.DuplicateLater}))
	reset := l.s3.Add(onCommit(faultproxy.Fault{Kind: faultproxy.Reset}))
	return ambush{release: func() {
		kept.Remove()
		reset.Remove()
		if kept.Fired() > 0 {
			l.pause()
			_, _ = l.s3.SendDuplicates(ctx) // one without a response is one more fault
			l.tally.add(strandedCommit)
		}
	}}
}

// deliver gives an event to the lane's worker. It returns an error for what no fault excuses.
func (l *lane) deliver(ctx context.Context, event []byte) (err error) {
	if l.worker == nil {
		l.started++
		if l.worker, err = l.start(fmt.Sprintf("worker-%d-%d", l.number, l.started), l.program, l.env); err != nil {
			return err
		}
	}
	p := l.worker
	a := l.ambush(ctx)
	defer a.release()
	fate := oneOf(l.rng, "delayed", "stopped", "killed")
	_, _ = fmt.Fprintf(p.events, "%s\n", event) // a worker that has exited is noticed below
	for {
		select {
		case <-ctx.Done():
			return nil
		case end, alive := <-p.ends:
			if !alive {
				l.kill()
				return fmt.Errorf("the worker has exited: %v\n%s", p.cmd.ProcessState, &p.stderr)
			}
			return l.settle(event, end)
		case <-a.reached:
		}
		a.reached = nil
		l.tally.add(fate + " during " + a.name)
		switch fate {
		case "killed": // the request that is held arrives after its sender's death
			l.kill()
			l.queue.settle(event, false)
			l.pause()
			return nil
		case "stopped": // it arrives during the stop
			p.signal(syscall.SIGSTOP)
			l.pause()
			a.release()
			time.Sleep(upTo(l.rng, 100*time.Millisecond))
			p.signal(syscall.SIGCONT)
		default:
			l.pause()
			a.release()
		}
	}
}

// pause lets the other lanes handle some events, unless they are idle or blocked for too long.
func (l *lane) pause() {
	enough := l.tally.count(handledEvent) + 1 + l.rng.IntN(12)
	for end := time.Now().Add(2 * time.Second); l.tally.count(handledEvent) < enough && time.Now().Before(end); {
		time.Sleep(10 * time.Millisecond)
	}
}

// passingReasons are those of the failures that faults can cause. Any other says that something is damaged.
var passingReasons = []engine.Reason{engine.Unexplained, "not-sent", "timeout", engine.ErrLeaseHeld, engine.ErrOutcomeUnknown}

// settle takes the result of a delivery.
func (l *lane) settle(event []byte, end report) error {
	reason := engine.Reason(end.Reason)
	switch {
	case end.Error == "":
		l.tally.add(handledEvent)
	case !slices.Contains(passingReasons, reason):
		return fmt.Errorf("%s: %s", reason, end.Error)
	default:
		l.tally.add("event failed: " + end.Reason)
		if reason == engine.Unexplained {
			l.Log(end.Error)
		}
	}
	if reason == engine.ErrLeaseHeld {
		l.clock.Skip(pastEveryAttempt) // as a queue waits before it delivers again
	}
	l.queue.settle(event, end.Error == "")
	return nil
}
