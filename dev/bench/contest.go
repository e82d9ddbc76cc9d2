package main

import (
	"cmp"
	"slices"
	"strconv"
)

// The names of the contestants that others are compared with.
const (
	rawLoop = "raw SDK loop"
	rawIf   = "raw, conditional"
	same    = "the same requests"
	awsCLI  = "aws-cli"
	manager = "transfermanager"
	ours    = "s3fence"
	command = "s3fence put"
	mirror  = "s3fence sync"
	served  = "s3fence serve"

	remembering = mirror + " --state"
	serverTimes = "rclone, server's times"
	byURL       = ", URL scope"
)

// A workload is uploaded by each of its contestants in turn.
type workload struct {
	name, title string
	mode        string // new, existing, limited, replace, get or list; synced or changed for a mirror
	tree        string // the name of the tree to upload
	objects     int
	pipe        bool
	sse         string
	floor       string // the baseline contestant for ratios
	contestants []contestant
	goals       []goal
}

// A contestant uploads in a process of its own.
type contestant struct {
	name string
	// argv returns the command that uploads source, or standard input.
	argv func(u upload) []string
	// peer: it is another project's command.
	peer bool
	// urlScope: it writes in the URL scope, and takes its own token.
	urlScope bool
	// gateway: it goes through s3fence serve.
	gateway bool
	// released: it runs the programs of the last release.
	released bool
}

// inURLScope returns c in the URL scope.
func inURLScope(c contestant) contestant {
	c.name += byURL
	c.urlScope = true
	return c
}

// An upload is one run of one contestant.
type upload struct {
	bench                       string // this program
	source, bucket, key, token  string
	to                          string // the file to download to
	mode, sse, state            string
	urlScope                    bool
	concurrency                 int
	cpuProfile, heapProfile     string
	cli, mc, rclone, s5cmd, aws string
	folder, pipe                bool
}

// loopConcurrency is how many files the libraries send at once, unless -concurrency is given.
const loopConcurrency = 16

// atOnce returns the flags that set a program's concurrency, or none to leave it at its default.
func (u upload) atOnce(flags ...string) (argv []string) {
	for _, f := range flags {
		if u.concurrency > 0 {
			argv = append(argv, f, strconv.Itoa(u.concurrency))
		}
	}
	return argv
}

func library(how string) func(upload) []string {
	return func(u upload) []string {
		argv := []string{u.bench, "worker", "-how", how, "-mode", u.mode, "-source", u.source, "-bucket", u.bucket, "-key", u.key,
			"-sse", u.sse, "-token", u.token, "-to", u.to, "-concurrency", strconv.Itoa(cmp.Or(u.concurrency, loopConcurrency))}
		if u.cpuProfile != "" {
			argv = append(argv, "-cpuprofile", u.cpuProfile, "-memprofile", u.heapProfile)
		}
		return argv
	}
}

// sameRequests is a plain SDK loop that sends what an exclusive scope's writes do: a conditional PUT that
// is signed in its query, after a HEAD if the key exists. It sends atOnce files, unless -concurrency is given.
func sameRequests(atOnce int) contestant {
	return contestant{name: same, argv: func(u upload) []string {
		u.concurrency = cmp.Or(u.concurrency, atOnce)
		return library("presigned")(u)
	}}
}

func commandLine(u upload) []string {
	argv := []string{u.cli, "put", "-q", "--token", u.token}
	if u.urlScope {
		argv = []string{u.cli, "put", "-q", "--scope", urlScope}
	}
	if u.sse != "" {
		argv = append(argv, "--sse", u.sse)
	}
	if u.folder {
		return append(append(argv, u.atOnce("--concurrency")...), "-r", u.source, u.url("s3://")+"/")
	}
	return append(argv, u.source, u.url("s3://"))
}

func (u upload) url(before string) string { return before + u.bucket + "/" + u.key }

func mcCommand(u upload) []string {
	argv := []string{u.mc, "--quiet"}
	if u.pipe {
		return append(argv, "pipe", u.url("bench/"))
	}
	argv = append(argv, "cp")
	if u.sse != "" {
		argv = append(argv, "--enc-kms", "bench/"+u.bucket+"=s3fence-key")
	}
	if u.folder {
		return append(argv, "-r", u.source+"/", u.url("bench/")+"/")
	}
	return append(argv, u.source, u.url("bench/"))
}

func rcloneCommand(u upload) []string {
	argv := append([]string{u.rclone, "--quiet", "--s3-no-check-bucket"}, u.atOnce("--transfers")...)
	if u.sse != "" {
		argv = append(argv, "--s3-server-side-encryption", u.sse)
	}
	switch {
	case u.pipe:
		return append(argv, "rcat", u.url("bench:"))
	case u.folder:
		// Don't skip objects that already exist.
		return append(argv, "--ignore-times", "copy", u.source, u.url("bench:"))
	}
	return append(argv, "copyto", u.source, u.url("bench:"))
}

func s5cmdCommand(u upload) []string {
	argv := append([]string{u.s5cmd, "--log", "error"}, u.atOnce("--numworkers")...)
	if u.pipe {
		return append(argv, "pipe", u.url("s3://"))
	}
	argv = append(argv, "cp")
	if u.sse != "" {
		argv = append(argv, "--sse", u.sse)
	}
	if u.folder {
		return append(argv, u.source+"/", u.url("s3://")+"/")
	}
	return append(argv, u.source, u.url("s3://"))
}

func awsCommand(u upload) []string {
	argv := []string{u.aws, "s3", "cp", "--only-show-errors"}
	if u.sse != "" {
		argv = append(argv, "--sse", u.sse)
	}
	if u.folder {
		argv = append(argv, "--recursive")
	}
	return append(argv, u.source, u.url("s3://"))
}

// keeps reports whether the objects of a run are used by a later one.
func (w *workload) keeps() bool {
	return w.tree == "4k" || w.mode == "get" || w.mode == "list" || w.isMirror()
}

func (w *workload) usesURLScope() bool {
	return slices.ContainsFunc(w.contestants, func(c contestant) bool { return c.urlScope })
}

// isMirror reports whether the destination already has everything except the changed files.
func (w *workload) isMirror() bool { return w.mode == "synced" || w.mode == "changed" }

func syncCommand(u upload) []string {
	argv := slices.Concat([]string{u.cli, "sync", "-q", "--delete", "--token", u.token}, u.atOnce("--concurrency"))
	if u.sse != "" {
		argv = append(argv, "--sse", u.sse)
	}
	if u.state != "" {
		argv = append(argv, "--state", u.state)
	}
	return append(argv, u.source, u.url("s3://"))
}

// mirrors are the programs that send only what changed. All may delete removed files, but none
// are removed.
func mirrors(u upload) []contestant {
	rclone := func(more ...string) func(upload) []string {
		return func(u upload) []string {
			return slices.Concat([]string{u.rclone, "--quiet", "--s3-no-check-bucket", "--s3-server-side-encryption", u.sse},
				u.atOnce("--transfers", "--checkers"), more, []string{"sync", u.source, u.url("bench:")})
		}
	}
	all := []contestant{{name: mirror, argv: syncCommand}, {name: remembering, argv: syncCommand}}
	for _, c := range []struct {
		path string
		contestant
	}{
		{u.aws, contestant{name: awsCLI, argv: func(u upload) []string {
			argv := []string{u.aws, "s3", "sync", "--only-show-errors", "--delete", u.source, u.url("s3://")}
			if u.sse != "" {
				argv = append(argv, "--sse", u.sse)
			}
			return argv
		}}},
		{u.mc, contestant{name: "mc", argv: func(u upload) []string {
			argv := []string{u.mc, "--quiet", "mirror", "--overwrite", "--remove"}
			if u.sse != "" {
				argv = append(argv, "--enc-kms", "bench/"+u.bucket+"=s3fence-key")
			}
			return append(argv, u.source, u.url("bench/"))
		}}},
		{u.s5cmd, contestant{name: "s5cmd", argv: func(u upload) []string {
			argv := slices.Concat([]string{u.s5cmd, "--log", "error"}, u.atOnce("--numworkers"), []string{"sync", "--delete"})
			if u.sse != "" {
				argv = append(argv, "--sse", u.sse)
			}
			return append(argv, u.source+"/", u.url("s3://")+"/")
		}}},
		// By default rclone stores a file's time in metadata, so it has to check each object.
		{u.rclone, contestant{name: "rclone, own times", argv: rclone()}},
		{u.rclone, contestant{name: serverTimes, argv: rclone("--fast-list", "--update", "--use-server-modtime")}},
	} {
		if c.path != "" {
			c.peer = true
			all = append(all, c.contestant)
		}
	}
	return all
}

// others returns the other programs that are available.
func others(u upload) []contestant {
	var all []contestant
	for _, c := range []struct {
		path string
		contestant
	}{
		{u.cli, contestant{name: command, argv: commandLine}},
		{u.mc, contestant{name: "mc", argv: mcCommand, peer: true}},
		{u.rclone, contestant{name: "rclone", argv: rcloneCommand, peer: true}},
		{u.s5cmd, contestant{name: "s5cmd", argv: s5cmdCommand, peer: true}},
		{u.aws, contestant{name: awsCLI, argv: awsCommand, peer: true}},
	} {
		if c.path != "" {
			all = append(all, c.contestant)
		}
	}
	return all
}
