package main

import (
	"github.com/s3fence/s3fence/issuer"
)

// named is the name of an exclusive scope. All buckets use one table.
var named = "named-" + bucket

var issuerCalls = map[string]func(){
	"open-table": func() { counted(func() { openTable() }) },
	"init-exclusive": func() {
		table := openTable()
		counted(func() { createNamed(table) })
	},
	"table-issue":     withTable(func(t *issuer.DynamoDB) { must(t.Issue(ctx, named)) }),
	"table-reconcile": withTable(func(t *issuer.DynamoDB) { must(t.Reconcile(ctx, named, issuer.ReconcileOptions{AtLeast: 100})) }),
	"table-lease":     withTable(func(t *issuer.DynamoDB) { lease(t) }),
	"bucket-issue":    withBucket(func() { must(inBucket.Issue(ctx, named)) }),
	"bucket-lease":    withBucket(func() { lease(inBucket) }),
	"bucket-scopes":   func() { counted(func() { expect(count(inBucket.Scopes(ctx)) >= n, true) }) },
}

func createNamed(iss issuer.ExclusiveIssuer) {
	expect(must(issuer.InitExclusive(ctx, g, iss, named, issuer.ExclusiveOptions{Owns: []string{"s3://" + bucket + "/named/"}})), true)
}

func withTable(call func(*issuer.DynamoDB)) func() {
	return func() {
		table := openTable()
		createNamed(table)
		counted(func() { call(table) })
	}
}

func withBucket(call func()) func() {
	return func() {
		createNamed(inBucket)
		counted(call)
	}
}

func lease(iss issuer.LeaseStore) {
	l := must(issuer.Acquire(ctx, iss, named, issuer.LeaseOptions{Owner: "bench", Guard: g}))
	expect(l.Token().Scope(), named)
	check(l.Release(ctx))
}
