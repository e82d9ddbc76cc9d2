package main

// goRows and pythonRows count only the call, and not the program's preparations. The programs in the directory library
// also check what the call returns. A worker is warm unless the title says otherwise.
var goRows = calling("go", []tripRow{
	{name: "own", title: "Own, a put and Finish, in a scope with $N keys", sizes: keyCounts, setUp: putTree, check: newIsUp},
	{name: "own-new", title: "the same in a new scope", check: freshIsUp},
	{name: "own-file", title: "the same for a new file", check: freshIsUp},
	{name: "own-for-invocation", title: "OwnForInvocation with a put", check: newIsUp},
	{name: "client-put", title: "Owner.Client: $N concurrent PutObject calls", sizes: []size{{full: 1}, {100, 3}}, check: `keys $P $N`},
	{name: "client-get", title: "Owner.Client: GetObject", shared: putTree},
	{name: "client-copy", title: "Owner.Client: CopyObject", check: newIsUp},
	{name: "client-list", title: "Owner.Client: ListObjectsV2, $N keys", sizes: keyCounts, shared: putTree},
	{name: "client-delete", title: "Owner.Client: DeleteObjects, $N keys", sizes: keyCounts, setUp: putTree, check: `keys $P 0`},

	{name: "issue", title: "Guard.Issue, an exclusive scope"},
	{name: "issue-shared", title: "Guard.Issue, a shared scope", workers: true},
	{name: "claim", title: "Guard.Claim", setUp: issueToken},
	{name: "claimed", title: "Guard.Claimed", setUp: issueToken},
	{name: "release", title: "Guard.Release"},
	{name: "put", title: "Guard.Put", check: newIsUp},
	{name: "put-shared", title: "Guard.Issue and Put, in a shared scope", workers: true, check: outputsUp},
	{name: "put-stream", title: "Guard.PutStream", check: newIsUp},
	{name: "delete", title: "Guard.Delete", check: `absent $K`},
	{name: "adopt", title: "Guard.Adopt", setUp: s5cmdPut, check: `s3fence audit $S`},
	{name: "get", title: "Guard.Get", shared: putTree},
	{name: "stat", title: "Guard.Stat", shared: putTree},
	{name: "walk", title: "Guard.Walk, $N keys", sizes: keyCounts, shared: putTree},
	{name: "open-session", title: "Guard.OpenSession"},
	{name: "resume-session", title: "Guard.ResumeSession", setUp: issueToken},
	{name: "session-put", title: "Session.Put", check: newIsUp},
	{name: "session-delete", title: "Session.Delete", check: `absent $K`},

	{name: "open-table", title: "issuer.OpenDynamoDB"},
	{name: "init-exclusive", title: "issuer.InitExclusive"},
	{name: "table-issue", title: "DynamoDB.Issue"},
	{name: "table-reconcile", title: "DynamoDB.Reconcile"},
	{name: "table-lease", title: "issuer.Acquire and Release, in DynamoDB"},
	{name: "bucket-issue", title: "S3.Issue"},
	{name: "bucket-lease", title: "issuer.Acquire and Release, in the bucket"},
	{name: "bucket-scopes", title: "S3.Scopes, $N scopes", sizes: scopeCounts, shared: putScopes},

	{name: "sync-up", title: "transfer.SyncUp, $N new files", sizes: keyCounts, check: treeIsUp},
	{name: "sync-down", title: "transfer.SyncDown, $N files", sizes: keyCounts, shared: putTree, check: treeIsDown},
	{name: "audit", title: "audit.Run, $N keys", sizes: keyCounts, shared: putTree},
	{name: "publish", title: "Publisher.Publish, $N files", sizes: keyCounts, check: `keys ${S}set/ $((N + 1))`},
	{name: "resolve", title: "Publisher.Resolve, $N files", sizes: keyCounts, shared: publishTree},
	{name: "download", title: "Publisher.Download, $N files", sizes: keyCounts, shared: publishTree, check: treeIsDown},
	{name: "garbage", title: "Publisher.Garbage, $N files", sizes: keyCounts, shared: publishTwice},
	{name: "discard", title: "Publisher.Discard", setUp: publishTwice, check: `keys ${S}set/ 2`},

	{name: "worker-cold", title: "NewWorker, and its first Do with a put", workers: true, check: outputsUp},
	{name: "job-put", title: "Worker.Do with Job.Put", workers: true, check: outputsUp},
	{name: "job-puts", title: "Worker.Do with $N concurrent puts", sizes: ten, workers: true, check: outputsUp},
	{name: "job-put-stream", title: "Worker.Do with Job.PutStream", workers: true, check: outputsUp},
	{name: "job-delete", title: "Worker.Do with Job.Delete", workers: true, check: `keys ${W}new/ 0`},
	{name: "job-update", title: "Worker.Do with Job.Update", workers: true, check: outputsUp},
	{name: "job-fresh", title: "Worker.Do with Job.Fresh and a put", workers: true, check: outputsUp},
	{name: "job-publish", title: "Worker.Do with Job.Publish, $N files", sizes: []size{{full: 10}, {100, 3}}, workers: true, check: `keys ${W}new/ $((N + 1))`},
	{name: "begin", title: "Worker.Begin and a put", workers: true, check: outputsUp},
	{name: "s3-changes", title: "Worker.S3Changes, $N records with a put each", sizes: batchSizes, workers: true, check: outputsUp},
	{name: "s3", title: "Worker.S3, $N records", sizes: batchSizes, workers: true, check: outputsUp},
	{name: "s3-via-sqs", title: "Worker.S3ViaSQS, $N messages", sizes: batchSizes, workers: true, check: outputsUp},
	{name: "sqs", title: "Worker.SQS, $N messages", sizes: batchSizes, workers: true, check: outputsUp},
	{name: "kinesis", title: "Worker.Kinesis, $N records", sizes: batchSizes, workers: true, check: outputsUp},
	{name: "dynamodb", title: "Worker.DynamoDB, $N records", sizes: batchSizes, workers: true, check: outputsUp},
	{name: "kafka", title: "Worker.Kafka, $N records", sizes: batchSizes, workers: true, check: outputsUp},
	{name: "eventbridge", title: "Worker.EventBridge", workers: true, check: outputsUp},
})

var pythonRows = calling("python", []tripRow{
	{name: "guard", title: "a block with a put, in a scope with $N keys", sizes: keyCounts, setUp: putTree, check: newIsUp},
	{name: "guard-new", title: "the same in a new scope", check: freshIsUp},
	{name: "guard-file", title: "the same for a new file", check: freshIsUp},
	{name: "client-threads", title: "Owner.client: $N concurrent put_object calls", sizes: batchSizes, check: `keys $P $N`},
	{name: "worker-cold", title: "a Worker's first job, with a put", workers: true, check: outputsUp},
	{name: "job-put", title: "Worker.job with Job.put", workers: true, check: outputsUp},
	{name: "job-delete", title: "Worker.job with Job.delete", workers: true, check: `keys ${W}new/ 0`},
	{name: "job-update", title: "Worker.job with Job.update", workers: true, check: outputsUp},
	{name: "job-fresh", title: "Worker.job with Job.fresh and a put", workers: true, check: outputsUp},
	{name: "s3-changes", title: "Worker.s3_changes, $N records with a put each", sizes: batchSizes, workers: true, check: outputsUp},
	{name: "s3", title: "Worker.s3, $N records", sizes: batchSizes, workers: true, check: outputsUp},
	{name: "s3-via-sqs", title: "Worker.s3_via_sqs, $N messages", sizes: batchSizes, workers: true, check: outputsUp},
	{name: "sqs", title: "Worker.sqs, $N messages", sizes: batchSizes, workers: true, check: outputsUp},
	{name: "eventbridge", title: "Worker.eventbridge", workers: true, check: outputsUp},
})

// calling lets each row run the call of its name, and puts the language before that name.
func calling(language string, rows []tripRow) []tripRow {
	for i, row := range rows {
		rows[i].run = language + "-call " + row.name
		rows[i].name = language + "-" + row.name
	}
	return rows
}
