package faultproxy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/xml"
	"net/http"
)

// The codes that S3 and DynamoDB return with a status.
var (
	s3Codes = map[int]string{
		400: "InvalidRequest", 403: "AccessDenied", 404: "NoSuchKey", 405: "MethodNotAllowed",
		409: "ConditionalRequestConflict", 412: "PreconditionFailed", 429: "TooManyRequests",
		500: "InternalError", 501: "NotImplemented", 503: "SlowDown",
	}
	dynamoDBCodes = map[int]string{400: "ThrottlingException", 500: "InternalServerError", 503: "ServiceUnavailable"}
)

// injectedMessage shows in logs that the error did not come from a server.
const injectedMessage = "injected by faultproxy"

// errorAnswer returns an error response in the format of the request's service.
func errorAnswer(q *Request, status int, says refusal) answer {
	a := answer{status: status, header: http.Header{}, head: q.Method == http.MethodHead}
	if q.Op != "" {
		code := dynamoDBCodes[status]
		if code == "" {
			code = "InternalServerError"
		}
		a.header.Set("Content-Type", "application/x-amz-json-1.0")
		a.header.Set("X-Amzn-Requestid", "faultproxy")
		a.body, _ = json.Marshal(map[string]string{ // strings always marshal
			"__type": "com.amazonaws.dynamodb.v20120810#" + code, "message": injectedMessage,
		})
		return a
	}
	code := cmp.Or(says.code, s3Codes[status], "InternalError")
	a.header.Set("X-Amz-Request-Id", "faultproxy")
	if status == http.StatusNoContent || status == http.StatusNotModified {
		return a
	}
	a.header.Set("Content-Type", "application/xml")
	var b bytes.Buffer
	b.WriteString(`<?xml version="1.0" encoding="UTF-8"?>` + "\n<Error><Code>" + code + "</Code><Message>")
	_ = xml.EscapeText(&b, []byte(cmp.Or(says.message, injectedMessage)))
	b.WriteString("</Message><Resource>")
	_ = xml.EscapeText(&b, []byte(q.Path))
	b.WriteString("</Resource><RequestId>faultproxy</RequestId></Error>")
	a.body = b.Bytes()
	return a
}
