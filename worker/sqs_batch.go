package worker

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
)

// An sqsBatch is the work on the messages of one invocation.
type sqsBatch struct {
	w        *Worker
	messages []events.SQSMessage
	handle   func(context.Context, events.SQSMessage) error
	// errs has the result of each message.
	errs []error
}

var errNotHandled = errors.New("the message was not handled to the end")

// run handles the parts of the batch concurrently. It re-raises a handler's panic in the calling
// goroutine, because Lambda's runtime recovers only in its own goroutine.
func (b *sqsBatch) run(ctx context.Context) {
	parts := b.divide(max(b.w.concurrency, 1))
	if len(parts) == 1 {
		b.handlePart(ctx, parts[0])
		return
	}
	panics := make(chan any, len(parts))
	var running sync.WaitGroup
	for _, part := range parts {
		running.Go(func() {
			defer func() {
				if value := recover(); value != nil {
					b.w.log.ErrorContext(ctx, "the handler panicked", "panic", value, "stack", string(debug.Stack()))
					panics <- value
				}
			}()
			b.handlePart(ctx, part)
		})
	}
	running.Wait()
	if len(panics) > 0 {
		panic(<-panics)
	}
}

// divide returns the indexes of the messages in at most n parts, which Lambda could have given to as many
// processes. The messages of one FIFO group stay together, and in their order.
func (b *sqsBatch) divide(n int) (parts [][]int) {
	partOf := make(map[string]int)
	for i, m := range b.messages {
		group := groupOf(m)
		part, known := partOf[group]
		if !known {
			part = len(partOf) % n
			partOf[group] = part
		}
		if part == len(parts) {
			parts = append(parts, nil)
		}
		parts[part] = append(parts[part], i)
	}
	return parts
}

func isFIFO(m events.SQSMessage) bool {
	return strings.HasSuffix(m.EventSourceARN, ".fifo") || m.Attributes["SequenceNumber"] != ""
}

// groupOf returns a name that a message shares with those that must stay in order with it.
func groupOf(m events.SQSMessage) string {
	if isFIFO(m) {
		return m.Attributes["MessageGroupId"]
	}
	return m.MessageId
}

// handlePart handles the messages of one part. After a FIFO message has failed, it skips the rest of that
// message's group.
func (b *sqsBatch) handlePart(ctx context.Context, part []int) {
	pace := private.Field(b.w).Pace
	heldBack := make(map[string]bool)
	fifoGroups := make(map[string]*engine.EventGroup)
	for nth, i := range part {
		m := b.messages[i]
		if heldBack[groupOf(m)] {
			continue
		}
		if isFIFO(m) && fifoGroups[groupOf(m)] == nil {
			fifoGroups[groupOf(m)] = new(engine.EventGroup)
		}
		handle := func(ctx context.Context) error {
			return watchWrites(ctx, fifoGroups[groupOf(m)], func(ctx context.Context) error { return b.handle(ctx, m) })
		}
		err := b.w.try(ctx, sqsID(m), func() error {
			if isFIFO(m) {
				return handle(ctx)
			}
			return pace(ctx, nth == len(part)-1, handle)
		})
		heldBack[groupOf(m)] = err != nil && isFIFO(m)
		b.errs[i] = err
	}
}

// inHalfTheTime handles a message within half of the remaining time, which leaves the rest for later
// messages. The last message gets all of it.
func inHalfTheTime(ctx context.Context, last bool, handle func(context.Context) error) error {
	deadline, ok := ctx.Deadline()
	if !ok || last {
		return handle(ctx)
	}
	half := time.Until(deadline) / 2
	ctx, cancel := context.WithTimeout(ctx, half)
	defer cancel()
	err := handle(ctx)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("%w; the message had %s, which is half of the time that was left, because others follow it in its batch: "+
			"raise the function's timeout, lower its batch size, or raise Options.Concurrency", err, half.Round(time.Millisecond))
	}
	return err
}
