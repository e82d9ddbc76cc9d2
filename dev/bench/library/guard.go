package main

import (
	"bytes"
	"os"

	"github.com/s3fence/s3fence/guard"
)

var guardCalls = map[string]func(){
	"issue": func() { counted(func() { issue() }) },
	"issue-shared": func() {
		table := openTable()
		counted(func() { must(g.Issue(ctx, table, shared)) })
	},
	"claim": func() { counted(func() { must(g.Claim(ctx, givenToken(), nil)) }) },
	"claimed": func() {
		counted(func() { expect(must(g.Claimed(ctx, givenToken().Scope())).Number, givenToken().Number()) })
	},
	"release": func() {
		must(g.Put(ctx, issue(), "data/new", body, nil))
		counted(func() { check(g.Release(ctx)) })
	},
	"put":        withToken(func(tok guard.Token) { must(g.Put(ctx, tok, "data/new", body, nil)) }),
	"put-stream": withToken(func(tok guard.Token) { must(g.PutStream(ctx, tok, "data/new", bytes.NewReader(content), nil)) }),
	"delete":     withToken(func(tok guard.Token) { must(g.Delete(ctx, tok, objectKey, nil)) }),
	"adopt":      withToken(func(tok guard.Token) { must(g.Adopt(ctx, tok, "data/new", nil)) }),
	"put-shared": func() {
		table := openTable()
		warmAndCounted(func(prefix string) { must(g.Put(ctx, must(g.Issue(ctx, table, shared)), prefix+"0", body, nil)) })
	},
	"get": func() {
		counted(func() {
			_, r, err := g.Get(ctx, objectKey, nil)
			readAll(must(r, err))
		})
	},
	"stat": func() { counted(func() { expect(must(g.Stat(ctx, objectKey)).Size, body.Size()) }) },
	"walk": func() { counted(func() { expect(count(g.Walk(ctx, treePrefix, nil)), n) }) },

	"open-session":   func() { counted(func() { openSession() }) },
	"resume-session": func() { counted(func() { must(g.ResumeSession(ctx, givenToken(), nil)) }) },
	"session-put":    inSession(func(s *guard.Session) { must(s.Put(ctx, "data/new", body, nil)) }),
	"session-delete": inSession(func(s *guard.Session) { must(s.Delete(ctx, objectKey, nil)) }),
}

func issue() guard.Token { return must(g.Issue(ctx, inBucket, exclusive)) }

// givenToken returns the token that the set-up has written to the file token.
func givenToken() guard.Token {
	return must(guard.ParseToken(string(bytes.TrimSpace(must(os.ReadFile("token"))))))
}

// withToken counts a call of the owner of $S.
func withToken(call func(guard.Token)) func() {
	return func() {
		tok := issue()
		counted(func() { call(tok) })
	}
}

func openSession() *guard.Session { return must(g.OpenSession(ctx, inBucket, exclusive, nil)) }

func inSession(call func(*guard.Session)) func() {
	return func() {
		s := openSession()
		counted(func() { call(s) })
	}
}
