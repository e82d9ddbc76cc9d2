package faultproxy

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strconv"
)

// reset resets the client's connection. Without lingering, the system sends RST instead of
// closing gracefully.
func reset(w http.ResponseWriter) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = conn.Close()
}

func answerHeader(resp *http.Response) http.Header {
	h := resp.Header.Clone()
	delete(h, "Connection")
	delete(h, "Keep-Alive")
	// net/http adds these headers if they are missing. A nil value prevents that.
	for _, name := range []string{"Date", "Content-Type"} {
		if _, ok := h[name]; !ok {
			h[name] = nil
		}
	}
	return h
}

// stream forwards the response as it arrives. If the server disconnects, the proxy disconnects
// from the client.
func stream(w http.ResponseWriter, resp *http.Response) {
	maps.Copy(w.Header(), answerHeader(resp))
	for name := range resp.Trailer {
		w.Header().Add("Trailer", name)
	}
	w.WriteHeader(resp.StatusCode)
	control := http.NewResponseController(w)
	buf := make([]byte, 32<<10)
	for {
		n, err := resp.Body.Read(buf)
		if n > 0 {
			if _, err := w.Write(buf[:n]); err != nil {
				panic(http.ErrAbortHandler)
			}
			_ = control.Flush()
		}
		if err == io.EOF {
			break
		}
		if err != nil {
			panic(http.ErrAbortHandler)
		}
	}
	maps.Copy(w.Header(), resp.Trailer)
}

// An answer is a fully buffered response.
type answer struct {
	status int
	header http.Header
	body   []byte
	head   bool // response to a HEAD: it has a Content-Length but no body
}

func (a answer) write(w http.ResponseWriter) {
	maps.Copy(w.Header(), a.header)
	if !a.head && a.status != http.StatusNoContent && a.status != http.StatusNotModified {
		w.Header().Set("Content-Length", strconv.Itoa(len(a.body)))
	}
	w.WriteHeader(a.status)
	_, _ = w.Write(a.body)
}

// writeTruncated writes half of the body, or half of the headers of a response without one, and ends
// the connection.
func (a answer) writeTruncated(w http.ResponseWriter) {
	var text bytes.Buffer
	fmt.Fprintf(&text, "HTTP/1.1 %d %s\r\n", a.status, http.StatusText(a.status))
	h := a.header.Clone()
	if !a.head {
		h.Set("Content-Length", strconv.Itoa(len(a.body)))
	}
	_ = h.Write(&text)
	cut := text.Len() / 2
	if len(a.body) > 0 {
		text.WriteString("\r\n")
		cut = text.Len() + len(a.body)/2
		text.Write(a.body)
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	_, _ = conn.Write(text.Bytes()[:cut])
	_ = conn.Close() // close gracefully, so that the written bytes arrive
}
