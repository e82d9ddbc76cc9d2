package faultproxy

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// A Kind names what a [Fault] does.
type Kind string

// These let the request continue, and later rules may apply too.
const (
	// Delay reads the complete request and forwards it later, whether or not the client is
	// still waiting.
	Delay Kind = "delay"
	// Hold reads the complete request and forwards it when it is released, whether or not the
	// client is still waiting, like a packet that was delayed for a long time.
	Hold Kind = "hold"
	// HoldAnswer keeps the server's response until it is released.
	HoldAnswer Kind = "hold-answer"
	// DuplicateLater keeps a copy that [Proxy.SendDuplicates] sends again.
	DuplicateLater Kind = "duplicate-later"
	// StripHeaders removes headers before forwarding. A server that checks signatures rejects the request
	// (403) if a signed header is missing, and every x-amz- header is signed: use it with servers that
	// don't check.
	StripHeaders Kind = "strip-headers"
)

// These decide the response, so later rules don't apply.
const (
	// Reset resets the client's connection; the server sees nothing.
	Reset Kind = "reset"
	// DropAnswer forwards, reads the whole response, and resets the client's connection without sending
	// any of it.
	DropAnswer Kind = "drop-answer"
	// TruncateAnswer forwards and ends the client's connection in the middle of the response's body, or
	// of its headers when it has no body.
	TruncateAnswer Kind = "truncate-answer"
	// EmptyAnswer forwards and returns the response's status and headers with an empty body, well formed.
	EmptyAnswer Kind = "empty-answer"
	// Status responds with a status and an error body in S3's (or DynamoDB's) format; the server sees
	// nothing.
	Status Kind = "status"
	// ErrorIn200 responds with 200 with an error in its body, as CompleteMultipartUpload and CopyObject
	// may; the server sees nothing.
	ErrorIn200 Kind = "error-in-200"
)

// A Fault is one thing that can go wrong. Its text is the kind. Three kinds add = and a value:
// delay=50ms, status=503, strip-headers=x-amz-meta-*,if-match.
type Fault struct {
	Kind   Kind
	Delay  time.Duration // for Delay
	Status int           // for Status
	// Headers lists the names for StripHeaders, comma-separated and in lower case. A name that
	// ends in * matches by prefix.
	Headers string
}

// ParseFault parses the output of [Fault.String].
func ParseFault(text string) (Fault, error) {
	kind, value, hasValue := strings.Cut(text, "=")
	f := Fault{Kind: Kind(kind)}
	var err error
	switch f.Kind {
	case Delay:
		f.Delay, err = time.ParseDuration(value)
	case Status:
		f.Status, err = strconv.Atoi(value)
	case StripHeaders:
		f.Headers = strings.ToLower(value)
	default:
		if hasValue {
			err = errors.New("it takes no value")
		}
	}
	if err == nil {
		err = f.check()
	}
	if err != nil {
		return Fault{}, fmt.Errorf("fault %q: %w", text, err)
	}
	return f, nil
}

// String returns the fault's text.
func (f Fault) String() string {
	switch f.Kind {
	case Delay:
		return string(f.Kind) + "=" + f.Delay.String()
	case Status:
		return string(f.Kind) + "=" + strconv.Itoa(f.Status)
	case StripHeaders:
		return string(f.Kind) + "=" + f.Headers
	}
	return string(f.Kind)
}

func (f Fault) check() error {
	if f != f.only() {
		return errors.New("it has another kind's value")
	}
	switch f.Kind {
	case Delay:
		if f.Delay <= 0 {
			return errors.New("the delay must be positive")
		}
	case Status:
		if f.Status < 200 || f.Status > 599 {
			return errors.New("the status must be from 200 to 599")
		}
	case StripHeaders:
		if f.Headers == "" || f.Headers != strings.ToLower(f.Headers) || strings.ContainsFunc(f.Headers, unicode.IsSpace) {
			return errors.New("it needs comma-separated header names in lower case")
		}
	case Hold, HoldAnswer, DuplicateLater, Reset, DropAnswer, TruncateAnswer, EmptyAnswer, ErrorIn200:
	default:
		return errors.New("no such kind")
	}
	return nil
}

// only returns f with only the value that its kind uses.
func (f Fault) only() Fault {
	g := Fault{Kind: f.Kind}
	switch f.Kind {
	case Delay:
		g.Delay = f.Delay
	case Status:
		g.Status = f.Status
	case StripHeaders:
		g.Headers = f.Headers
	}
	return g
}

// decides reports whether the fault settles the response.
func (f Fault) decides() bool {
	switch f.Kind {
	case Delay, Hold, HoldAnswer, DuplicateLater, StripHeaders:
		return false
	}
	return true
}

// strip removes the headers that a StripHeaders fault names.
func strip(h http.Header, names string) {
	for pattern := range strings.SplitSeq(names, ",") {
		prefix, open := strings.CutSuffix(pattern, "*")
		for name := range h {
			low := strings.ToLower(name)
			if low == pattern || (open && strings.HasPrefix(low, prefix)) {
				delete(h, name)
			}
		}
	}
}
