// Package handlers has only tests. They build Lambda functions and services from the text of the manual, and run
// them on MinIO without KMS. Some compare their output with that of unguarded twins. What a reader would add to the
// manual's text is in testdata.
package handlers
