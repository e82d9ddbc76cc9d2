package main

import (
	"io/fs"
	"iter"
	"os"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/audit"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/transfer"
)

const dataset = "data/set"

var treeCalls = map[string]func(){
	"sync-up": withToken(func(tok guard.Token) {
		expect(count(transfer.SyncUp(ctx, g, tok, transfer.Dir(os.Getenv("TREE")), treePrefix, nil)), n)
	}),
	"sync-down": func() { counted(func() { expect(count(transfer.SyncDown(ctx, g, treePrefix, "down", nil)), n) }) },
	"audit": func() {
		counted(func() {
			found := must(audit.Run(ctx, store, &audit.Options{Prefix: treePrefix}, func(audit.Finding) error { return nil }))
			expect(found.Objects, int64(n))
			expect(found.Violations, 0)
		})
	},
	"publish": withToken(func(tok guard.Token) {
		expect(len(must(publish.New(g).Publish(ctx, tok, dataset, treeFiles(), nil)).Files), n)
	}),
	"resolve": func() { counted(func() { expect(len(must(publish.New(g).Resolve(ctx, dataset, nil)).Files), n) }) },
	"download": func() {
		p := publish.New(g)
		manifest := must(p.Resolve(ctx, dataset, nil))
		counted(func() { check(p.Download(ctx, manifest, "down", nil)) })
	},
	"garbage": func() { counted(func() { expect(count(garbage()), n) }) },
	"discard": func() {
		for f, err := range garbage() {
			check(err)
			counted(func() { must(publish.New(g).Discard(ctx, f)) })
			return
		}
	},
}

func garbage() iter.Seq2[publish.Garbage, error] {
	return publish.New(g).Garbage(ctx, dataset, &publish.GarbageOptions{Keep: -1})
}

// treeFiles returns the files of $TREE.
func treeFiles() (files []publish.File) {
	tree := os.DirFS(os.Getenv("TREE"))
	check(fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files = append(files, publish.File{Name: name, Open: func() (guard.Body, func() error, error) {
				content, err := fs.ReadFile(tree, name)
				return guard.Bytes(content), nil, err
			}})
		}
		return err
	}))
	return files
}

// count returns the length of a sequence without errors.
func count[T any](all iter.Seq2[T, error]) (length int) {
	for _, err := range all {
		check(err)
		length++
	}
	return length
}
