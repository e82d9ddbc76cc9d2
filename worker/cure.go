package worker

import "github.com/s3fence/s3fence/internal/engine"

// The fixes for a job's writes. Package advice words them for Go and for Python.
const (
	cureSetAdopt      engine.CureKind = "set-adopt"
	cureRestart       engine.CureKind = "restart"
	curePreviousScope engine.CureKind = "previous-scope"
	curePreviousOrder engine.CureKind = "previous-order"
	cureSeparateKeys  engine.CureKind = "separate-keys"
	cureAgree         engine.CureKind = "agree"
	cureKeyNotURL     engine.CureKind = "key-not-url"
	cureWriteOnce     engine.CureKind = "write-once"
	cureTestInFull    engine.CureKind = "test-in-full"
	cureRetryLater    engine.CureKind = "retry-later"
	cureRetryFails    engine.CureKind = "retry-fails"
	cureWaitInside    engine.CureKind = "wait-inside"
	cureStamp         engine.CureKind = "stamp"
	cureStampUpdate   engine.CureKind = "stamp/update"
)

// fixes returns the end of an error's message, or the value of a warning's attribute.
func fixes(kinds ...engine.CureKind) (a engine.GoAdvice) {
	for _, kind := range kinds {
		a = append(a, engine.Cure{Kind: kind})
	}
	return a
}
