package gateway_test

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
)

var seedFlag = flag.Uint64("lincheck.seed", 0, "the one seed that TestHandOvers runs")

// A call is what a program knows of one call of its SDK. It sees no fence records, so this
// model is coarser than that of package lincheck.
type call struct {
	effect  string
	owner   int    // in the order of the tokens, from 1
	content string // "" for no object
	creates bool   // only if there is no object
	text    string
}

// The effects of calls.
const (
	wrote     = "wrote"
	mayWrite  = "may have written"
	overtaken = "overtaken"
	read      = "read"
	exists    = "found an object"
	// In an exclusive scope a claim may refuse older owners once it has begun, and must once it has returned.
	fencesOut = "began to claim"
	claimed   = "claimed"
)

// A register is an object: who wrote it last, and what.
type register struct {
	owner   int
	content string
	// claimant is the newest owner that has begun to claim.
	claimant int
}

// fenced is a register that no owner writes after a newer one.
var fenced = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{register{}} },
	Step: func(state, input, _ any) (next []any) {
		s, c := state.(register), input.(call)
		switch c.effect {
		case fencesOut:
			return []any{register{s.owner, s.content, c.owner}}
		case claimed:
			return []any{register{c.owner, s.content, s.claimant}}
		}
		if (c.effect == wrote || c.effect == mayWrite) && c.owner >= s.owner && (!c.creates || s.content == "") {
			next = append(next, register{c.owner, c.content, s.claimant})
		}
		deletedNothing := c.effect == wrote && c.content == "" && s.content == ""
		if deletedNothing || c.effect == mayWrite || c.effect == exists && s.content != "" || c.effect == overtaken && c.owner < max(s.owner, s.claimant) || c.effect == read && c.content == s.content {
			next = append(next, s)
		}
		return next
	},
}).ToModel()

// TestRegister: the model refuses what the gateway must never do.
func TestRegister(t *testing.T) {
	for name, calls := range map[string][]call{
		"a late write succeeds":      {{effect: wrote, owner: 2, content: "B"}, {effect: wrote, owner: 1, content: "A"}},
		"a late write lands":         {{effect: wrote, owner: 2, content: "B"}, {effect: mayWrite, owner: 1, content: "A"}, {effect: read, content: "A"}},
		"a write follows a claim":    {{effect: fencesOut, owner: 2}, {effect: wrote, owner: 1, content: "A"}, {effect: claimed, owner: 2}, {effect: wrote, owner: 1, content: "B"}},
		"a create replaces":          {{effect: wrote, owner: 1, content: "A"}, {effect: wrote, owner: 2, content: "B", creates: true}},
		"a write is lost":            {{effect: wrote, owner: 1, content: "A"}, {effect: read}},
		"the newest owner is denied": {{effect: wrote, owner: 1, content: "A"}, {effect: overtaken, owner: 2}},
	} {
		var ops []porcupine.Operation
		for i, c := range calls {
			ops = append(ops, porcupine.Operation{Input: c, Call: int64(2 * i), Return: int64(2*i + 1)})
		}
		if !porcupine.CheckOperations(fenced, ops[:len(ops)-1]) || porcupine.CheckOperations(fenced, ops) {
			t.Errorf("%s: the last call must be the one that the model refuses", name)
		}
	}
}

// drawn are the options of one history.
type drawn struct {
	// gateways is how many share each token.
	gateways int
	// kms is the chance that a write asks for KMS, in halves.
	kms int
	// size is that of the content "D". Each size but 1 is next to one at which the write changes its form.
	size                 int
	completesAfterChange bool
}

func draw(seed uint64) drawn {
	r := lincheck.Rand(seed, 0)
	d := drawn{gateways: 1 + r.IntN(2), kms: r.IntN(3), size: 1, completesAfterChange: r.IntN(2) == 0}
	if r.IntN(2) == 0 {
		d.size = []int{256 << 10, 6<<20 - 1, 8 << 20}[r.IntN(3)] + r.IntN(2)
	}
	return d
}

// A history is the calls of all programs on one key.
type history struct {
	drawn
	key   string
	clock atomic.Int64
	mu    sync.Mutex
	ops   []porcupine.Operation
}

func (h *history) add(c call, from, to int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, porcupine.Operation{Input: c, Call: from, Return: to})
}

func (h *history) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%+v\n", h.drawn)
	for _, op := range h.ops {
		fmt.Fprintf(&b, "%d-%d %+v\n", op.Call, op.Return, op.Input)
	}
	return b.String()
}

func (h *history) read(o *owner, n int) error {
	from := h.clock.Add(1)
	content, err := o.get(h.key)
	if _, absent := errors.AsType[*types.NoSuchKey](err); err != nil && !absent {
		return err
	}
	if content == strings.Repeat("D", h.size) {
		content = "D"
	}
	h.add(call{effect: read, owner: n, content: content}, from, h.clock.Add(1))
	return nil
}

// play makes the next call of the n-th owner. Contents repeat, so that ETags come back.
func (h *history) play(o *owner, n int, r *rand.Rand) {
	c := call{effect: wrote, owner: n, content: string(rune('A' + r.IntN(4)))}
	body, sse := c.content, types.ServerSideEncryption("")
	if body == "D" {
		body = strings.Repeat(body, h.size)
	}
	if r.IntN(2) < h.kms {
		sse = types.ServerSideEncryptionAwsKms
	}
	from := h.clock.Add(1)
	var err error
	o.attempts.Store(0)
	switch kind := r.IntN(12); {
	case kind < 3:
		_ = h.read(o, n) // a failed read shows nothing
		return
	case kind < 5:
		c.text, c.content = "delete", ""
		_, err = o.DeleteObject(o.t.Context(), &s3.DeleteObjectInput{Bucket: o.bucket, Key: &h.key})
	case kind < 7:
		c.text, err = "upload", o.inOnePart(h.key, body, func(in *s3.CreateMultipartUploadInput) { in.ServerSideEncryption = sse })
	default:
		c.text, c.creates = "put", kind == 7
		_, err = o.put(h.key, body, func(in *s3.PutObjectInput) {
			if in.ServerSideEncryption = sse; c.creates {
				in.IfNoneMatch = new("*")
			}
		})
	}
	to := h.clock.Add(1)
	if c.text != "upload" && !c.creates { // as on S3, each of its attempts may take effect
		for range o.attempts.Load() - 1 {
			h.add(call{effect: mayWrite, owner: n, content: c.content, text: "an attempt"}, from, math.MaxInt64)
		}
	}
	if err == nil {
		h.add(c, from, to)
		return
	}
	c.text += ": " + err.Error()
	if api, ok := errors.AsType[smithy.APIError](err); ok && api.ErrorCode() == "PreconditionFailed" {
		c.effect = overtaken // no attempt of the call has landed, or ever will
		if strings.Contains(api.ErrorMessage(), engine.ErrExists.Error()) {
			c.effect = exists
		}
	} else {
		c.effect, to = mayWrite, math.MaxInt64 // its request may still be on its way
	}
	h.add(c, from, to)
}
