package worker

import (
	"encoding/json"
	"math/big"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/base/trigger"
)

// awsSource is the only source whose sequencers give a position. MinIO takes a sequencer before it locks the key,
// and Ceph takes it from the clock of any gateway, so theirs can be inverted.
const awsSource = "aws:s3"

// sequencerSlack is how far the times of two notifications may contradict their sequencers, which S3 documents as
// their order. An overtaken multipart upload can end hours later. The times serve only to recognise a recreated
// bucket, or a handmade event.
const sequencerSlack = 24 * time.Hour

// s3Position treats the creations and removals of one key as a stream with one lane. It returns nil for any other
// event, and for a backfill: a handmade creation without an ETag, whose sequencer is arbitrary.
func s3Position(r events.S3EventRecord) *streamPosition {
	o := r.S3.Object
	isRemoval := strings.Contains(r.EventName, "ObjectRemoved") || strings.Contains(r.EventName, "Expiration")
	number, ok := new(big.Int).SetString(o.Sequencer, 16)
	if !ok || r.EventSource != awsSource || !hasOwnSequencer(r.EventName) || (!isRemoval && o.ETag == "") {
		return nil
	}
	number.Lsh(number, 1)
	if removesAllVersions(r) { // after the newest version, and before the next sequencer
		number.SetBit(number, 0, 1)
	}
	p := newPosition("s3://"+r.S3.Bucket.Name+"/"+decodedKey(r), "0", "", r.EventTime, number.String())
	if p != nil {
		p.oneLane = true
		p.slack = sequencerSlack
	}
	return p
}

// decodedKey does not use URLDecodedKey, which is empty unless the record was decoded from JSON.
func decodedKey(r events.S3EventRecord) string {
	key, err := url.QueryUnescape(r.S3.Object.Key)
	if err != nil {
		return r.S3.Object.Key
	}
	return key
}

// eventBridgePosition is s3Position for the events that S3 sends to EventBridge. It returns nil for all others.
func eventBridgePosition(e events.EventBridgeEvent) *streamPosition {
	var r events.S3EventRecord
	record := trigger.BusEvent{Source: e.Source, DetailType: e.DetailType, Time: e.Time, Detail: e.Detail}.S3Record()
	if json.Unmarshal(record, &r) != nil {
		return nil
	}
	return s3Position(r)
}
