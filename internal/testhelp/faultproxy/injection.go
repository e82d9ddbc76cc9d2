package faultproxy

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// An Injection is an active rule.
type Injection struct {
	proxy   *Proxy
	rule    Rule
	seen    int // guarded by proxy.mu, as is fired
	fired   int
	reach   sync.Once
	reached chan struct{}
	free    sync.Once
	freed   chan struct{}
}

// Add appends a rule. Rules apply in order, up to the first whose fault decides the response. Add
// panics if the rule doesn't pass [Rule.Check].
func (p *Proxy) Add(rule Rule) *Injection {
	if err := rule.Check(); err != nil {
		panic(fmt.Sprintf("faultproxy: rule %q: %v", rule.String(), err))
	}
	in := &Injection{proxy: p, rule: rule, reached: make(chan struct{}), freed: make(chan struct{})}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.injections = append(p.injections, in)
	return in
}

// AddText adds all rules of a text, or none if there is an error.
func (p *Proxy) AddText(text string) ([]*Injection, error) {
	rules, err := ParseRules(text)
	if err != nil {
		return nil, fmt.Errorf("faultproxy: %w", err)
	}
	var all []*Injection
	for _, rule := range rules {
		all = append(all, p.Add(rule))
	}
	return all, nil
}

// Hold adds a rule whose fault is Hold, or HoldAnswer if the rule specifies that.
func (p *Proxy) Hold(rule Rule) *Injection {
	if rule.Fault.Kind != HoldAnswer {
		rule.Fault = Fault{Kind: Hold}
	}
	return p.Add(rule)
}

// Randomly applies the chooser's faults to every request that no rule decides; nil turns this
// off.
func (p *Proxy) Randomly(c *Chooser) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.chooser = c
	clear(p.counts)
}

// Unused returns the active rules that have never fired.
func (p *Proxy) Unused() Rules {
	p.mu.Lock()
	defer p.mu.Unlock()
	var rules Rules
	for _, in := range p.injections {
		if in.fired == 0 {
			rules = append(rules, in.rule)
		}
	}
	return rules
}

// Rule returns the rule.
func (in *Injection) Rule() Rule { return in.rule }

// Fired returns how many requests have triggered the fault so far.
func (in *Injection) Fired() int {
	in.proxy.mu.Lock()
	defer in.proxy.mu.Unlock()
	return in.fired
}

// Reached is closed when the fault first takes effect. With Hold, the complete request has arrived, but
// the server has not seen it. With HoldAnswer, DropAnswer, TruncateAnswer and EmptyAnswer, the server
// has responded.
func (in *Injection) Reached() <-chan struct{} { return in.reached }

// Release releases everything that the rule holds, now and later.
func (in *Injection) Release() { in.free.Do(func() { close(in.freed) }) }

// Remove removes the rule, and releases what it holds.
func (in *Injection) Remove() {
	in.proxy.mu.Lock()
	in.proxy.injections = slices.DeleteFunc(in.proxy.injections, func(x *Injection) bool { return x == in })
	in.proxy.mu.Unlock()
	in.Release()
}

// A firedFault is a fault and the rule that triggered it. The rule is nil for a chooser's fault.
type firedFault struct {
	Fault
	in   *Injection
	says refusal // set by a service's rule
}

// takesEffect notifies callers that are waiting for the fault.
func (f firedFault) takesEffect() {
	if f.in != nil {
		f.in.reach.Do(func() { close(f.in.reached) })
	}
}

// wait waits out a delay or a hold. It returns false if the proxy was closed.
func (p *Proxy) wait(f firedFault) bool {
	if f.Kind == Delay {
		timer := time.NewTimer(f.Delay)
		defer timer.Stop()
		select {
		case <-timer.C:
			return true
		case <-p.ctx.Done():
			return false
		}
	}
	select {
	case <-f.in.freed:
		return true
	case <-p.ctx.Done():
		return false
	}
}

func (p *Proxy) waitAll(held []firedFault) bool {
	for _, f := range held {
		f.takesEffect()
		if !p.wait(f) {
			return false
		}
	}
	return true
}

// ConflictAsAWS makes the proxy respond with 409 to every completion of an upload whose key was written
// or deleted through the proxy since the upload began, as AWS does and MinIO does not. A completion
// whose condition fails goes to the server instead, since 412 and 404 come first. It relies on the log,
// and assumes that an upload is the last one created at its key before its first part.
func (p *Proxy) ConflictAsAWS() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.asAWS = true
}

// overtaken reports whether q is such a completion. The mutex is held.
func (p *Proxy) overtaken(q *Request) bool {
	id := queryOf(q).Get("uploadId")
	if q.Method != http.MethodPost || id == "" {
		return false
	}
	begun := false
	var change *Request // the last one
	for _, r := range p.log {
		switch v := queryOf(r); {
		case r.Path != q.Path || (r.Upstream/100 != 2 && !v.Has("partNumber")):
		case v.Get("uploadId") == id:
			begun = true
		case v.Has("uploads"):
			if !begun {
				change = nil
			}
		case r.Method == http.MethodPost, !v.Has("uploadId") && (r.Method == http.MethodPut || r.Method == http.MethodDelete):
			change = r
		}
	}
	want := strings.Trim(q.Header.Get("If-Match"), `"`)
	switch {
	case change == nil:
		return false
	case change.Method == http.MethodDelete:
		return want == ""
	case q.Header.Get("If-None-Match") != "":
		return false
	default:
		return want == "" || change.etag == "" || want == strings.Trim(change.etag, `"`)
	}
}
