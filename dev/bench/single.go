package main

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/s3store"
)

// The scopes of a single upload whose counters are in DynamoDB. Each owns the prefix of its name.
const exclusiveInTable, sharedInTable = "exclusive", "shared"

// urlInTable is the prefix of the URL scope whose counter is in DynamoDB.
const urlInTable = "url-in-table"

// singleUpload returns the workload of one small file. Each put takes its own token, as in a script.
func singleUpload(u upload) workload {
	put := func(how, scope, prefix string) contestant {
		return contestant{name: command + ", " + how, argv: func(u upload) []string {
			u.key = prefix + "/" + u.key
			return []string{u.cli, "put", "-q", "--scope", scope, u.source, u.url("s3://")}
		}}
	}
	urlOf := func(prefix string) string { return "s3://" + u.bucket + "/" + prefix + "/" }
	return workload{
		name: "single", title: "the commands, one file of 4 KiB, a new key, with the time to take a token", floor: "s5cmd",
		contestants: slices.Concat([]contestant{
			put("URL scope", urlOf("url"), "url"),
			put("URL scope in DynamoDB", urlOf(urlInTable), urlInTable),
			put("DynamoDB, shared", sharedInTable, sharedInTable),
			put("DynamoDB, by name", exclusiveInTable, exclusiveInTable),
			put("DynamoDB, by URL", urlOf(exclusiveInTable), exclusiveInTable),
		}, others(u)[1:]),
	}
}

// compareSingle measures [singleUpload]. A first round is not measured, since it creates the URL scope, and
// runs the race test of the store check.
func (r *runner) compareSingle(ctx context.Context, out io.Writer) error {
	return r.withTable(ctx, "s3fence", func(table *issuer.DynamoDB) error {
		if err := r.prepareSingle(ctx, table); err != nil {
			return err
		}
		w := singleUpload(r.base)
		if r.release {
			w = besideRelease(w)
		}
		res := newResults(&w)
		for round := range r.runs + 1 {
			for i := range w.contestants {
				c := w.contestants[(i+round)%len(w.contestants)]
				if res.failed[c.name] != nil {
					continue
				}
				m, err := r.process(ctx, c.argv(r.singleFile(c, round)), r.endpoint, nil)
				if round == 0 {
					m = nil
				}
				if err := res.note(ctx, c, m, err, r.progress); err != nil {
					return err
				}
			}
		}
		res.write(out)
		if r.release {
			writeGoals(out, []*results{res})
		}
		r.writeRaw([]*results{res})
		return nil
	})
}

// prepareSingle creates the file, and the scopes in DynamoDB.
func (r *runner) prepareSingle(ctx context.Context, table *issuer.DynamoDB) error {
	store := front.Unseal(s3store.New(r.client, r.base.bucket, nil))
	owns := []string{store.URL(exclusiveInTable + "/")}
	if _, err := issuer.InitExclusive(ctx, setupGuard(r.client, r.base.bucket), table, exclusiveInTable, issuer.ExclusiveOptions{Owns: owns}); err != nil {
		return err
	}
	if err := r.share(ctx, table, sharedInTable); err != nil {
		return err
	}
	// A first use creates the scope, because init would test the store again.
	create := []string{r.base.cli, "token", "issue", "--scope", store.URL(urlInTable + "/"), "--issuer", "dynamodb://s3fence"}
	if _, err := r.process(ctx, create, r.endpoint, nil); err != nil {
		return err
	}
	return makeTree(filepath.Join(r.dir, "single"), 1, 4<<10, 1)
}

// singleFile describes a contestant's upload in one round.
func (r *runner) singleFile(c contestant, round int) upload {
	u := r.base
	if c.released {
		u.cli += releasedProgram
	}
	u.source = filepath.Join(r.dir, "single", bigFile)
	u.key = fmt.Sprintf("round%d/%s.bin", round, strings.NewReplacer(" ", "-", ",", "").Replace(c.name))
	return u
}
