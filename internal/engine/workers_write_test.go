package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
)

const oneAttempt = "item head swap send release"

// While a request is in flight, the key's item lists it with the state that it can change.
func TestWorkerOpensAnAttempt(t *testing.T) {
	for _, tt := range []struct {
		name, before, text, names string
		outcome                   engine.Outcome
	}{
		{"create", "", "A", "absent", engine.Created},
		{"replace", "A", "B", md5Text("A"), engine.Replaced},
		{"identical content", "A", "A", "*", engine.Replaced},
		{"delete", "A", noObject, "*", engine.Removed},
		{"delete of a missing object", "", noObject, "*", engine.Removed},
		{"create after a delete", noObject, "A", "absent", engine.Created},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				if tt.before != "" {
					e.another(1, tt.before)
				}
				time.Sleep(10 * time.Second)
				e.next("send", precededBy(func() { e.open(attemptText(10+165, tt.names)) }))
				res, err := e.writeWith(e.Context(), e.g, 2, tt.text, engine.PutOptions{ExpectAbsent: true})
				e.is(err, nil)
				e.deeplyEqual([]any{res.Outcome, res.Requests, res.ETag}, []any{tt.outcome, 2, strings.Trim(e.store.Newest(outputKey).ETag, `"`)})
				e.sent(oneAttempt)
				e.holds(outputKey, tt.text)
				e.open()

				want := fakeDate(10).Add(30 * 24 * time.Hour)
				if tt.text == noObject || tt.before == noObject {
					want = time.Time{}
				}
				_, expires := e.table.Stored(outputItem)
				e.deeplyEqual(expires, want)
			})
		})
	}
}

func TestWorkerAttemptCoversTheLockWait(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.g = e.worker(engine.Options{Profile: lockingStore})
		e.next("release", failing(engine.ErrRejected))
		e.writes(1, "A", engine.Created)
		e.open(attemptText(765, "absent"))
		e.writes(2, "B", engine.Replaced)
	})
}

// A request is accepted for 30 seconds after its HEAD. Then the write starts again.
func TestWorkerRequestExpires(t *testing.T) {
	for _, text := range []string{"A", noObject} {
		withWorkers(t, func(e *workersFixture) {
			e.next("send", arrivingAfter(30*time.Second))
			e.is(e.write(1, text), nil)
			e.sent(oneAttempt)

			e.another(2, "B")
			e.next("send", arrivingAfter(31*time.Second))
			e.is(e.write(3, text), nil)
			e.sent(oneAttempt + " " + oneAttempt)
			e.holds(outputKey, text)
		})
	}
}

func TestWorkerKeepsTheOrderOfTokens(t *testing.T) {
	for _, held := range []string{"A", noObject} {
		withWorkers(t, func(e *workersFixture) {
			record := e.record(5, engine.Live)
			check := "item head"
			if held == noObject {
				record.State = engine.Deleted
				check += " item" // an outcome that rests on the mark is confirmed
			}
			e.is(errorOf(e.writeWith(e.Context(), e.g, 5, held, engine.PutOptions{Sequence: 2})), nil)
			record.Sequence = 2
			e.requests()

			for _, text := range []string{"B", noObject} {
				for _, n := range []int64{4, 5} {
					e.deeplyEqual(wantRefusal(e.T, e.write(n, text), engine.ErrStale).Held, &record)
					e.sent(check)
				}
			}
			_, err := e.writeWith(e.Context(), e.g, 5, "B", engine.PutOptions{Sequence: 2})
			e.is(err, engine.ErrReplayed)

			res, err := e.writeWith(e.Context(), e.g, 5, held, engine.PutOptions{Sequence: 2})
			e.is(err, nil)
			e.deeplyEqual(res.Outcome, engine.AlreadyApplied)
			e.sentOf("swap", 0)
			e.holds(outputKey, held)

			res, err = e.writeWith(e.Context(), e.g, 5, "C", engine.PutOptions{Sequence: 3})
			e.is(err, nil)
			e.deeplyEqual(res.Previous, &record)
		})
	}
}

func TestWorkerKeepsPositions(t *testing.T) {
	for _, held := range []string{"A", noObject} {
		withWorkers(t, func(e *workersFixture) {
			var seen map[string]string
			at := func(position string) engine.PutOptions {
				return engine.PutOptions{Hook: &engine.WriteHook{Name: rules.PositionKey, Value: position, Allows: func(metadata map[string]string) bool {
					seen = metadata
					return metadata[rules.PositionKey] <= position
				}}}
			}
			e.is(errorOf(e.writeWith(e.Context(), e.g, 2, held, at("p5"))), nil)
			for _, text := range []string{"B", noObject} {
				for _, n := range []int64{1, 3} { // the hook also sees what refuses the token
					seen = nil
					r := wantRefusal(e.T, errorOf(e.writeWith(e.Context(), e.g, n, text, at("p4"))), engine.ErrStale)
					e.deeplyEqual(seen, map[string]string{engine.RecordKey: r.Held.String(), rules.PositionKey: "p5"})
					e.deeplyEqual(r.Held.Number, int64(2))
				}
			}
			e.holds(outputKey, held)
			e.is(errorOf(e.writeWith(e.Context(), e.g, 4, "C", at("p6"))), nil)
			e.holds(outputKey, "C")
		})
	}
}

// The mark of a delete that was never applied must not hide the object, or refuse a write.
func TestMarkCountsOnlyForAMissingObject(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, "A", engine.Created)
		e.next("send", failing(engine.ErrDenied))
		e.is(e.write(5, noObject), engine.ErrDenied)
		e.sent(oneAttempt)
		e.writes(2, "B", engine.Replaced)

		// Between the two reads, an older delete removes the object and replaces the mark.
		e.next("head", precededBy(func() { e.another(3, noObject) }))
		e.is(e.write(4, "C"), nil)
		e.sent("item head item " + oneAttempt)
		e.holds(outputKey, "C")
	})
}

// The key's first delete comes between the two reads. The hook must not refuse the write for lack of a position.
func TestAbsenceOfAMarkIsConfirmed(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, "A", engine.Created)
		e.next("head", precededBy(func() { e.another(2, noObject) }))
		hook := &engine.WriteHook{Allows: func(metadata map[string]string) bool { return metadata[engine.RecordKey] != "" }}
		e.is(errorOf(e.writeWith(e.Context(), e.g, 3, "B", engine.PutOptions{Hook: hook})), nil)
		e.sent("item head item " + oneAttempt)
	})
	withWorkers(t, func(e *workersFixture) { // the key has no item yet
		e.next("head", precededBy(func() { e.another(2, noObject) }))
		e.takes(0, 40*time.Millisecond, func() { e.is(errorOf(e.g.Delete(e.Context(), e.token(1), outputKey, nil)), engine.ErrStale) })
	})
}

func TestWorkerNeedsItsItem(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.g = e.worker(engine.Options{MaxAttempts: 1})
		e.next("item", losingResponse)
		e.is(e.write(1, "A"), errNoAnswer)
		e.sent("item")

		e.next("item", nil, losingResponse)
		e.is(errorOf(e.g.Delete(e.Context(), e.token(1), outputKey, nil)), errNoAnswer)

		e.writes(2, noObject, engine.Removed)
		e.next("item", nil, losingResponse)
		e.is(e.write(1, "A"), errNoAnswer)
		e.sent("item head item")
		e.holds(outputKey, noObject)
	})
}

// The table's client has its own retries, but fewer than a HEAD gets.
func TestWorkerRetriesItsReadsOfTheTable(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("item", slices.Repeat([]intercept{losingResponse}, 9)...)
		e.writes(1, "A", engine.Created)
		e.next("item", slices.Repeat([]intercept{failing(engine.ErrThrottled)}, 59)...)
		e.writes(2, "B", engine.Replaced)

		e.next("item", slices.Repeat([]intercept{losingResponse}, 11)...)
		e.is(e.write(3, "C"), errNoAnswer)
		e.sentOf("item", 10)
	})
}

func TestWorkerRetriesItsReadOfTheCounter(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.g = e.worker(engine.Options{MaxAttempts: 3})
		e.writes(1, "A", engine.Created)
		time.Sleep(2 * time.Minute) // the counter must be verified again
		e.table.Refusal = errNoAnswer
		e.table.CounterReads = 0
		e.is(e.write(2, "B"), errNoAnswer)
		e.deeplyEqual(e.table.CounterReads, 3)
	})
}

// The observation that is kept for resending a request has a date that never advances.
func TestLostResponseIsFollowedByARepair(t *testing.T) {
	for outcome, lose := range map[engine.Outcome]intercept{engine.Created: losingRequest, engine.AlreadyApplied: losingResponse} {
		withWorkers(t, func(e *workersFixture) {
			e.announcingWorker()
			e.next("send", func(ctx context.Context, apply func()) error {
				err := lose(ctx, apply)
				e.is(e.repair(100), nil)
				time.Sleep(3 * time.Second)
				_, other := e.g.Put(ctx, e.token(100), "out/other", engine.Bytes(nil), &engine.PutOptions{DryRun: true}) // it reads the fence
				e.is(other, engine.ErrLeaseHeld)
				return err
			})
			res, err := e.writeWith(e.within(time.Hour), e.g, 100, "A", engine.PutOptions{})
			e.is(err, nil)
			e.deeplyEqual(res.Outcome, outcome)
			e.holds(outputKey, "A")
		})
	}
}

func TestWorkerNeedsItsHead(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("head", losingResponse)
		e.is(e.write(1, "A"), nil)
		e.sent("item head head swap send release")

		e.next("head", failing(engine.ErrDenied))
		e.is(e.write(2, "B"), engine.ErrDenied)
		e.sent("item head")

		e.undated = true
		err := e.write(2, "B")
		e.is(err, engine.ErrStoreUnsafe)
		e.says(err, "no Date")
		e.sent("item head")
	})
}

func TestWorkerRefusesADamagedItem(t *testing.T) {
	live := engine.Record{Issuer: jobIssuerID, Scope: workersScope, Number: 1, Sequence: 1, State: engine.Live}
	for _, tt := range []struct {
		item engine.ItemAttributes
		want string
	}{
		{engine.ItemAttributes{"open_a": "1 *"}, "it has no version"},
		{engine.ItemAttributes{"version": ""}, "it has no version"},
		{engine.ItemAttributes{"version": "a", "open_a": "soon *"}, `"open_a" is not an attempt`},
		{engine.ItemAttributes{"version": "a", "open_a": "1"}, `"open_a" is not an attempt`},
		{engine.ItemAttributes{"version": "a", "deleted": ""}, `"deleted" is not the fence record of a delete`},
		{engine.ItemAttributes{"version": "a", "deleted": live.String()}, `"deleted" is not the fence record of a delete`},
	} {
		withWorkers(t, func(e *workersFixture) {
			e.table.Plant(outputItem, tt.item)
			err := e.write(2, "A")
			e.refusedWhole(err, engine.Refusal{Reason: engine.ErrCorruptRecord, Key: outputKey, URL: outputURL, Offered: e.record(2, engine.Live), Detail: tt.want})
			e.says(err, outputItem.Name, "then delete that item")
			e.sent("item")

			e.is(e.table.DeleteItem(e.Context(), outputItem), nil)
			e.writes(2, "A", engine.Created)
		})
	}
}

func TestStoredItem(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.table.Plant(outputItem, engine.ItemAttributes{"version": "a", "later": "an attribute of a newer release", "open_a": attemptText(100, "x")})
		e.next("send", precededBy(func() {
			item, _ := e.table.Stored(outputItem)
			id := item["version"]
			e.deeplyEqual(item, engine.ItemAttributes{
				"version": id, "later": "an attribute of a newer release", "open_a": attemptText(100, "x"), "open_" + id: attemptText(165, "absent"),
			})
		}))
		e.writes(1, "A", engine.Created)

		time.Sleep(101 * time.Second)
		for i, position := range []string{"", "p5"} {
			n := int64(2 + i)
			hook := &engine.WriteHook{Name: rules.PositionKey, Value: position, Allows: func(map[string]string) bool { return true }}
			e.is(errorOf(e.writeWith(e.Context(), e.g, n, noObject, engine.PutOptions{Hook: hook})), nil)
			item, _ := e.table.Stored(outputItem)
			e.deeplyEqual(item["deleted"], e.record(n, engine.Deleted).String()+[]string{"", " p5"}[i])
		}
	})
}

// The object is A.
func TestWorkerWaitsForOpenAttempts(t *testing.T) {
	unrelated := func(n int) (attempts []string) {
		for i := range n {
			attempts = append(attempts, attemptText(100+(i+5)%n, md5Text("Z")))
		}
		return attempts
	}
	for _, tt := range []struct {
		name, text string
		open       []string
		until      int // 0 if the write does not wait
	}{
		{"a put, for a delete", "B", []string{attemptText(100, "*")}, 100},
		{"a put, for the replacement of its content", "B", []string{attemptText(100, md5Text("B"))}, 100},
		{"an identical put, for a replacement", "A", []string{attemptText(100, md5Text("A"))}, 100},
		{"a put, not for other puts", "B", []string{attemptText(100, md5Text("A")), attemptText(100, "absent")}, 0},
		{"a delete, for the last of all", noObject, []string{attemptText(100, "absent"), attemptText(120, md5Text("Z")), attemptText(110, "*")}, 120},
		{"not for fifteen", "B", unrelated(15), 0},
		{"for the first of sixteen", "B", unrelated(16), 100},
		{"for a later conflict among sixteen", "B", append(unrelated(15), attemptText(150, "*")), 150},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				e.writes(1, "A", engine.Created)
				e.plantAttempts("a", tt.open...)
				if tt.until == 0 {
					e.is(e.write(2, tt.text), nil)
					e.sent(oneAttempt)
					e.open(tt.open...)
					return
				}
				var err error
				e.takes(5*time.Second, 6300*time.Millisecond, func() { err = e.write(2, tt.text) })
				r := wantRefusal(e.T, err, engine.ErrLeaseHeld)
				early, _ := errors.AsType[engine.TooEarlyError](err)
				by := fakeDate(tt.until + 1).Sub(time.Now().Truncate(time.Second))
				e.deeplyEqual([]any{r.Key, r.URL, r.Offered.Number, r.PossibleFrom, early.By}, []any{outputKey, outputURL, int64(2), fakeDate(tt.until + 1), by})
				e.says(err, "an interrupted write of this key", "retry from "+r.PossibleFrom.Format(time.RFC3339)+" on, which is in "+by.String())
				e.sentOf("swap", 0)

				time.Sleep(time.Until(r.PossibleFrom))
				e.is(e.write(2, tt.text), nil)
				e.sent("item head " + oneAttempt) // only an earlier HEAD shows that an attempt is dead
				e.open(slices.DeleteFunc(append([]string(nil), tt.open...), func(a string) bool { return a < attemptText(tt.until+1, "") })...)
			})
		})
	}
}

// Any put may then restore an ETag that an open attempt names, or keep the object's own.
func TestWorkerOnAStoreWithOtherETags(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.g = e.worker(engine.Options{Profile: func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, LimitedWrites: true, WritesPassReaders: true, TimeLimitedFailed: []string{"limit-etag-forms"}}, nil
		}})
		e.writes(1, "A", engine.Created)
		e.next("send", precededBy(func() { e.open(attemptText(165, "*")) }))
		e.writes(2, "B", engine.Replaced)
		e.plantAttempts("a", attemptText(100, "another hash of A"))
		e.is(e.write(3, "A"), engine.ErrLeaseHeld)
	})
}

func TestAttemptIsLiveAtItsLastDate(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.plantAttempts("a", attemptText(0, "*"))
		e.takes(time.Second, 2*time.Second, func() { e.writes(1, "A", engine.Created) })
	})
}

func TestWorkerWaitsWhileOthersMakeProgress(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.plantAttempts("a", attemptText(100, "*"))
		for i, version := range []string{"b", "c"} {
			time.AfterFunc(time.Duration(3*i+3)*time.Second, func() { e.plantAttempts(version, attemptText(100, "*")) })
		}
		time.AfterFunc(9*time.Second, func() { e.plantAttempts("c") })
		e.takes(9*time.Second, 10*time.Second, func() { e.is(e.write(1, "A"), nil) })
		if n := len(e.requests()); n > 400 {
			t.Errorf("it polled with %d requests", n)
		}
	})
}

func TestWorkerWaitsForFiveSeconds(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.plantAttempts("a", attemptText(100, "*"))
		e.next("item", nil, arrivingAfter(5*time.Second+time.Millisecond))
		e.is(e.write(1, "A"), engine.ErrLeaseHeld)
		e.sent("item head item head")

		e.next("item", nil, arrivingAfter(5*time.Second-40*time.Millisecond), precededBy(func() { e.plantAttempts("a") }))
		e.is(e.write(1, "A"), nil)

		// By then, this attempt is dead.
		e.plantAttempts("b", attemptText(20, "*"))
		e.next("item", nil, arrivingAfter(20*time.Second))
		e.is(e.write(2, "B"), nil)
	})
}

func TestWaitingWorkerIsCancelled(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.plantAttempts("a", attemptText(100, "*"))
		var err error
		e.takes(time.Second, time.Second, func() { _, err = e.writeWith(e.within(time.Second), e.g, 1, "A", engine.PutOptions{}) })
		e.is(err, context.DeadlineExceeded)
		e.says(err, "wait for another write of this key")
	})
}

// A writer that loses a race starts again immediately, however often that happens.
func TestWorkerLosesRaces(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.g = e.worker(engine.Options{MaxAttempts: 2})
		var races []intercept
		for n := range int64(3) {
			races = append(races, precededBy(func() { e.another(n+1, "A") }))
		}
		e.next("swap", races...)
		e.takes(0, 0, func() { e.is(e.write(5, "B"), nil) })
		e.sent(strings.Repeat("item head swap release ", 3) + oneAttempt)

		e.next("swap", precededBy(func() { e.another(7, noObject) }))
		r := wantRefusal(e.T, e.write(6, "C"), engine.ErrStale)
		e.deeplyEqual(r.MayHaveApplied, false)
		e.sentOf("send", 0)

		e.next("send", precededBy(func() { e.another(8, "D") }))
		e.is(e.write(9, "E"), nil)
		e.sent(oneAttempt + " " + oneAttempt)
		e.holds(outputKey, "E")
	})
}

// No request is sent without a confirmed swap. The swap may have been applied, so its attempt is released.
func TestUnconfirmedSwap(t *testing.T) {
	for name, fault := range map[string]intercept{
		"lost request": losingRequest, "lost response": losingResponse, "timeout": arrivingAfter(31 * time.Second),
		"retry by the client": func(_ context.Context, apply func()) error {
			apply()
			apply()
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				e.writes(1, "A", engine.Created)
				e.next("swap", fault)
				e.takes(0, 30100*time.Millisecond, func() { e.is(e.write(2, noObject), nil) })
				e.sent("item head swap release " + oneAttempt)
				e.holds(outputKey, noObject)
				e.open()
			})
		})
	}
}

func TestFailingSwap(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("swap", failing(engine.ErrRejected))
		e.is(e.write(1, "A"), engine.ErrRejected)
		e.sent("item head swap release")

		e.g = e.worker(engine.Options{MaxAttempts: 2})
		e.store.Overwrite(outputKey, "plain", nil)
		e.next("swap", losingResponse, losingResponse)
		err := e.write(1, noObject)
		e.is(err, errNoAnswer)
		e.deeplyEqual(errors.Is(err, engine.ErrOutcomeUnknown), false)
		e.sent("item head swap release item head swap release")
	})
}

func TestLateSwapFindsAnotherVersion(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		var deliver func()
		e.next("swap", heldIn(&deliver))
		e.writes(1, noObject, engine.Removed)
		e.writes(2, noObject, engine.Removed)
		deliver()
		e.open()
		e.is(e.write(1, noObject), engine.ErrStale)
	})
}

// Once a copy of a request has no final response, its attempt stays open.
func TestWorkerResends(t *testing.T) {
	const opens = "item head swap send"
	slowDown := failing(fmt.Errorf("%w: %w", engine.ErrAnswered, engine.ErrThrottled))
	onA := attemptText(165, md5Text("A"))
	for _, tt := range []struct {
		name, text string
		faults     []intercept
		sent       string
		outcome    engine.Outcome
		open       []string
	}{
		{"a lost put", "B", []intercept{losingRequest}, opens + " send", engine.Replaced, []string{onA}},
		{"a put's lost response", "B", []intercept{losingResponse}, opens + " send item head head", engine.AlreadyApplied, []string{onA}},
		{"a put that is lost twice", "B", []intercept{losingRequest, losingRequest}, opens + " send send", engine.Replaced, []string{onA}},
		{"a put that is lost three times", "B", []intercept{losingRequest, losingRequest, losingRequest}, opens + " send send " + oneAttempt, engine.Replaced, []string{onA}},
		{"a put that times out", "B", []intercept{arrivingAfter(61 * time.Second)}, opens + " send " + oneAttempt, engine.Replaced, []string{onA}},
		{"a copy that is throttled", "B", []intercept{losingRequest, slowDown}, opens + " send " + oneAttempt, engine.Replaced, []string{onA}},
		{"an identical put", "A", []intercept{losingResponse}, opens + " send", engine.Replaced, []string{attemptText(165, "*")}},
		{"a lost delete", noObject, []intercept{losingRequest}, opens + " send", engine.Removed, []string{attemptText(165, "*")}},
		{
			"a delete without any response", noObject, []intercept{losingResponse, losingRequest, losingRequest},
			opens + " send send item head item", engine.AlreadyApplied, []string{attemptText(165, "*")},
		},
		{"a final response", "B", []intercept{slowDown}, oneAttempt + " " + oneAttempt, engine.Replaced, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				e.writes(1, "A", engine.Created)
				e.next("send", tt.faults...)
				res, err := e.writeWith(e.Context(), e.g, 2, tt.text, engine.PutOptions{})
				e.is(err, nil)
				e.deeplyEqual(res.Outcome, tt.outcome)
				e.sent(tt.sent)
				e.holds(outputKey, tt.text)
				e.open(tt.open...)
			})
		})
	}
}

// A copy that is sent later must not outlive the attempt.
func TestResentCopyKeepsItsLimit(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("send", func(context.Context, func()) error {
			time.Sleep(20 * time.Second)
			return errNoAnswer
		})
		e.writes(1, "A", engine.Created)
		limit := e.store.LastCondition().Limit()
		e.deeplyEqual(limit.From.Add(limit.For), fakeDate(30))
	})
}

func TestWorkerReportsALostResponse(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("send", func(_ context.Context, apply func()) error {
			apply()
			e.another(3, "C")
			return errNoAnswer
		})
		e.deeplyEqual(wantRefusal(e.T, e.write(1, "A"), engine.ErrStale).MayHaveApplied, true)

		// Another delivery of the event has written other content.
		e.next("send", func(context.Context, func()) error {
			e.another(4, "E")
			return errNoAnswer
		})
		e.is(e.write(4, "D"), engine.ErrOutcomeUnknown)

		// A final response that follows does not move the date from which the outcome is settled.
		e.next("send", losingRequest, arrivingAfter(31*time.Second), failing(engine.ErrDenied))
		start := time.Now().Truncate(time.Second)
		r := wantRefusal(e.T, e.write(5, "F"), engine.ErrOutcomeUnknown)
		e.deeplyEqual(r.SettledFrom.Sub(start), 165*time.Second)
		e.says(r, "if it is not in the object at "+r.SettledFrom.UTC().Format(time.RFC3339)+", by the store's clock, it never will be")
	})
}

// The ETag that a delayed put names must not recur while the store may still apply that put.
func TestDelayedPutNeverFindsItsETagAgain(t *testing.T) {
	for _, first := range []string{"A", noObject} {
		withWorkers(t, func(e *workersFixture) {
			e.another(1, first)
			var deliver func()
			e.next("send", heldIn(&deliver))
			_, err := e.writeWith(e.Context(), e.worker(engine.Options{MaxAttempts: 1}), 2, "old", engine.PutOptions{})
			e.is(err, engine.ErrOutcomeUnknown)

			e.is(e.write(3, "B"), nil)
			from := wantRefusal(e.T, e.write(4, first), engine.ErrLeaseHeld).PossibleFrom
			time.Sleep(time.Until(from))
			e.is(e.write(4, first), nil)
			deliver()
			e.holds(outputKey, first)
		})
	}
}

func TestFailedReleaseIsAWarning(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, "A", engine.Created)
		e.deeplyEqual(e.warnings.String(), "")

		e.next("release", arrivingAfter(time.Minute))
		e.takes(10*time.Second, 10*time.Second, func() { e.writes(2, "B", engine.Replaced) })
		e.open(attemptText(165, md5Text("A")))
		e.says(errors.New(e.warnings.String()), "other writes of its key may fail", outputURL)
	})
}

func TestFailedReleaseIsRetried(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("release", losingRequest, losingRequest)
		e.is(e.write(1, noObject), nil)
		e.sent(oneAttempt + " release release")
		e.open()
		e.deeplyEqual(e.warnings.String(), "")
	})
}

// A swap that is rejected twice for one version has lost no race, so it counts as a failure.
func TestWorkerReadsAnOutdatedItem(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, "A", engine.Created)
		e.g = e.worker(engine.Options{MaxAttempts: 3})
		e.next("item", slices.Repeat([]intercept{failing(nil)}, 10)...) // each returns a missing item
		e.says(e.write(2, "B"), "outdated item", "remove any cache")
		e.sentOf("swap", 4)
		e.holds(outputKey, "A")
	})
}

// The requests that could block the key get the invocation's time, even if the write's own time is up.
func TestWorkerUsesTheTimeOfItsInvocation(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		op    string
		takes time.Duration
		want  error
	}{
		{"send", 8249 * ms, nil}, {"send", 8251 * ms, engine.ErrOutcomeUnknown}, {"release", 8249 * ms, nil}, {"swap", 8249 * ms, context.DeadlineExceeded},
	} {
		withWorkers(t, func(e *workersFixture) {
			ctx := engine.WithInvocationEnd(e.within(time.Second), time.Now().Add(8*time.Second))
			ctx = engine.WithInvocationEnd(ctx, time.Now().Add(time.Second)) // as a nested handler does
			e.next(tt.op, arrivingAfter(tt.takes))
			took := min(tt.takes, 8250*ms)
			e.takes(took, took, func() { e.is(errorOf(e.writeWith(ctx, e.g, 1, "A", engine.PutOptions{})), tt.want) })
			if !errors.Is(tt.want, engine.ErrOutcomeUnknown) {
				e.open()
			}
		})
	}
}

// A cancelled write waits a little for its responses, because an attempt that stays open blocks other writers.
func TestCancelledWorker(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name, op    string
		deadline    bool // the context ends after a second
		takes, ends time.Duration
		sent        string
		want        error
		stays       bool
	}{
		{"a swap within the grace", "swap", false, 3999 * ms, 3999 * ms, "item head swap release", context.Canceled, false},
		{"a swap after the grace", "swap", false, 4001 * ms, 4000 * ms, "item head swap release", context.Canceled, false},
		{"a request within the grace", "send", false, 3999 * ms, 3999 * ms, oneAttempt, nil, false},
		{"a request after the grace", "send", false, 4001 * ms, 4000 * ms, "item head swap send", engine.ErrOutcomeUnknown, true},
		{"a request just after the deadline", "send", true, 1249 * ms, 1249 * ms, oneAttempt, nil, false},
		{"a request long after the deadline", "send", true, 1251 * ms, 1250 * ms, "item head swap send", engine.ErrOutcomeUnknown, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				ctx := e.cancelledAfter(time.Second)
				if tt.deadline {
					ctx = e.within(time.Second)
				}
				e.next(tt.op, arrivingAfter(tt.takes))
				var err error
				e.takes(tt.ends, tt.ends, func() { _, err = e.writeWith(ctx, e.g, 1, "A", engine.PutOptions{}) })
				e.is(err, tt.want)
				e.deeplyEqual(errors.Is(err, engine.ErrOutcomeUnknown), tt.stays)
				e.sent(tt.sent)
				if tt.stays {
					e.open(attemptText(165, "absent"))
				} else {
					e.open()
				}
			})
		})
	}
}

// A distant deadline does not extend the time for sending.
func TestWorkerSendTimeout(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("send", arrivingAfter(time.Hour))
		g := e.worker(engine.Options{MaxAttempts: 1})
		e.takes(time.Minute, time.Minute, func() {
			e.is(errorOf(e.writeWith(e.within(time.Hour), g, 1, "A", engine.PutOptions{})), engine.ErrOutcomeUnknown)
		})
	})
}

func TestWorkerDryRun(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(2, "A", engine.Created)
		for _, text := range []string{"B", noObject} {
			e.is(errorOf(e.writeWith(e.Context(), e.g, 3, text, engine.PutOptions{DryRun: true})), nil)
			e.is(errorOf(e.writeWith(e.Context(), e.g, 1, text, engine.PutOptions{DryRun: true})), engine.ErrStale)
			e.sent("item head item head")
		}
	})
}

func TestWorkerConditions(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.is(errorOf(e.g.Delete(e.Context(), e.token(1), outputKey, nil)), engine.ErrNotFound)
		e.sent("item head item")
		e.writes(1, "A", engine.Created)
		e.is(errorOf(e.writeWith(e.Context(), e.g, 2, "B", engine.PutOptions{CreateOnly: true})), engine.ErrExists)
		e.is(errorOf(e.writeWith(e.Context(), e.g, 2, "B", engine.PutOptions{IfETag: md5Text("Z")})), engine.ErrPreconditionFailed)
		e.sentOf("swap", 0)
		e.is(errorOf(e.writeWith(e.Context(), e.g, 2, "B", engine.PutOptions{IfETag: md5Text("A")})), nil)
		e.is(errorOf(e.g.Delete(e.Context(), e.token(3), outputKey, nil)), nil)
		e.is(errorOf(e.g.Delete(e.Context(), e.token(4), outputKey, nil)), engine.ErrNotFound)
		e.is(errorOf(e.writeWith(e.Context(), e.g, 5, "C", engine.PutOptions{CreateOnly: true})), nil)
	})
}

// The parts are uploaded before the attempt is opened. Their random sizes give identical content another ETag.
func TestWorkerUploadsInParts(t *testing.T) {
	large := strings.Repeat("x", rules.MinRandomPartsSize)
	for _, staged := range []bool{false, true} {
		t.Run(fmt.Sprint("staged=", staged), func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				e.writes(1, "A", engine.Created)
				e.next("send", losingRequest)
				e.is(errorOf(e.writeWith(e.Context(), e.g, 2, large, engine.PutOptions{Stage: staged})), nil)
				e.open(attemptText(165, md5Text("A")))
				e.deeplyEqual(slices.Index(e.requests(), "swap") > 3, true)
				if etag := e.store.Newest(outputKey).ETag; !strings.HasSuffix(etag, `-2"`) {
					t.Errorf("the ETag is %s", etag)
				}
				noUploads(e.T, e.store)
			})
		})
	}
}

// The ETag of a short stream is known only once it has been read.
func TestWorkerStreamsIdenticalContent(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.writes(1, "A", engine.Created)
		e.next("release", failing(engine.ErrRejected))
		e.is(errorOf(e.g.PutStream(e.Context(), e.token(2), outputKey, strings.NewReader("A"), nil)), nil)
		e.open(attemptText(165, "*"))
	})
}

func TestWorkerCannotReadItsBody(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.says(errorOf(e.g.Put(e.Context(), e.token(1), outputKey, engine.ReaderAt(nothing{}, 1), nil)), "read the body: it was read")
		e.sent("item head")
	})
}

func TestWorkerRefusesBeforeAnyRequest(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		tok := e.token(1)
		put := func(g *engine.Guard, key string, o *engine.PutOptions) error {
			return errorOf(g.Put(e.Context(), tok, key, engine.Bytes(nil), o))
		}
		e.says(put(e.guard(nil), outputKey, nil), "set Options.Issuer")
		e.says(put(e.g, "/out/k", nil), "begins with a slash")
		e.says(put(e.g, "out/k__XLDIR__", nil), "read as a slash")
		e.is(put(e.worker(engine.Options{Root: "team"}), outputKey, nil), engine.ErrScopeMismatch)
		unlimited := func(context.Context) (engine.Profile, error) { return engine.Profile{Pass: true}, nil }
		e.is(put(e.worker(engine.Options{Profile: unlimited}), outputKey, nil), engine.ErrUnproven)
		e.sent("")
	})
}
