package main

const (
	makeLarge  = `head -c ${N}M /dev/urandom >large`
	putLarge   = `s3fence put --scope $S large ${S}large`
	killHolder = startServe + `; kill -9 $serve; wait`
	// startServe returns when serve is ready. It serves until its input, the descriptor 4, is closed.
	startServe = `mkfifo to from; s3fence serve --attached --json --lease --scope $S <to >from & serve=$!; exec 4>to 5<from; read -r ready <&5`
)

var mebibyteCounts = []size{{100, 17}}

var commandRows = []tripRow{
	{name: "put", title: "put, a new key", run: `s3fence put --scope $S "$FILE" ${S}new`, peers: []string{s5cmdPut}, check: newIsUp},
	{
		name: "put-replace", title: "put, an existing key",
		setUp: `echo old | s3fence put --scope $S - ${S}new`, run: `s3fence put --scope $S "$FILE" ${S}new`, check: newIsUp,
	},
	{name: "put-pipe", title: "put, from a pipe", run: `cat "$FILE" | s3fence put --scope $S - ${S}new`, check: newIsUp},
	{name: "put-new-scope", title: "put, in a new scope", run: `s3fence put --scope s3://$B/fresh/ "$FILE" s3://$B/fresh/new`, check: freshIsUp},
	{
		name: "put-table", title: "put, with the counter in DynamoDB", setUp: `s3fence token issue --scope s3://$B/fresh/ --issuer dynamodb://s3fence`,
		run: `s3fence put --scope s3://$B/fresh/ "$FILE" s3://$B/fresh/new`, check: freshIsUp,
	},
	{name: "put-shared", title: "put, in a shared scope", workers: true, run: `s3fence put --scope $W "$FILE" ${W}new/0`, check: outputsUp},
	{
		name: "put-large", title: "put, $N MiB", sizes: mebibyteCounts, setUp: makeLarge,
		run: putLarge, peers: []string{`s5cmd cp large ${S}large`}, check: `holds ${S}large large`,
	},
	{name: "put-r", title: "put -r, $N new keys", sizes: keyCounts, shows: listings, run: putTree, peers: []string{s5cmdUp}, check: treeIsUp},
	{
		name: "put-r-shared", title: "put -r, $N new keys in a shared scope", sizes: keyCounts, workers: true,
		run: `s3fence put -r --scope $W "$TREE" ${W}new/`, check: `mirrors ${W}new/ "$TREE"`,
	},
	{
		name: "sync-up", title: "sync, $N new files", sizes: keyCounts,
		run: `s3fence sync --scope $S "$TREE" $P`, peers: []string{`s5cmd sync "$TREE/" $P`}, check: treeIsUp,
	},
	{
		name: "sync-delete", title: "sync --delete, $N keys, of which half change and half are deleted", sizes: keyCounts, setUp: putTree,
		run: `s3fence sync --delete --scope $S "$HALF" $P`, peers: []string{`s5cmd sync --delete "$HALF/" $P`}, check: `mirrors $P "$HALF"`,
	},
	{name: "sync-down", title: "sync to a directory, $N files", sizes: keyCounts, shared: putTree, run: `s3fence sync $P down`, check: treeIsDown},
	{name: "rm", title: "rm", run: `s3fence rm --scope $S $K`, peers: []string{`s5cmd rm $K`}, check: `absent $K`},
	{name: "rm-r-small", title: "rm -r, $N keys", sizes: ten, setUp: putTree, run: `s3fence rm -r --scope $S $P`, check: `keys $P 0`},
	{
		name: "rm-r-shared", title: "rm -r, $N keys in a shared scope", sizes: keyCounts, workers: true,
		setUp: `s3fence put -r --scope $W "$TREE" ${W}new/`, run: `s3fence rm -r --scope $W ${W}new/`, check: `keys ${W}new/ 0`,
	},
	{
		name: "cp-large", title: "cp, $N MiB", sizes: mebibyteCounts, setUp: makeLarge + ` && ` + putLarge,
		run: `s3fence cp --scope $S ${S}large ${S}new`, peers: []string{`s5cmd cp ${S}large ${S}new`}, check: `holds ${S}new large`,
	},
	{name: "adopt", title: "adopt", setUp: s5cmdPut, run: `s3fence adopt --scope $S ${S}new`, check: `s3fence audit $S`},
	{name: "adopt-r", title: "adopt -r, $N keys", sizes: keyCounts, setUp: s5cmdUp, run: `s3fence adopt -r --scope $S $P`, check: `s3fence audit $S`},

	{name: "publish", title: "publish, $N files", sizes: keyCounts, run: publishTree, check: `keys ${S}set/ $((N + 1))`},
	{
		name: "publish-resolve", title: "publish resolve, $N files", sizes: keyCounts, shared: publishTree,
		run: `s3fence publish resolve --json ${S}set`, check: `lines '"name":' $N`,
	},
	{name: "publish-get", title: "publish get, $N files", sizes: keyCounts, shared: publishTree, run: `s3fence publish get ${S}set down`, check: treeIsDown},
	{name: "publish-gc", title: "publish gc, $N files", sizes: keyCounts, setUp: publishTwice, run: `s3fence publish gc --keep 0 ${S}set`, check: `keys ${S}set/ 2`},

	{name: "get", title: "get, 4 KiB", shared: putTree, run: `s3fence get $K down`, peers: []string{`s5cmd cp $K down`}, check: `cmp down "$FILE"`},
	{
		name: "get-large", title: "get, $N MiB", sizes: mebibyteCounts, setUp: makeLarge + ` && ` + putLarge,
		run: `s3fence get ${S}large down`, peers: []string{`s5cmd cp ${S}large down`}, check: `cmp down large`,
	},
	{name: "get-r", title: "get -r, $N keys", sizes: keyCounts, shared: putTree, run: `s3fence get -r $P down`, peers: []string{s5cmdDown}, check: treeIsDown},
	{name: "cat", title: "cat, 4 KiB", shared: putTree, run: `s3fence cat $K`, peers: []string{`s5cmd cat $K`}, check: `cmp out "$FILE"`},
	{name: "ls", title: "ls, one level", shared: putTree, run: `s3fence ls $S`, peers: []string{`s5cmd ls $S`}, check: `says report; says tree/`},
	{name: "ls-r", title: "ls -r, $N keys", sizes: keyCounts, shared: putTree, run: `s3fence ls -r $P`, peers: []string{`s5cmd ls "$P*"`}, check: `lines . $N`},
	{name: "stat", title: "stat", shared: putTree, run: `s3fence stat --json $K`, peers: []string{`s5cmd head $K`}, check: `says 4096`},
	{name: "presign", title: "presign", shared: putTree, run: `s3fence presign $K`, check: `says X-Amz-Signature`},

	{name: "run", title: "run of a job without requests, in a scope with $N keys", sizes: keyCounts, shared: putTree, run: `s3fence run $S -- touch ran`, check: `test -e ran`},
	{name: "run-new", title: "run of a job without requests, in a new scope", run: `s3fence run s3://$B/fresh/ -- touch ran`, check: `test -e ran`},
	{name: "run-s5cmd", title: "s5cmd cp under run, $N files", sizes: keyCounts, run: `s3fence run $S -- ` + s5cmdUp, peers: []string{s5cmdUp}, check: treeIsUp},
	{name: "serve", title: "serve, its start and its end", run: startServe + `; echo "$ready"; exec 4>&-; cat <&5; wait $serve`, check: `says http://`},

	{name: "init", title: "init, a new scope", awsOnly: true, run: `s3fence init --scope s3://$B/fresh/`, check: `s3fence status --json s3://$B >out; says /fresh/`},
	{
		name: "init-workers", title: "init --workers", awsOnly: true,
		run: `s3fence init --workers --scope $W`, check: `s3fence status --json s3://$B >out; says /out/`,
	},
	{name: "token-issue", title: "token issue", run: `s3fence token issue --scope $S`, check: `s3fence token show "$(cat out)"`},
	{name: "token-reconcile", title: "token reconcile --dryrun, $N keys", sizes: keyCounts, shared: putTree, run: `s3fence token reconcile --dryrun --scope $S`, check: `says .`},
	{
		name: "token-reconcile-all", title: "token reconcile --all --dryrun, $N scopes", sizes: scopeCounts, shared: putScopes,
		run: `s3fence token reconcile --dryrun --all --issuer s3://$B --scan s3://$B`, check: `says /shops/$N/`,
	},
	{name: "claim", title: "claim", run: `s3fence claim --scope $S`, check: `s3fence claim --show --json --scope $S >out; says '"token":2\b'`},
	{name: "lease-show", title: "lease show", setUp: `s3fence run $S -- true`, run: `s3fence lease show --json $S`, check: `says released`},
	{
		name: "lease-break", title: "lease break, after its holder was killed", setUp: killHolder,
		run: `s3fence lease break --yes $S`, check: `s3fence lease show --json $S >out; says released`,
	},
	{name: "status", title: "status of a scope with $N keys", sizes: keyCounts, shared: putTree, run: `s3fence status --json $S`, check: `says $S`},
	{name: "audit", title: "audit of a scope with $N keys", sizes: keyCounts, shared: putTree, run: `s3fence audit --json $P`, check: `says "\"objects\":$N\b"`},
	{name: "policy", title: "policy", shared: putTree, run: `s3fence policy --scope $S --role writer`, check: `says s3:PutObject`},
	{name: "leave", title: "leave, a scope with $N keys", sizes: keyCounts, setUp: putTree, run: `s3fence leave --yes $S`, check: `! s3fence token issue --scope $S`},
	{
		name: "leave-r", title: "leave -r, $N scopes", sizes: scopeCounts, setUp: putScopes,
		run: `s3fence leave -r --yes s3://$B/shops/`, check: `! s3fence token issue --scope s3://$B/shops/$N/`,
	},
}
