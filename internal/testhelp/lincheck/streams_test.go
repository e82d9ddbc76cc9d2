package lincheck_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/worker"
)

// TestWorkersAgainstAPlainConsumer reads a random stream to its end several times, from random places,
// as Lambda would: in batches, with shards in parallel, with retries, and with deliveries that come late.
// Some readings are replays with a new version of the handler. After each reading, the bucket must hold
// what the same handler leaves in a map, when it sees each record once and in order.
func TestWorkersAgainstAPlainConsumer(t *testing.T) {
	t.Parallel()
	for _, seed := range seeds() {
		synctest.Test(t, func(t *testing.T) { runStream(t, seed) })
	}
}

// A streamRecord is what a producer has sent.
type streamRecord struct {
	index, shard int
	// sequence is shared by the user records of an aggregate.
	sequence int
	key      string
	time     time.Time
	// queue names the records that Lambda delivers one batch after the other.
	queue   string
	deletes bool
}

// A pace is how the queues of a stream take turns. The calmer it is, the more handlers have a defined result.
type pace int

const (
	overlapping pace = iota
	oneBatchAtATime
	inOrderOfTime
)

// A streamRun is a stream, and the settings of its event source mapping.
type streamRun struct {
	*fleet
	source string
	// parallel is how many batches of one shard may be handled at once.
	parallel int
	pace     pace
	// rendersTable is set if the handler also keeps rows, and writes them all to one key.
	rendersTable bool
	rows         map[int]string
	version      string
}

func runStream(t *testing.T, seed uint64) {
	r := lincheck.Rand(seed, -5)
	s := &streamRun{
		fleet: newFleet(t, seed, r), source: oneOf(r, "kinesis", "kinesis", "kinesis", "dynamodb", "kafka"),
		parallel: 1 + r.IntN(3), pace: oneOf(r, overlapping, oneBatchAtATime, inOrderOfTime), rows: make(map[int]string),
	}
	if s.source == "kafka" {
		s.parallel = 1
	}
	s.rendersTable = s.pace != overlapping && r.IntN(2) == 0
	records := s.produce(r)
	versions := make(map[int]string) // of the handler that last got each record
	for reading := range 3 {
		if reading > 0 && (s.rendersTable || r.IntN(3) == 0) {
			s.version += "+"
			s.deploy(s.version)
		}
		read := fromSequence(records, oneOf(r, records...).sequence)
		s.consume(r, read)
		time.Sleep(time.Hour) // whatever is still on its way arrives
		for _, record := range read {
			versions[record.index] = s.version
		}
		s.compare(records, versions, "")
		for _, late := range s.batches(r, read) {
			s.invoke(r, late)
			s.compare(records, versions, "")
		}
	}

	// A backfill that stops short of the end must still leave the output of each partition key right.
	unseen := records[:len(records)-len(versions)]
	s.consume(r, unseen)
	time.Sleep(time.Hour)
	for _, record := range unseen {
		versions[record.index] = s.version
	}
	s.compare(records, versions, "key/")
}

// compare runs the plain consumer, which knows nothing of tokens or positions, and checks the keys
// that have the prefix.
func (s *streamRun) compare(records []streamRecord, versions map[int]string, prefix string) {
	plain := make(map[string]string)
	rows := make(map[int]string)
	for _, record := range records {
		if version, ok := versions[record.index]; ok {
			maps.Copy(plain, s.outputs(record, version, rows))
		}
	}
	for key, want := range plain {
		if !strings.HasPrefix(key, prefix) {
			continue
		}
		if got := s.read(key); got != want {
			s.fail("%s: %s holds %q, but %q after a plain consumer", s.source, key, got, want)
		}
	}
}

// outputs is the user's handler. An empty text deletes its key.
func (s *streamRun) outputs(record streamRecord, version string, rows map[int]string) map[string]string {
	text := strconv.Itoa(record.index) + version
	out := map[string]string{fmt.Sprint("record/", record.index): text}
	if s.rendersTable {
		rows[record.index] = text
		out["table"] = fmt.Sprint(rows)
	}
	if record.deletes {
		text = ""
	}
	if record.key != "" {
		out[fmt.Sprint("key/", record.key, record.shard)] = text
	}
	if s.parallel == 1 {
		out[fmt.Sprint("shard/", record.shard)] = text
	}
	if s.pace == inOrderOfTime && s.source != "kafka" {
		out["stream"] = text
	}
	return out
}

// produce returns the records in the order of their times.
func (s *streamRun) produce(r *rand.Rand) []streamRecord {
	shards := 1 + r.IntN(3)
	keys := []string{"a", "b", "c", "d"}
	if s.source != "dynamodb" {
		keys = oneOf(r, keys, []string{"a"}, []string{""}, []string{"", "a", "b"})
	}
	explicitShards := s.source != "dynamodb" && r.IntN(3) > 0
	firstSequences := r.Perm(shards) // the numbers of two shards say nothing about their order
	records := make([]streamRecord, 8)
	next := streamRecord{time: time.Unix(1_780_000_000, 0)}
	for i := range records {
		if aggregated := s.source == "kinesis" && i > 0 && r.IntN(5) == 0; !aggregated {
			hash := r.IntN(len(keys))
			next.key = keys[hash]
			if next.key == "" {
				hash = r.Int()
			}
			next.shard = hash % shards
			if explicitShards {
				next.shard = r.IntN(shards)
			}
			next.queue = fmt.Sprint(next.shard, hash/shards%s.parallel)
			next.sequence = 100*firstSequences[next.shard] + 3*i
			next.time = next.time.Add(oneOf(r, time.Second, 2*time.Second, time.Minute))
		}
		next.index = i
		next.deletes = r.IntN(5) == 0
		records[i] = next
	}
	return records
}

func fromSequence(records []streamRecord, sequence int) []streamRecord {
	return records[slices.IndexFunc(records, func(r streamRecord) bool { return r.sequence == sequence }):]
}

// batches divides the records into the batches of each queue, in the order in which they are delivered.
func (s *streamRun) batches(r *rand.Rand, records []streamRecord) (batches [][]streamRecord) {
	for len(records) > 0 {
		queue := oneOf(r, records...).queue
		if s.pace == inOrderOfTime {
			queue = records[0].queue
		}
		size := 1 + r.IntN(3)
		var batch, rest []streamRecord
		for _, record := range records {
			aggregated := len(batch) > 0 && batch[len(batch)-1].sequence == record.sequence
			early := s.pace == inOrderOfTime && len(rest) > 0
			if aggregated || (record.queue == queue && len(batch) < size && !early) {
				batch = append(batch, record)
			} else {
				rest = append(rest, record)
			}
		}
		batches = append(batches, batch)
		records = rest
	}
	return batches
}

// consume delivers the records until all are acknowledged, and some batches once more.
func (s *streamRun) consume(r *rand.Rand, records []streamRecord) {
	batches := s.batches(r, records)
	if s.pace != overlapping {
		for i, batch := range batches {
			s.complete(r, batch)
			if r.IntN(2) == 0 {
				s.invoke(r, oneOf(r, batches[:i+1]...))
			}
		}
		return
	}
	queues := make(map[string][][]streamRecord)
	for _, batch := range batches {
		queues[batch[0].queue] = append(queues[batch[0].queue], batch)
	}
	var running sync.WaitGroup
	for _, queue := range slices.Sorted(maps.Keys(queues)) {
		r := lincheck.Rand(r.Uint64())
		running.Go(func() {
			for _, batch := range queues[queue] {
				if r.IntN(2) == 0 { // Lambda gives up on this delivery, but it goes on
					r := lincheck.Rand(r.Uint64())
					running.Go(func() { s.invoke(r, batch) })
				}
				s.complete(r, batch)
			}
		})
	}
	running.Wait()
}

// complete delivers a batch until all of it is acknowledged.
func (s *streamRun) complete(r *rand.Rand, batch []streamRecord) {
	for range 100 {
		batch = s.invoke(r, batch)
		if len(batch) == 0 {
			return
		}
		time.Sleep(oneOf(r, 0, blockedFor))
	}
	s.fail("record %d blocks its shard", batch[0].index)
}

// invoke delivers a batch once, and returns the records that must be delivered again.
func (s *streamRun) invoke(r *rand.Rand, batch []streamRecord) []streamRecord {
	time.Sleep(lincheck.Pause(r))
	deliver := map[string]streamSource{"kinesis": viaKinesis, "dynamodb": viaDynamoDB, "kafka": viaKafka}[s.source]
	failed := deliver(s.Context(), oneOf(r, s.workers...), batch, func(ctx context.Context, j *worker.Job, record streamRecord) (err error) {
		out := s.outputs(record, s.version, s.rows)
		for _, key := range slices.Sorted(maps.Keys(out)) {
			time.Sleep(lincheck.Pause(r))
			switch {
			case r.IntN(30) == 0:
				err = context.DeadlineExceeded
			case out[key] == "":
				_, err = j.Delete(ctx, key, nil)
			default:
				_, err = j.Put(ctx, key, engine.Bytes([]byte(out[key])), nil)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if failed == "" {
		return nil
	}
	sequence, _ := strconv.Atoi(failed)
	return fromSequence(batch, sequence)
}

type streamHandler func(context.Context, *worker.Job, streamRecord) error

// A streamSource gives a batch to a worker. It returns the sequence number to retry from, or "".
type streamSource func(context.Context, *worker.Worker, []streamRecord, streamHandler) string

func viaKinesis(ctx context.Context, w *worker.Worker, batch []streamRecord, handle streamHandler) string {
	var e events.KinesisEvent
	for i, r := range batch {
		e.Records = append(e.Records, events.KinesisEventRecord{
			EventID: fmt.Sprintf("shardId-%012d:%d", r.shard, r.sequence),
			Kinesis: events.KinesisRecord{
				Data: []byte{byte(i)}, PartitionKey: r.key, SequenceNumber: strconv.Itoa(r.sequence),
				ApproximateArrivalTimestamp: events.SecondsEpochTime{Time: r.time},
			},
		})
	}
	resp, _ := w.Kinesis(func(ctx context.Context, j *worker.Job, r events.KinesisEventRecord) error {
		return handle(ctx, j, batch[r.Kinesis.Data[0]])
	})(ctx, e)
	if len(resp.BatchItemFailures) == 0 {
		return ""
	}
	return resp.BatchItemFailures[0].ItemIdentifier
}

func viaDynamoDB(ctx context.Context, w *worker.Worker, batch []streamRecord, handle streamHandler) string {
	var e events.DynamoDBEvent
	byID := make(map[string]streamRecord)
	for _, r := range batch {
		id := strconv.Itoa(r.index)
		byID[id] = r
		e.Records = append(e.Records, events.DynamoDBEventRecord{EventID: id, Change: events.DynamoDBStreamRecord{
			Keys:           map[string]events.DynamoDBAttributeValue{"id": events.NewStringAttribute(r.key)},
			SequenceNumber: strconv.Itoa(r.sequence), ApproximateCreationDateTime: events.SecondsEpochTime{Time: r.time},
		}})
	}
	resp, _ := w.DynamoDB(func(ctx context.Context, j *worker.Job, r events.DynamoDBEventRecord) error {
		return handle(ctx, j, byID[r.EventID])
	})(ctx, e)
	if len(resp.BatchItemFailures) == 0 {
		return ""
	}
	return resp.BatchItemFailures[0].ItemIdentifier
}

func viaKafka(ctx context.Context, w *worker.Worker, batch []streamRecord, handle streamHandler) string {
	var partition []events.KafkaRecord
	for _, r := range batch {
		partition = append(partition, events.KafkaRecord{
			Topic: "topic", Partition: int64(r.shard), Offset: int64(r.sequence), Key: r.key, Timestamp: events.MilliSecondsEpochTime{Time: r.time},
		})
	}
	err := w.Kafka(func(ctx context.Context, j *worker.Job, r events.KafkaRecord) error {
		return handle(ctx, j, fromSequence(batch, int(r.Offset))[0])
	})(ctx, events.KafkaEvent{Records: map[string][]events.KafkaRecord{"partition": partition}})
	if err == nil {
		return ""
	}
	return strconv.Itoa(batch[0].sequence)
}
