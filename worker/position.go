package worker

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
)

// A streamPosition says where a record is in its stream. Tokens can't say that, because they follow the
// order of first delivery, and a consumer may be rewound to records that it has never seen.
type streamPosition struct {
	// stream is a hash of the stream's name.
	stream string
	// shard is the shard's number, or "" if the source doesn't name it.
	shard string
	// key is a hash of the partition key or of the item's keys, or "".
	key string
	// millis is the record's time according to the source, which is approximate.
	millis int64
	// sequence is the record's sequence number, which has too many digits for an integer.
	sequence string
	// oneLane is set if the whole stream is delivered in order. It is not stored.
	oneLane bool
	// slack is how far the times may contradict the numbers before the numbers are doubted. It is not stored.
	slack time.Duration
}

var (
	decimal      = regexp.MustCompile(`^[0-9]{1,129}$`)
	positionText = regexp.MustCompile(`^p1:([0-9a-f]{16}):([0-9]*):([0-9a-f]*):(-?[0-9]+):([0-9]+):[0-9a-f]{8}$`)
)

// newPosition returns nil for a record without a sequence number.
func newPosition(stream, shard, key string, at time.Time, sequence string) *streamPosition {
	if !decimal.MatchString(sequence) {
		return nil
	}
	p := &streamPosition{stream: digest(stream)[:16], millis: at.UnixMilli(), sequence: trimZeros(sequence)}
	if decimal.MatchString(shard) {
		p.shard = trimZeros(shard)
	}
	if key != "" {
		p.key = digest(key)[:16]
	}
	return p
}

func kinesisPosition(r events.KinesisEventRecord) *streamPosition {
	shard, _, _ := strings.Cut(strings.TrimPrefix(r.EventID, "shardId-"), ":")
	return newPosition(r.EventSourceArn, shard, r.Kinesis.PartitionKey, r.Kinesis.ApproximateArrivalTimestamp.Time, r.Kinesis.SequenceNumber)
}

// dynamoDBPosition has no shard, because Lambda doesn't name it.
func dynamoDBPosition(r events.DynamoDBEventRecord) *streamPosition {
	var item []byte
	if len(r.Change.Keys) > 0 {
		item, _ = json.Marshal(r.Change.Keys) // it sorts the names, and every attribute has a JSON form
	}
	return newPosition(r.EventSourceArn, "", string(item), r.Change.ApproximateCreationDateTime.Time, r.Change.SequenceNumber)
}

// kafkaPosition treats each partition as a separate stream, because partitions never succeed each other
// as shards do, and producers choose the timestamps.
func kafkaPosition(clusterARN string, r events.KafkaRecord) *streamPosition {
	partition := fmt.Sprintf("%s %s %d", clusterARN, r.Topic, r.Partition)
	p := newPosition(partition, "0", "", r.Timestamp.Time, strconv.FormatInt(r.Offset, 10))
	if p != nil {
		p.oneLane = true
	}
	return p
}

func trimZeros(digits string) string { return cmp.Or(strings.TrimLeft(digits, "0"), "0") }

func compareDecimals(a, b string) int {
	return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}

// compareNumbers compares by shard first: a shard has a higher number than its parents.
func (p *streamPosition) compareNumbers(q *streamPosition) int {
	return cmp.Or(compareDecimals(p.shard, q.shard), compareDecimals(p.sequence, q.sequence))
}

// sameRecord reports whether p and q are the same position in the same stream. It ignores the keys, in
// which the user records of an aggregate may differ.
func (p *streamPosition) sameRecord(q *streamPosition) bool {
	return p.stream == q.stream && p.compareNumbers(q) == 0 && p.millis == q.millis
}

func (p *streamPosition) sameKey(q *streamPosition) bool { return p.key != "" && p.key == q.key }

// sameLane reports whether Lambda delivers the two records in order. A lane is one partition key in one
// Kinesis shard, one DynamoDB item, or one Kafka partition. A whole shard is not a lane, because its
// records may be handled concurrently. Nor is a partition key alone, because an explicit hash key may
// send its records to any shard.
func (p *streamPosition) sameLane(q *streamPosition) bool {
	return p.stream == q.stream && p.shard == q.shard && (p.sameKey(q) || p.oneLane || q.oneLane)
}

// numberedAfter reports whether p has the higher number, and the times contradict that by no more than
// slack, or the slack of either position. The numbers may start again in a recreated stream.
func (p *streamPosition) numberedAfter(q *streamPosition, slack time.Duration) bool {
	return p.compareNumbers(q) > 0 && p.millis+max(slack, p.slack, q.slack).Milliseconds() >= q.millis
}

// surelyAfter reports whether p is known to follow q in their lane.
func (p *streamPosition) surelyAfter(q *streamPosition) bool {
	return p.sameLane(q) && p.numberedAfter(q, 0)
}

// timeSlack is how far the timestamps in one shard may go backwards. Beyond that, the higher sequence
// number is assumed to come from a previous stream with the same name.
const timeSlack = 5 * time.Second

// likelyAfter reports whether p follows q in their stream, as far as their positions show. Records that
// may be from different shards are compared by their times.
func (p *streamPosition) likelyAfter(q *streamPosition) bool {
	switch {
	case p.stream != q.stream:
		return false
	case p.sameLane(q), p.shard != "" && p.shard == q.shard:
		return p.numberedAfter(q, timeSlack)
	case p.sameKey(q), p.shard == q.shard: // a child shard, or two items of a table
		return cmp.Or(cmp.Compare(p.millis, q.millis), p.compareNumbers(q)) > 0
	}
	return p.millis > q.millis
}

// text returns the stored form for a write with this id. The checksum covers the id, so that a position
// becomes invalid once a copy or an adoption has carried it into another write.
func (p *streamPosition) text(id guard.WriteID) string {
	text := fmt.Sprintf("p1:%s:%s:%s:%d:%s:", p.stream, p.shard, p.key, p.millis, p.sequence)
	check := crc32.Checksum(append([]byte(text), id[:eventBytes]...), crc32.MakeTable(crc32.Castagnoli))
	return fmt.Sprintf("%s%08x", text, check)
}

// parsePosition returns nil unless text is a position of the write with this id.
func parsePosition(text string, id guard.WriteID) *streamPosition {
	m := positionText.FindStringSubmatch(text)
	if m == nil {
		return nil
	}
	millis, _ := strconv.ParseInt(m[4], 10, 64) // a time that doesn't fit fails the comparison below
	p := &streamPosition{stream: m[1], shard: m[2], key: m[3], millis: millis, sequence: m[5]}
	if p.text(id) != text {
		return nil
	}
	return p
}
