package main

import (
	"fmt"
	"slices"
	"strconv"
)

// The names of the contestants that others are compared with.
const (
	rawLoop = "raw SDK loop"
	rawIf   = "raw, conditional"
	manager = "transfermanager"
	ours    = "s3fence"
	command = "s3fence put"
	mirror  = "s3fence sync"

	remembering = mirror + " --state"
)

// A workload is uploaded by each of its contestants in turn.
type workload struct {
	name, title string
	mode        string // new, existing, limited, own, state or get; synced or changed for a mirror
	tree        string // the name of the tree to upload
	objects     int
	pipe        bool
	exclusive   bool // the guard writes in an exclusive scope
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
	// once: too slow to be run more than once.
	once bool
}

// An upload is one run of one contestant.
type upload struct {
	bench                       string // this program
	source, bucket, key, token  string
	to                          string // the file to download to
	mode, sse, state            string
	limits, exclusive           bool
	concurrency                 int
	cpuProfile, heapProfile     string
	cli, mc, rclone, s5cmd, aws string
	folder, pipe                bool
}

func library(how string) func(upload) []string {
	return func(u upload) []string {
		argv := []string{u.bench, "worker", "-how", how, "-mode", u.mode, "-source", u.source, "-bucket", u.bucket, "-key", u.key,
			"-sse", u.sse, "-limits=" + strconv.FormatBool(u.limits), "-token", u.token, "-to", u.to, "-concurrency", strconv.Itoa(u.concurrency)}
		if u.state != "" {
			argv = append(argv, "-etags", u.state)
		}
		if u.cpuProfile != "" {
			argv = append(argv, "-cpuprofile", u.cpuProfile, "-memprofile", u.heapProfile)
		}
		return argv
	}
}

func commandLine(u upload) []string {
	argv := []string{u.cli, "put", "-q", "--no-profile", "--token", u.token}
	if u.sse != "" {
		argv = append(argv, "--sse", u.sse)
	}
	if u.state != "" {
		argv = append(argv, "--state", u.state)
	}
	if u.folder {
		return append(argv, "-r", "--concurrency", strconv.Itoa(u.concurrency), u.source, u.url("s3://")+"/")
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
	argv := []string{u.rclone, "--quiet", "--s3-no-check-bucket", "--transfers", strconv.Itoa(u.concurrency)}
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
	argv := []string{u.s5cmd, "--log", "error", "--numworkers", strconv.Itoa(u.concurrency)}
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
func (w *workload) keeps() bool { return w.tree == "4k" || w.mode == "get" || w.isMirror() }

// isMirror reports whether the destination already has everything except the changed files.
func (w *workload) isMirror() bool { return w.mode == "synced" || w.mode == "changed" }

// mirrors are the programs that send only what changed. All may delete removed files, but none
// are removed.
func mirrors(u upload) (all []contestant) {
	sync := func(more ...string) func(upload) []string {
		return func(u upload) []string {
			argv := []string{u.cli, "sync", "-q", "--no-profile", "--delete", "--token", u.token, "--sse", u.sse, "--concurrency", strconv.Itoa(u.concurrency)}
			if u.state != "" {
				argv = append(argv, "--state", u.state)
			}
			return append(append(argv, more...), u.source, u.url("s3://"))
		}
	}
	rclone := func(more ...string) func(upload) []string {
		return func(u upload) []string {
			n := strconv.Itoa(u.concurrency)
			argv := []string{u.rclone, "--quiet", "--s3-no-check-bucket", "--transfers", n, "--checkers", n, "--s3-server-side-encryption", u.sse}
			return append(append(argv, more...), "sync", u.source, u.url("bench:"))
		}
	}
	for _, c := range []struct {
		path string
		contestant
	}{
		{u.cli, contestant{name: mirror, argv: sync()}},
		{u.cli, contestant{name: remembering, argv: sync()}},
		{u.aws, contestant{name: "aws-cli", argv: func(u upload) []string {
			return []string{u.aws, "s3", "sync", "--only-show-errors", "--delete", "--sse", u.sse, u.source, u.url("s3://")}
		}}},
		// By default rclone stores a file's time in metadata, so it has to check each object.
		{u.rclone, contestant{name: "rclone", argv: rclone()}},
		{u.rclone, contestant{name: "rclone, server's times", argv: rclone("--fast-list", "--update", "--use-server-modtime")}},
	} {
		if c.path != "" {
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
		{u.mc, contestant{name: "mc", argv: mcCommand}},
		{u.rclone, contestant{name: "rclone", argv: rcloneCommand}},
		{u.s5cmd, contestant{name: "s5cmd", argv: s5cmdCommand}},
		{u.aws, contestant{name: "aws-cli", argv: awsCommand, once: true}},
	} {
		if c.path != "" {
			all = append(all, c.contestant)
		}
	}
	return all
}

func named(all []contestant, name string) []contestant {
	return slices.DeleteFunc(all, func(c contestant) bool { return c.name != name })
}

// A goal is a performance target.
type goal struct {
	text string
	met  func(r *results) (got string, ok bool)
}

func wallRatio(who, to string, limit float64) goal {
	return goal{fmt.Sprintf("%s: wall at most %.2f x %s", who, limit, to), func(r *results) (string, bool) {
		ratio := r.median(who).Wall / r.median(to).Wall
		return fmt.Sprintf("%.2f", ratio), ratio <= limit
	}}
}

// cpuRatio returns the general limit on CPU time, as a multiple of the floor.
func cpuRatio(who, to string) goal { return cpuAtMost(who, to, 1.15) }

func cpuAtMost(who, to string, cpuLimit float64) goal {
	return goal{fmt.Sprintf("%s: CPU at most %.2f x %s", who, cpuLimit, to), func(r *results) (string, bool) {
		ratio := r.median(who).CPU / r.median(to).CPU
		return fmt.Sprintf("%.2f", ratio), ratio <= cpuLimit
	}}
}

func faster(than string) goal {
	return goal{ours + ": faster than " + than, func(r *results) (string, bool) {
		ratio := r.median(ours).Wall / r.median(than).Wall
		return fmt.Sprintf("%.2f x its wall", ratio), ratio < 1
	}}
}

func peakBelow(who string, limit float64) goal {
	return goal{fmt.Sprintf("%s: peak memory under %.0f MiB", who, limit), func(r *results) (string, bool) {
		return fmt.Sprintf("%.0f MiB", r.median(who).Peak), r.median(who).Peak < limit
	}}
}

func requestsAtMost(who string, limit float64) goal {
	return goal{fmt.Sprintf("%s: at most %.1f requests per object", who, limit), func(r *results) (string, bool) {
		n := float64(r.requests[who].keys) / float64(r.requests[who].objects)
		return fmt.Sprintf("%.2f", n), n <= limit
	}}
}

// changed is how many files of a mirror are changed before each run.
const changed = 50

// workloads returns all workloads. Where objects are replaced, every contestant asks for
// SSE-KMS: the guard needs ETags that can't repeat, and the others must not have less to do.
func workloads(u upload, small, medium, mirrored int, big int64) []workload {
	raw := contestant{name: rawLoop, argv: library("raw")}
	conditional := contestant{name: rawIf, argv: library("conditional")}
	presigned := contestant{name: "raw, presigned", argv: library("presigned")}
	tm := contestant{name: manager, argv: library("transfermanager")}
	fence := contestant{name: ours, argv: library("s3fence")}
	most := append([]contestant{raw, conditional, tm, fence}, others(u)...)
	withoutTM := append([]contestant{raw, conditional, fence}, others(u)...)
	large := append([]contestant{raw, tm, fence}, others(u)...)
	piped := append([]contestant{tm, fence}, others(u)...)
	return []workload{
		{
			name: "new-4k", title: fmt.Sprintf("%d x 4 KiB, new keys", small), mode: "new", tree: "4k", objects: small,
			floor: rawLoop, contestants: most,
			goals: []goal{
				wallRatio(ours, rawLoop, 1.05), cpuRatio(ours, rawLoop), requestsAtMost(ours, 1),
				faster("mc"), faster("rclone"),
			},
		},
		{
			name: "existing-4k", title: fmt.Sprintf("%d x 4 KiB, existing keys, ETags unknown (raw: HEAD + PUT)", small),
			mode: "existing", tree: "4k", objects: small, sse: "aws:kms", floor: rawLoop, contestants: withoutTM,
			goals: []goal{wallRatio(ours, rawLoop, 1.05), cpuRatio(ours, rawLoop), requestsAtMost(ours, 2)},
		},
		{
			name: "limited-4k", title: fmt.Sprintf("%d x 4 KiB with other bytes, existing keys, no encryption (raw: HEAD + PUT)", small),
			mode: "limited", tree: "4k", objects: small, floor: rawLoop,
			contestants: []contestant{raw, presigned, fence},
			goals:       []goal{wallRatio(ours, rawLoop, 1.05), cpuAtMost(ours, rawLoop, 1.05), requestsAtMost(ours, 2)},
		},
		{
			name: "exclusive-4k", title: fmt.Sprintf("%d x 4 KiB with other bytes, existing keys, in an exclusive scope", small),
			mode: "limited", exclusive: true, tree: "4k", objects: small, floor: presigned.name, contestants: []contestant{raw, presigned, fence},
			goals: []goal{wallRatio(ours, presigned.name, 1.05), cpuAtMost(ours, presigned.name, 1.05), requestsAtMost(ours, 2)},
		},
		{
			name: "own-4k", title: fmt.Sprintf("%d x 4 KiB, own keys again, in the same process", small),
			mode: "own", tree: "4k", objects: small, sse: "aws:kms", floor: rawLoop, contestants: []contestant{raw, conditional, fence},
			goals: []goal{wallRatio(ours, rawLoop, 1.05), cpuRatio(ours, rawLoop), requestsAtMost(ours, 1)},
		},
		{
			name: "state-4k", title: fmt.Sprintf("%d x 4 KiB, own keys again, in a later process, with --state", small),
			mode: "state", tree: "4k", objects: small, sse: "aws:kms", floor: rawLoop,
			contestants: append([]contestant{raw, conditional}, named(others(u), command)...),
			goals:       []goal{wallRatio(command, rawLoop, 1.05), cpuRatio(command, rawLoop), requestsAtMost(command, 1)},
		},
		{
			name: "new-256k", title: fmt.Sprintf("%d x 256 KiB, new keys", medium), mode: "new", tree: "256k", objects: medium,
			floor: rawLoop, contestants: most,
			goals: []goal{
				wallRatio(ours, rawLoop, 1.05), cpuRatio(ours, rawLoop), requestsAtMost(ours, 1),
				faster("mc"), faster("rclone"),
			},
		},
		{
			name: "file", title: fmt.Sprintf("a file of %d MiB", big>>20), mode: "new", tree: "big", objects: 1,
			floor: manager, contestants: large,
			goals: []goal{
				wallRatio(ours, manager, 1.05), wallRatio(ours, "mc", 1), wallRatio(command, "mc", 1), cpuRatio(ours, rawLoop),
				peakBelow(ours, 50), peakBelow(command, 50),
			},
		},
		{
			name: "pipe", title: fmt.Sprintf("%d MiB from a pipe", big>>20), mode: "new", tree: "big", objects: 1, pipe: true,
			floor: manager, contestants: piped,
			goals: []goal{wallRatio(ours, manager, 1.15), cpuRatio(ours, manager), peakBelow(ours, 150)},
		},
		{
			name: "get", title: fmt.Sprintf("an object of %d MiB, to a file", big>>20), mode: "get", tree: "big", objects: 1,
			floor: manager, contestants: append([]contestant{raw, tm, fence}, getters(u)...),
			goals: []goal{wallRatio(ours, manager, 1.05), cpuRatio(ours, manager), peakBelow(ours, 150)},
		},
		{
			name: "sync-same", title: fmt.Sprintf("a mirror of %d x 4 KiB, unchanged", mirrored), mode: "synced", tree: "sync", objects: mirrored,
			sse: "aws:kms", floor: mirror, contestants: mirrors(u),
			goals: []goal{wallRatio(remembering, "aws-cli", 1), wallRatio(remembering, "rclone, server's times", 1), requestsAtMost(remembering, 0)},
		},
		{
			name: "sync-50", title: fmt.Sprintf("a mirror of %d x 4 KiB, %d of them changed", mirrored, changed), mode: "changed", tree: "sync", objects: mirrored,
			sse: "aws:kms", floor: mirror, contestants: mirrors(u),
			goals: []goal{wallRatio(remembering, "aws-cli", 1), wallRatio(remembering, "rclone, server's times", 1)},
		},
	}
}
