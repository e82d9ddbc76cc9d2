package s3store_test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing/iotest"
	"time"
)

// The endpoints of a scripted store. Nothing can listen on port 0.
const (
	plainURL  = "http://127.0.0.1:0"
	secureURL = "https://127.0.0.1:0"
)

// A reply is one response of a scripted store, or the transport's error.
type reply struct {
	status        int // default: 200
	code, message string
	header        map[string]string
	err           error
	cut           bool // its body breaks off
}

// A scripted store is a transport that gives its replies in order, and then repeats the last.
type scripted struct {
	replies  []reply
	requests []*http.Request
	open     int // response bodies that have not been closed
}

func script(replies ...reply) *scripted { return &scripted{replies: replies} }

// scriptedDate is the Date of each response. The limit longAgo has just begun.
var scriptedDate = longAgo.From.Add(time.Second)

var stored = reply{header: map[string]string{"ETag": `"e2"`, "Last-Modified": "Fri, 24 May 2013 09:00:00 GMT"}}

func (s *scripted) RoundTrip(r *http.Request) (*http.Response, error) {
	next := s.replies[min(len(s.requests), len(s.replies)-1)]
	s.requests = append(s.requests, r)
	if r.Body != nil {
		io.Copy(io.Discard, r.Body)
		r.Body.Close()
	}
	if next.err != nil {
		return nil, next.err
	}
	status, body := cmp.Or(next.status, http.StatusOK), ""
	if next.code != "" {
		body = fmt.Sprintf("<Error><Code>%s</Code><Message>%s</Message></Error>", next.code, next.message)
	}
	header := http.Header{"Date": {scriptedDate.Format(http.TimeFormat)}}
	for k, v := range next.header {
		header.Set(k, v)
	}
	var text io.Reader = strings.NewReader(body)
	if next.cut {
		text = iotest.ErrReader(io.ErrUnexpectedEOF)
	}
	s.open++
	return &http.Response{
		StatusCode: status, Status: fmt.Sprint(status, " ", http.StatusText(status)), Header: header, Request: r,
		Body: &scriptedBody{text, s},
	}, nil
}

type scriptedBody struct {
	io.Reader
	of *scripted
}

func (b *scriptedBody) Close() error {
	if b.of != nil {
		b.of.open--
		b.of = nil
	}
	return nil
}

// methods returns the methods of the requests so far.
func (s *scripted) methods() string {
	var all []string
	for _, r := range s.requests {
		all = append(all, r.Method)
	}
	return strings.Join(all, " ")
}
