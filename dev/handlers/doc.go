// Package handlers has only tests. They build Lambda functions from the text of the manual, run them on
// MinIO without KMS, and compare their output with that of unguarded twins. What a reader would add to the
// manual's text is in testdata.
package handlers
