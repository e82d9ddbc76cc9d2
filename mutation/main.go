// Command mutation makes small changes to the decision logic, one at a time, and runs the tests
// that could detect them. A surviving mutant either reveals a missing test or is equivalent.
// equivalent.txt lists the equivalent ones, with reasons.
//
// All mutants are compiled into the tests at once, and an environment variable turns one on, so
// each takes only as long as its tests. The tree is not touched: the mutated files are an
// overlay for the go command.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
)

// An area is a set of files with a package's decision logic, and the quick tests that cover
// them. A mutant that only a slow test would detect deserves a quick one.
type area struct {
	dir   string
	files []string
	tests string // a pattern of names
}

var areas = []area{
	{"guard", []string{"decide.go", "etag_ledger.go", "etag.go", "token.go"}, `^Test(Decide|Verdict|Ledger|ParseLedger|ETag[KF]|Token|Record|Text|Vectors|Scopes|IDs|FenceText|NewToken|EveryEdit|Fields|SameCounter|Outcome)`},
	{"guard", []string{"retry.go", "store_facts.go", "write_settle.go"}, `^Test(Classify|Retries|Pause|Canceled|Naming|Proven|KnownETags|Absent|Settle|SettleExclusive|ThrottledBudget|Done|NothingToDo)$`},
	{"guard", []string{"write.go"}, `^Test([A-LN-SU-Z]|M[^o]|T[^i])`},
	{"guard", []string{"write_engine.go", "write_propose.go", "write_wait.go", "send.go"}, `^Test(Engine|Send|Observation|ShortStreamAfter|LostRequestWithout|KMSWhere|Exclusive[^F])`},
	{"guard", []string{"write_observe.go", "write_versions.go", "send_multipart.go"}, `^Test(Engine|Observation|Versions|Multipart|Wait|Unsalted|Reencrypted|KMSWhere|RunAgain|ReplacedWhile|BytesCannot|Memory|Remembered|FenceLost|Lost|SetBack|Adopt[A-Z]|Contested(For|Copy)|Limited(Soon)?AfterParts|Exclusive[^F]|Upload(Ab|Ch|Ca|Br|For|OfAllThatFitsI|Wh))`},
	{"gateway/internal/wire", []string{"wire.go", "signer.go", "chunks.go"}, `^Test`},
	{"issuer", []string{"dynamodb.go", "dynamodb_error.go", "lease_dynamodb.go"}, `^Test(.*DynamoDB|OtherServer|OneRequest|Refusals|Peek|CounterChanges|CounterOfAnother|Tables)`},
	{"issuer", []string{"s3counter_swap.go", "s3counter_state.go"}, `^Test(S3[^C]|CounterOutlasts|Exclusive)`},
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "mutation:", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	only := flag.String("only", "", "run only the mutants whose name matches this `pattern`")
	list := flag.Bool("list", false, "list the mutants and run nothing")
	flag.Parse()
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flag.Arg(0))
	}
	pattern, err := regexp.Compile(*only)
	if err != nil {
		return err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	cache = cmp.Or(os.Getenv("S3FENCE_CACHE"), filepath.Join(cache, "s3fence"))
	root, err := filepath.Abs("..")
	if err != nil {
		return err
	}
	equivalent, err := readEquivalent("equivalent.txt")
	if err != nil {
		return err
	}
	var all []report
	for _, a := range areas {
		p, err := plant(root, a.dir, a.files)
		if err != nil {
			return err
		}
		chosen := slices.DeleteFunc(slices.Clone(p.mutants), func(m mutant) bool { return !pattern.MatchString(m.name) })
		if *list {
			for _, m := range chosen {
				fmt.Printf("%d\t%s\n", m.line, m.name)
			}
			continue
		}
		if len(chosen) == 0 {
			continue
		}
		l := &lab{root: root, folder: filepath.Join(cache, "mutants", filepath.FromSlash(a.dir), a.files[0])}
		if err := l.overlay(a.dir, p); err != nil {
			return err
		}
		r, err := l.study(ctx, a, chosen, equivalent)
		if err != nil {
			return err
		}
		all = append(all, r...)
	}
	if *list {
		return nil
	}
	return sum(os.Stdout, all, equivalent, *only == "")
}
