package lambdaapi

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// Done is the result of a batch of messages of which none has failed.
const Done = `response {"batchItemFailures":null}`

// Message returns the event of one SQS message, as Lambda sends it.
func Message(id, body string) string {
	text, _ := json.Marshal(body)
	return `{"Records":[{"messageId":"` + id + `","receiptHandle":"MessageReceiptHandle","body":` + string(text) + `,
		"attributes":{"ApproximateReceiveCount":"1","SentTimestamp":"1523232000000","SenderId":"123456789012","ApproximateFirstReceiveTimestamp":"1523232000001"},
		"messageAttributes":{},"md5OfBody":"7b270e59b47ff90a553787216d55d91d","eventSource":"aws:sqs",
		"eventSourceARN":"arn:aws:sqs:us-east-1:123456789012:MyQueue","awsRegion":"us-east-1"}]}`
}

// FIFOMessage is [Message] for a FIFO queue. n is both the message's ID and its sequence number.
func FIFOMessage(group string, n int, body string) string {
	attributes := fmt.Sprintf(`"attributes":{"MessageGroupId":%q,"SequenceNumber":"%d",`, group, n)
	return strings.NewReplacer(`"attributes":{`, attributes, ":MyQueue", ":MyQueue.fifo").Replace(Message(strconv.Itoa(n), body))
}
