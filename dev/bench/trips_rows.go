package main

var tripGroups = []tripGroup{
	{"targets", "Work that has a target", targetRows},
	{"commands", "The other commands", commandRows},
	{"go", "The Go library", goRows},
	{"python", "The Python package", pythonRows},
}

const withoutRows = `These have no row:
- demo, doctor, prove, init on MinIO, and leave or token reconcile of a shared scope, because they wait for real time or race their requests;
- man, version, help and token show, and the libraries' constructors, parsers and accessors, because they send no request;
- the issuers' IssueAfter, IssueFor, CreateScope, Peek, Home, Lease and SwapLease, DynamoDB's Scopes and the bucket's Reconcile, which other calls use;
- Worker.BeginS3 and SQSEach, which the handlers use; s3store.Forwarder, which the gateway uses; and s3store.NewMinIO.
`

var (
	thousandKeys  = []size{{1000, 40}}
	hundredScopes = []size{{100, 4}}
	ten           = []size{{10, 3}}

	keyCounts   = []size{{full: 10}, thousandKeys[0]}
	scopeCounts = []size{{full: 1}, hundredScopes[0]}
	batchSizes  = []size{{full: 1}, ten[0]}
)

// These scripts serve several rows.
const (
	putTree   = `s3fence put -r --scope $S "$TREE" $P`
	putScopes = `seq $N | xargs -P4 -I{} s3fence put --scope s3://$B/shops/{}/ "$FILE" s3://$B/shops/{}/report`
	// After publishTwice, the first set is garbage.
	publishTree  = `s3fence publish --scope $S "$TREE" ${S}set`
	publishTwice = publishTree + ` && mkdir one && cp "$FILE" one && s3fence publish --scope $S one ${S}set`
	issueToken   = `s3fence token issue --scope $S >token`

	s5cmdUp   = `s5cmd cp "$TREE/" $P`
	s5cmdDown = `s5cmd cp "$P*" down/`
	s5cmdPut  = `s5cmd cp "$FILE" ${S}new`

	treeIsUp   = `mirrors $P "$TREE"`
	treeIsDown = `diff -r "$TREE" down`
	newIsUp    = `holds ${S}new "$FILE"`
	freshIsUp  = `holds s3://$B/fresh/new "$FILE"`
	outputsUp  = `keys ${W}new/ $N`
)

var targetRows = []tripRow{
	{
		name: "rm-r", title: "rm -r, $N keys", sizes: thousandKeys, setUp: putTree,
		run: `s3fence rm -r --scope $S $P`, peers: []string{`s5cmd rm "$P*"`}, check: `keys $P 0`,
	},
	{
		name: "audit-scopes", title: "audit, $N scopes", sizes: hundredScopes, shared: putScopes,
		run: `s3fence audit --json s3://$B`, check: `says '"outcome":"clean","complete":true'; says "/shops/$N/"`,
	},
	{
		name: "status-scopes", title: "status, $N scopes", sizes: hundredScopes, shared: putScopes,
		run: `s3fence status --json s3://$B`, check: `lines "s3://$B/shops/" $N`,
	},
	{
		name: "pyarrow", title: "pyarrow under run, $N partitions", sizes: hundredScopes,
		run: `s3fence run $S -- python-call partitions`, peers: []string{`python-call partitions`}, check: `keys $P $N`,
	},
	{
		name: "event-threads", title: "a Python event with $N outputs, each from its own thread", sizes: ten, workers: true,
		run: `python-call event-threads`, peers: []string{`python-call plain-threads`}, check: outputsUp,
	},
	{
		name: "cp", title: "cp, 4 KiB", run: `s3fence cp --scope $S $K ${S}new`,
		peers: []string{`s5cmd cp $K ${S}new`}, check: newIsUp,
	},
	{
		name: "mv", title: "mv, 4 KiB", run: `s3fence mv --scope $S $K ${S}new`,
		peers: []string{`s5cmd mv $K ${S}new`}, check: newIsUp + `; absent $K`,
	},
	{
		name: "put-r-start", title: "put -r of $N files into an empty prefix, before its first PUT", sizes: thousandKeys, untilPut: true, shows: listings,
		run: putTree, peers: []string{s5cmdUp}, check: treeIsUp,
	},
	{
		name: "sync-same", title: "an unchanged sync of $N files", sizes: []size{{28000, 1100}}, shared: putTree,
		run: `s3fence sync --scope $S "$TREE" $P`, check: `equal $PUTS 0`,
		peers: []string{`rclone sync --fast-list --update --use-server-modtime "$TREE" $(remote $P)`, `s5cmd sync "$TREE/" $P`},
	},
	{
		name: "sync-after-get", title: "sync after get -r, $N files", sizes: thousandKeys, shows: objectGets, shared: putTree,
		// A user's download does not happen in the second of the upload.
		setUp: `sleep 1; s3fence get -r $P down`, run: `s3fence sync $P down`, check: treeIsDown,
		peerSetUp: `sleep 1; ` + s5cmdDown, peers: []string{`s5cmd sync "$P*" down/`},
	},
	{
		name: "put-r-mixed", title: "put -r of $N files, of which every second one exists", sizes: []size{{2000, 40}}, shows: objectPuts,
		setUp: `s3fence put -r --scope $S "$HALF" $P`, run: putTree, peers: []string{s5cmdUp}, check: treeIsUp,
	},
}
