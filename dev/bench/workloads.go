package main

import (
	"fmt"
	"slices"

	"github.com/s3fence/s3fence/internal/base/pool"
)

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
func cpuRatio(to string) goal { return cpuAtMost(ours, to, 1.15) }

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

// nearSame is the goal for our time, divided by that of the same requests from a plain SDK loop.
const nearSame = 1.2

// changed is how many files of a mirror are changed before each run.
const changed = 50

// largeFiles is how many files the big one is divided into, for a folder of large files.
const largeFiles = 32

// workloads returns all workloads. Ours write in an exclusive scope: tokens.go measures shared ones.
func workloads(u upload, s settings) []workload {
	small := s.small
	medium := s.medium
	mirrored := s.mirrored
	big := s.big
	raw := contestant{name: rawLoop, argv: library("raw")}
	conditional := contestant{name: rawIf, argv: library("conditional")}
	presigned := contestant{name: "raw, presigned", argv: library("presigned")}
	tm := contestant{name: manager, argv: library("transfermanager")}
	fence := contestant{name: ours, argv: library("s3fence")}
	most := append([]contestant{raw, conditional, tm, fence}, others(u)...)
	withoutTM := append([]contestant{raw, conditional, fence}, others(u)...)
	ownToken := inURLScope(others(u)[0])
	large := append([]contestant{raw, tm, fence, ownToken}, others(u)...)
	piped := append([]contestant{tm, fence}, others(u)...)
	commands := others(u)
	smallCommands := append(slices.Clone(commands), ownToken, sameRequests(pool.Most))
	smallGoals := func(toS5cmd float64) (goals []goal) {
		for _, who := range []string{command, ownToken.name} {
			goals = append(goals, wallRatio(who, same, nearSame), wallRatio(who, "s5cmd", toS5cmd), wallRatio(who, awsCLI, 1))
		}
		return append(goals, peakBelow(command, 150))
	}
	return []workload{
		{
			name: "put-new", title: fmt.Sprintf("the commands, %d x 4 KiB, new keys", small), mode: "new", tree: "4k", objects: small,
			floor: "s5cmd", contestants: smallCommands, goals: smallGoals(1),
		},
		{
			name: "put-existing", title: fmt.Sprintf("the commands, %d x 4 KiB with other bytes, existing keys", small),
			mode: "replace", tree: "4k", objects: small, floor: "s5cmd", contestants: smallCommands, goals: smallGoals(1.5),
		},
		{
			name: "put-large", title: fmt.Sprintf("the commands, %d x %d MiB, new keys", largeFiles, big/largeFiles>>20), mode: "new", tree: "large", objects: largeFiles,
			floor: "s5cmd", contestants: commands, goals: []goal{peakBelow(command, 150)},
		},
		{
			name: "gateway", title: fmt.Sprintf("%d x 4 KiB from the SDK, new keys; CPU and peak of serve are its own", small),
			mode: "new", tree: "4k", objects: small, floor: rawLoop,
			contestants: []contestant{{name: served, argv: library("raw"), gateway: true}, raw, sameRequests(loopConcurrency)},
			goals: []goal{
				wallRatio(served, rawLoop, 1.35), wallRatio(served, same, nearSame),
			},
		},
		{
			name: "gateway-existing", title: fmt.Sprintf("%d x 4 KiB from the SDK, existing keys; CPU and peak of serve are its own", small),
			mode: "replace", tree: "4k", objects: small, floor: rawLoop,
			contestants: []contestant{{name: served, argv: raw.argv, gateway: true}, raw, sameRequests(loopConcurrency)},
			goals:       []goal{wallRatio(served, same, nearSame)},
		},
		{
			name: "gateway-parts", title: fmt.Sprintf("%d MiB from the SDK in parts; CPU and peak of serve are its own", big>>20),
			mode: "new", tree: "big", objects: 1, floor: manager,
			contestants: []contestant{{name: served, argv: tm.argv, gateway: true}, tm},
		},
		{
			name: "gateway-put", title: fmt.Sprintf("%d MiB from the SDK in one PUT; CPU and peak of serve are its own", big>>20),
			mode: "new", tree: "big", objects: 1, floor: rawLoop,
			contestants: []contestant{{name: served, argv: raw.argv, gateway: true}, raw},
		},
		{
			name: "new-4k", title: fmt.Sprintf("%d x 4 KiB, new keys", small), mode: "new", tree: "4k", objects: small,
			floor: rawLoop, contestants: most,
			goals: []goal{
				wallRatio(ours, rawLoop, 1.05), cpuRatio(rawLoop), requestsAtMost(ours, 1),
				faster("mc"), faster("rclone"),
			},
		},
		{
			name: "existing-4k", title: fmt.Sprintf("%d x 4 KiB, existing keys, ETags unknown (raw: HEAD + PUT)", small),
			mode: "existing", tree: "4k", objects: small, sse: "aws:kms", floor: rawLoop, contestants: withoutTM,
			goals: []goal{wallRatio(ours, rawLoop, 1.05), cpuRatio(rawLoop), requestsAtMost(ours, 2)},
		},
		{
			name: "limited-4k", title: fmt.Sprintf("%d x 4 KiB with other bytes, existing keys, no encryption (raw: HEAD + PUT)", small),
			mode: "limited", tree: "4k", objects: small, floor: presigned.name,
			contestants: []contestant{raw, presigned, fence},
			goals:       []goal{wallRatio(ours, presigned.name, 1.05), cpuAtMost(ours, presigned.name, 1.05), requestsAtMost(ours, 2)},
		},
		{
			name: "new-256k", title: fmt.Sprintf("%d x 256 KiB, new keys", medium), mode: "new", tree: "256k", objects: medium,
			floor: rawLoop, contestants: most,
			goals: []goal{
				wallRatio(ours, rawLoop, 1.05), cpuRatio(rawLoop), requestsAtMost(ours, 1),
				faster("mc"), faster("rclone"),
			},
		},
		{
			name: "file", title: fmt.Sprintf("a file of %d MiB", big>>20), mode: "new", tree: "big", objects: 1,
			floor: manager, contestants: large,
			goals: []goal{
				wallRatio(ours, manager, 1.05), wallRatio(ours, "mc", 1), wallRatio(command, "mc", 1), wallRatio(ownToken.name, "mc", 1),
				cpuRatio(rawLoop), peakBelow(ours, 50), peakBelow(command, 50),
			},
		},
		{
			name: "pipe", title: fmt.Sprintf("%d MiB from a pipe", big>>20), mode: "new", tree: "big", objects: 1, pipe: true,
			floor: manager, contestants: piped,
			goals: []goal{wallRatio(ours, manager, 1.15), cpuRatio(manager), peakBelow(ours, 150)},
		},
		{
			name: "get", title: fmt.Sprintf("an object of %d MiB, to a file", big>>20), mode: "get", tree: "big", objects: 1,
			floor: manager, contestants: append([]contestant{raw, tm, fence}, getters(u)...),
			goals: []goal{wallRatio(ours, manager, 1.05), cpuRatio(manager), peakBelow(ours, 150), wallRatio("s3fence get", "s5cmd", 1)},
		},
		{
			name: "sync-same", title: fmt.Sprintf("a mirror of %d x 4 KiB, unchanged", mirrored), mode: "synced", tree: "sync", objects: mirrored,
			floor: serverTimes, contestants: mirrors(u),
			goals: []goal{wallRatio(mirror, serverTimes, 1.1), requestsAtMost(mirror, 0)},
		},
		{
			name: "sync-50", title: fmt.Sprintf("a mirror of %d x 4 KiB, %d of them changed", mirrored, changed), mode: "changed", tree: "sync", objects: mirrored,
			floor: serverTimes, contestants: mirrors(u), goals: []goal{wallRatio(mirror, awsCLI, 1)},
		},
		{
			name: "sync-kms", title: fmt.Sprintf("a mirror of %d x 4 KiB, unchanged", mirrored), mode: "synced", tree: "sync", objects: mirrored,
			sse: "aws:kms", floor: serverTimes, contestants: mirrors(u),
			goals: []goal{wallRatio(remembering, awsCLI, 1), requestsAtMost(remembering, 0)},
		},
		scale(u, "scale-50k", s.keys[0]),
		scale(u, "scale-500k", s.keys[1]),
	}
}
