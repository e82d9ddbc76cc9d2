package worker_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

func TestRewind(t *testing.T) { consumers(t, (*consumer).rewind) }

func TestServersRewind(t *testing.T) {
	serverstest.Require(t, "minio", "dynalite")
	for _, sdk := range []string{"aws", "minio"} {
		for name, history := range map[string]func(*consumer){"put": (*consumer).rewind, "delete": (*consumer).rewindDeletes, "unmarked": (*consumer).rewindUnmarked} {
			t.Run(sdk+" "+name, func(t *testing.T) {
				_, stores := onMinIO(t)
				iss, _, _ := onDynalite(t, stores[sdk])
				history(&consumer{T: t, g: vouched.Guard(stores[sdk], nil), iss: iss, source: viaKinesis})
			})
		}
	}
}

func TestRewindDeletes(t *testing.T) { consumers(t, (*consumer).rewindDeletes) }

func TestRewindPublishes(t *testing.T) {
	for name, key := range map[string]string{"one item": "item", "several items": "other"} {
		t.Run(name, func(t *testing.T) {
			consumers(t, func(c *consumer) {
				records := numbered(4, 1, 4, 4)
				records[1].key = key
				c.deliver(func(ctx context.Context, j *worker.Job, name string) error {
					_, err := j.Publish(ctx, "ds", oneFile(name), nil)
					return err
				}, records...)
				set, err := publish.New(front.Guard(c.g)).Resolve(c.Context(), "ds", nil)
				check(c.T, err)
				c.holds(set.Files[0].Key("ds"), "4")
			}, "dynamodb")
		})
	}
}

func TestRewindOverOutputOfAnEarlierRelease(t *testing.T) { consumers(t, (*consumer).rewindUnmarked) }

func TestRewindAfterEventRecordsExpired(t *testing.T) {
	consumers(t, func(c *consumer) {
		c.deliver(c.put, numbered(1, 2, 3)...)
		c.era = "later"
		c.deliver(c.put, numbered(4, 1, 2, 3)...)
		c.holds("out", "4", engine.Replaced, superseded, superseded, superseded)
		c.era = "still later"
		c.deliver(c.put, numbered(3, 4)...)
		c.holds("out", "4", superseded, engine.Replaced)
	})
}

// Nothing shows whether two items of a table are in one shard.
func TestRewindOfSeveralItems(t *testing.T) {
	for _, seconds := range []int64{0, 1} {
		consumers(t, func(c *consumer) {
			records := numbered(3, 4, 1, 2, 3, 4)
			for i, r := range records {
				records[i].key = r.name
				records[i].second *= seconds
			}
			c.deliver(c.put, records...)
			c.holds("out", "4")
		}, "kinesis", "dynamodb")
	}
}

func TestParentShardAfterItsChild(t *testing.T) {
	consumers(t, func(c *consumer) {
		parent := numbered(1, 2)
		child := numbered(3, 4)
		for i := range child {
			child[i].shard = 1
		}
		c.deliver(c.put, slices.Concat(child, parent, child, parent)...)
		c.holds("out", "4")

		// A record with another partition key could be from a shard that only lags.
		c.deliver(c.put, record{name: "0", key: "other", sequence: 10})
		c.deliver(c.put, slices.Concat(parent, child)...)
		c.holds("out", "4")
	}, "kinesis", "dynamodb")
}

// A new record is written unless the key's output is known to come after it.
func TestNewRecordWithALowerSequenceNumber(t *testing.T) {
	for name, r := range map[string]record{
		"a shard that lags":  {key: "other", shard: 1, second: 1},
		"another stream":     {key: "item", stream: "2", second: 1},
		"a recreated stream": {key: "item", second: 9},
	} {
		t.Run(name, func(t *testing.T) {
			r.name = "new"
			r.sequence = 10
			consumers(t, func(c *consumer) {
				c.deliver(c.put, append(numbered(4), r, r)...)
				c.holds("out", "new", engine.Created, engine.Replaced, engine.AlreadyApplied)
			})
		})
	}
}

// The numbers start again in a recreated topic, or in the cluster that the producers have moved to.
func TestLateRecordOfAFormerStream(t *testing.T) {
	consumers(t, func(c *consumer) {
		old := record{name: "old", key: "item", sequence: 90, second: 1}
		c.deliver(c.put, old, record{name: "new", key: "item", sequence: 10, second: 7}, old)
		c.holds("out", "new", engine.Created, engine.Replaced, superseded)
	})
}

// The times of a shard's records are approximate, and may go back a little.
func TestRewindWithTimesOutOfOrder(t *testing.T) {
	consumers(t, func(c *consumer) {
		records := numbered(1, 2)
		records[0].second = records[1].second + 5
		c.deliver(c.put, records[1], records[0], records[1])
		c.holds("out", "2")
	})
}

func TestRedeliveryAfterAnotherShardWrote(t *testing.T) {
	consumers(t, func(c *consumer) {
		first := record{name: "first", key: "a", shard: 1, sequence: 90, second: 1}
		c.deliver(c.put, first, record{name: "second", key: "b", sequence: 10, second: 2}, first)
		c.holds("out", "second", engine.Created, engine.Replaced, superseded)
	})
}

// Record 4 creates the key while the PUT of record 1, which has the higher token, is on its way.
func TestRewindRaces(t *testing.T) {
	consumers(t, func(c *consumer) {
		c.try(numbered(4)[0], func(context.Context, *worker.Job, string) error { return errHandler })
		slow := *c
		slow.g = vouched.Guard(&delayed{c.g.Store(), func() { c.deliver(c.put, numbered(4)...) }}, nil)
		slow.deliver(slow.put, numbered(1)...)
		slow.holds("out", "4", superseded)
	}, "kinesis")
}

// A handler may have read its input long ago. So a write under a newer token needs a new call of the
// handler, even if the first call ignores its error.
func TestRewriteReadsAgain(t *testing.T) {
	consumers(t, func(c *consumer) {
		state := "old"
		c.deliver(func(ctx context.Context, j *worker.Job, _ string) error {
			read := state
			if state == "old" {
				state = "new"
				c.deliver(c.put, numbered(1)...)
			}
			_ = c.put(ctx, j, read)
			return nil
		}, numbered(4)...)
		c.holds("out", "new")
	}, "dynamodb")
}

// Records that lag write the key during each call of another record's handler. Nothing orders them,
// so that record must not fail for as long as this goes on.
func TestRewriteYieldsToAShardThatLags(t *testing.T) {
	yields := func(lagging record, sources ...string) {
		consumers(t, func(c *consumer) {
			r := lagging
			c.deliver(func(ctx context.Context, j *worker.Job, name string) error {
				r.sequence++
				r.name += "+"
				c.deliver(c.put, r)
				return c.put(ctx, j, name)
			}, record{name: "ahead", key: "item", shard: 1, sequence: 90, second: 4})
			c.holds("out", "++", engine.Replaced, superseded)
		}, sources...)
	}
	yields(record{key: "other", shard: 2}, "kinesis", "dynamodb")
	yields(record{key: "item", shard: 0}, "kinesis")
	yields(record{key: "other", shard: 1}, "kinesis")
}

// If the earlier records are of its own lane, the record fails until it has written the key.
func TestRewriteDoesNotYieldToItsOwnShard(t *testing.T) {
	consumers(t, func(c *consumer) {
		var earlier int64
		if c.try(numbered(4)[0], func(ctx context.Context, j *worker.Job, name string) error {
			earlier++
			c.deliver(c.put, numbered(earlier)...)
			return c.put(ctx, j, name)
		}) {
			c.Error("record 4 was acknowledged unwritten")
		}
		c.deliver(c.put, numbered(4)...)
		c.holds("out", "4")
	})
}

// A record that is written again leaves alone what a newer owner wrote, and goes on after a failure.
func TestRewriteIsPerKey(t *testing.T) {
	consumers(t, func(c *consumer) {
		fails := false
		h := func(ctx context.Context, j *worker.Job, name string) error {
			if err := errors.Join(c.putAt(ctx, j, "theirs", name, 0), c.putAt(ctx, j, "out", name+" begun", 1)); err != nil {
				return err
			}
			if fails {
				return errHandler
			}
			return c.putAt(ctx, j, "out", name+" done", 2)
		}
		c.deliver(c.putUnmarked, numbered(4)...)
		c.deliver(h, numbered(1)...)
		_, err := c.g.Put(c.Context(), c.token(), "theirs", engine.Bytes([]byte("by hand")), &engine.PutOptions{SSE: "aws:kms"})
		check(c.T, err)
		fails = true
		if c.try(numbered(4)[0], h) {
			c.Error("a failed record was acknowledged")
		}
		c.holds("out", "4 begun")
		fails = false
		c.deliver(h, numbered(4)...)
		c.holds("out", "4 done")
		c.holds("theirs", "by hand")
	}, "dynamodb")
}

// A position counts only in the write that stored it, and only whole.
func TestPositionCopiedOrDamaged(t *testing.T) {
	consumers(t, func(c *consumer) {
		c.deliver(c.put, numbered(4)...)
		info, err := c.g.Stat(c.Context(), "out")
		check(c.T, err)
		text := info.Metadata["fence-position"]
		for i, stored := range []string{text, text[:len(text)/2], "p2:"} {
			o := engine.PutOptions{SSE: "aws:kms", Headers: engine.Headers{Metadata: map[string]string{"fence-position": stored}}}
			if i > 0 {
				o.WriteID = info.Record.WriteID
			}
			_, err := c.g.Put(c.Context(), c.token(), "out", engine.Bytes(nil), &o)
			check(c.T, err)
			c.deliver(c.put, numbered(int64(i+1))...)
			c.holds("out", strconv.Itoa(i+1), engine.Replaced)
		}
	}, "kinesis")
}

// Without its position, an earlier record could replace the output.
func TestNoRoomForAPosition(t *testing.T) {
	o := guard.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"a": strings.Repeat("x", 1850)}}}
	consumers(t, func(c *consumer) {
		c.deliver(c.put, numbered(1)...)
		for _, write := range contentWrites {
			if c.try(numbered(2)[0], func(ctx context.Context, j *worker.Job, name string) error {
				_, err := write(ctx, j, "out", name, &o)
				failsWith(c.T, err, engine.ErrInvalid, "no room for fence-position")
				return nil
			}) {
				c.Error("the record was acknowledged")
			}
		}
		c.holds("out", "1")
		put(c.T, begin(c.T, c.worker(), "without a position"), "out", "2", &o, engine.Replaced)
	})
}

// Producers that choose the shard by an explicit hash key give all records one partition key.
func TestOnePartitionKeyInSeveralShards(t *testing.T) {
	for name, shards := range map[string]struct{ older, newer, seconds int64 }{
		"the newer record in the lower shard":  {1, 0, 2},
		"the newer record in the higher shard": {0, 1, 2},
		"the shard breaks a tie":               {9, 10, 0},
	} {
		older := record{name: "older", key: "a", shard: shards.older, sequence: 90}
		newer := record{name: "newer", key: "a", shard: shards.newer, sequence: 10, second: shards.seconds}
		t.Run(name, func(t *testing.T) {
			consumers(t, func(c *consumer) {
				c.deliver(c.put, older, newer, older)
				c.holds("out", "newer", engine.Created, engine.Replaced, superseded)
			}, "kinesis")
			consumers(t, func(c *consumer) {
				c.deliver(c.put, newer, older, newer, older)
				c.holds("out", "newer", engine.Created, engine.Replaced, engine.Replaced, superseded)
			}, "kinesis")
		})
	}
}

// renderTable returns a handler that puts its record into a table, and renders the table to "out".
func (c *consumer) renderTable() recordHandler {
	table := make(map[string]bool)
	return func(ctx context.Context, j *worker.Job, name string) error {
		table[name] = true
		return c.put(ctx, j, strings.Join(slices.Sorted(maps.Keys(table)), " "))
	}
}

func TestRecordAfterALaterOneOfAnotherLane(t *testing.T) {
	for name, tt := range map[string]struct {
		firstKey, secondKey string
		secondShard         int64
		sources             []string
	}{
		"two keys":    {"a", "b", 0, []string{"kinesis", "dynamodb"}},
		"no keys":     {"", "", 0, []string{"kinesis"}},
		"one without": {"", "b", 0, []string{"kinesis"}},
		"two shards":  {"a", "a", 1, []string{"kinesis", "kafka"}},
	} {
		t.Run(name, func(t *testing.T) {
			consumers(t, func(c *consumer) {
				c.deliver(c.renderTable(),
					record{name: "2", key: tt.secondKey, shard: tt.secondShard, sequence: 2, second: 2},
					record{name: "1", key: tt.firstKey, sequence: 1, second: 1})
				c.holds("out", "1 2", engine.Created, engine.Replaced)
			}, tt.sources...)
		})
	}
}

// A retried record keeps its token, so its row appears only with the next record.
func TestTableLagsAfterARetry(t *testing.T) {
	consumers(t, func(c *consumer) {
		records := numbered(1, 2, 3)
		records[1].key = "other"
		records[1].shard = 1
		render := c.renderTable()
		c.try(records[0], func(context.Context, *worker.Job, string) error { return errHandler })
		c.deliver(render, records[1], records[0])
		c.holds("out", "2", engine.Created, superseded)
		c.deliver(render, records[2])
		c.holds("out", "1 2 3")
	})
}

// version returns a handler that writes "out" and a key of the record's own.
func (c *consumer) version(v string) recordHandler {
	return func(ctx context.Context, j *worker.Job, name string) error {
		if err := c.put(ctx, j, v+name); err != nil {
			return err
		}
		return c.putAt(ctx, j, "of/"+name, v+name, 0)
	}
}

func (c *consumer) replayAfterAFix() {
	c.deliver(c.version("wrong "), numbered(1, 2)...)
	c.deliver(c.version("fixed "), numbered(1, 2)...)
	c.holds("out", "wrong 2")
	for _, c.replay = range []string{"fixed ", "better "} {
		c.deliver(c.version(c.replay), numbered(1, 2)...)
		c.holds("out", c.replay+"2", superseded, engine.Replaced, engine.Replaced, engine.Replaced)
		c.deliver(c.version("again "), numbered(1, 2)...)
		c.holds("of/1", c.replay+"1", superseded, worker.Kept, worker.Kept, worker.Kept)
	}
	c.replay = ""
	c.deliver(c.version("wrong "), numbered(1, 2)...)
	c.holds("out", "better 2", superseded, superseded, superseded, superseded)
}

func TestReplayAfterAFix(t *testing.T) { consumers(t, (*consumer).replayAfterAFix) }

func TestServersReplay(t *testing.T) {
	serverstest.Require(t, "minio", "dynalite")
	_, stores := onMinIO(t)
	iss, _, _ := onDynalite(t, stores["aws"])
	c := &consumer{T: t, g: vouched.Guard(stores["aws"], nil), iss: iss, source: viaKinesis}
	c.replayAfterAFix()
	for _, c.replay = range []string{"", "fixed "} {
		c.deliverBatch(c.version(c.replay), unpacked(3, "a", "b"))
		c.holds("out", c.replay+"b")
	}
}

func TestReplayBackfillsATable(t *testing.T) {
	for replay, want := range map[string]string{"": "3 4", "backfill": "1 2 3 4"} {
		consumers(t, func(c *consumer) {
			render := c.renderTable()
			c.deliver(render, numbered(3, 4)...)
			c.replay = replay
			c.deliver(render, numbered(1, 2, 3, 4)...)
			c.holds("out", want)
		})
	}
}

// Most outputs of a replay have the bytes that they had before, and without KMS also the ETag.
func TestReplayOfTheSameBytes(t *testing.T) {
	l, err := localstack.Open(t.TempDir(), &localstack.Options{MD5ETags: true})
	check(t, err)
	defer l.Close()
	g := engine.New(front.Unseal(l.Store("bucket")), &engine.Options{Profile: front.EngineProfile(s3store.AWSProfile("bucket"))})
	c := &consumer{T: t, g: g, iss: l, source: viaKinesis}
	for _, c.replay = range []string{"", "fix"} {
		c.deliver(func(ctx context.Context, j *worker.Job, name string) error {
			return c.note(j.Put(ctx, "out", engine.Bytes([]byte(name)), nil))
		}, numbered(1)...)
	}
	c.holds("out", "1", engine.Replaced)
}

func TestReplayLeavesOtherIDsAlone(t *testing.T) {
	_, g, l := open(t)
	ctx := t.Context()
	idsWith := func(replay string) (ids []string) {
		w := newWorker(g, l, "scope", &worker.Options{Logger: quiet.Logger, Replay: replay})
		note := func(j *worker.Job) error {
			ids = append(ids, j.Event())
			return nil
		}
		note(begin(t, w, "own"))
		sqs := w.SQS(func(_ context.Context, j *worker.Job, _ events.SQSMessage) error { return note(j) })
		sqs(ctx, events.SQSEvent{Records: []events.SQSMessage{{MessageId: "m"}}})
		bus := w.EventBridge(func(_ context.Context, j *worker.Job, _ events.EventBridgeEvent) error { return note(j) })
		bus(ctx, events.EventBridgeEvent{ID: "e"})
		if viaDynamoDB(ctx, w, record{}, func(context.Context, *worker.Job, string) error { return nil }) {
			t.Errorf("replay %q: a record without an id was acknowledged", replay)
		}
		return ids
	}
	want := idsWith("")
	if got := idsWith("fix"); len(got) != 3 || !slices.Equal(got, want) {
		t.Errorf("ids %q, want %q", got, want)
	}
}

// released is what release 0.5.0 stores when record 4 writes the key "out".
var released = map[string]struct{ event, writeID, position string }{
	"kinesis": {
		`kinesis "shardId-000000000000:495903382714902566085596925383615710959215759891365888160" "arn:stream"`,
		"fd86f6fe90b9ce495b3a5a6dd22f5845",
		"p1:8d278159476de5a2:0:259a3e1f10ddc8c3:1780000004000:495903382714902566085596925383615710959215759891365888160:f9c4959e",
	},
	"dynamodb": {
		`dynamodb "4" "arn:stream"`,
		"b59202f42249c86bb4786a7d8f1a46f2",
		"p1:8d278159476de5a2::61719d0a3a9b435a:1780000004000:160:e0ce674f",
	},
	"kafka": {
		`kafka "topic" "arn:cluster" "0" "160" "1780000004000"`,
		"cd55bacf989d0bf792f3ce12e2ae275a",
		"p1:598ed39225f255cb:0::1780000004000:160:5d5ede97",
	},
}

// storeReleased leaves the event record and the output that release 0.5.0 does.
func (c *consumer) storeReleased(source string) {
	stored := released[source]
	c.token() // creates the scope
	tok, err := c.iss.IssueFor(c.Context(), "scope", stored.event)
	check(c.T, err)
	id, err := engine.ParseWriteID(stored.writeID)
	check(c.T, err)
	_, err = c.g.Put(c.Context(), tok, "out", engine.Bytes([]byte("4")), &engine.PutOptions{
		SSE: "aws:kms", WriteID: id, Headers: engine.Headers{Metadata: map[string]string{"fence-position": stored.position}},
	})
	check(c.T, err)
}

// putByHand writes "out" with a fresh token and no position.
func (c *consumer) putByHand(text string) {
	_, err := c.g.Put(c.Context(), c.token(), "out", engine.Bytes([]byte(text)), &engine.PutOptions{SSE: "aws:kms"})
	check(c.T, err)
}

func TestUpgradeKeepsPositions(t *testing.T) {
	for source, stored := range released {
		consumers(t, func(c *consumer) {
			c.try(numbered(5)[0], func(context.Context, *worker.Job, string) error { return errHandler })
			c.storeReleased(source)
			c.deliver(c.put, numbered(3, 4, 5)...)
			c.holds("out", "5", superseded, engine.AlreadyApplied, engine.Replaced)
		}, source)

		// Workers that are not upgraded yet can read what the others store.
		consumers(t, func(c *consumer) {
			c.deliver(c.put, numbered(4)...)
			info, err := c.g.Stat(c.Context(), "out")
			check(c.T, err)
			if got := info.Metadata["fence-position"]; got != stored.position {
				c.Errorf("the position is %s", got)
			}
		}, source)
	}
}

func TestUpgradeKeepsPendingEventsBehind(t *testing.T) {
	for source := range released {
		consumers(t, func(c *consumer) {
			c.storeReleased(source)
			c.putByHand("newer")
			c.deliver(c.put, numbered(4)...)
			c.holds("out", "newer", superseded)
		}, source)
	}
}

func TestUpgradeWithAPendingAggregate(t *testing.T) {
	batch := unpacked(4, "4", "second")
	consumers(t, func(c *consumer) {
		c.storeReleased("kinesis")
		c.deliverBatch(c.put, batch)
		c.holds("out", "second", engine.AlreadyApplied, engine.Replaced)
	}, "kinesis")
	consumers(t, func(c *consumer) {
		c.storeReleased("kinesis")
		c.deliver(c.put, record{name: "newer", key: "other", shard: 1, second: 5})
		c.deliverBatch(c.put, batch)
		c.holds("out", "newer", superseded, superseded)
	}, "kinesis")
}
