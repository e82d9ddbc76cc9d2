package engine_test

import "github.com/s3fence/s3fence/internal/testhelp/mems3"

// punctualStore returns a store that dates errors like successes, for tests that expect exact times.
func punctualStore() *mems3.Store {
	s := mems3.New()
	s.ErrorLag = 0
	return s
}
