package publish_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
	"github.com/s3fence/s3fence/guard/publish"
)

func oneFile(body guard.Body) []publish.File {
	return []publish.File{{Name: "a", Open: func() (guard.Body, func() error, error) {
		return body, func() error { return nil }, nil
	}}}
}

// Each dataset collects its own garbage, and never the files of one below it.
func TestGarbageOfNestedDatasets(t *testing.T) {
	p := publish.New(newGuard(mems3.New()))
	datasets := []string{"site/data/sales", "site/data", "site/data/data", "site"}
	replaced := map[string]string{}
	for i, dataset := range datasets {
		for _, n := range []int64{1, 2} {
			set, err := p.Publish(t.Context(), token(t, int64(2*i)+n), dataset, oneFile(guard.Bytes(nil)), nil)
			if err != nil {
				t.Fatal(err)
			}
			if n == 1 {
				replaced[dataset] = set.Files[0].Key(dataset)
			}
		}
	}
	for _, dataset := range slices.Backward(datasets) {
		var found []string
		for f, err := range p.Garbage(t.Context(), dataset, &publish.GarbageOptions{Keep: -1}) {
			if err == nil {
				_, err = p.Discard(t.Context(), f)
			}
			if err != nil {
				t.Errorf("%s: %v", dataset, err)
			}
			found = append(found, f.Key)
		}
		if !slices.Equal(found, []string{replaced[dataset]}) {
			t.Errorf("garbage of %s: %q, want %q", dataset, found, replaced[dataset])
		}
	}
	inside := strings.TrimSuffix(replaced["site"], "/a")
	if _, err := p.Publish(t.Context(), token(t, 9), inside, oneFile(guard.Bytes(nil)), nil); !errors.Is(err, guard.ErrInvalid) {
		t.Errorf("a dataset in the folder of a set: %v", err)
	}
}

type unreadable struct{}

func (unreadable) ReadAt([]byte, int64) (int, error) { return 0, errors.New("it was read") }

func TestTooLargeAFileIsNotRead(t *testing.T) {
	_, err := publish.New(newGuard(mems3.New())).Publish(t.Context(), token(t, 1), "d", oneFile(guard.ReaderAt(unreadable{}, 6<<40)), nil)
	if !errors.Is(err, guard.ErrInvalid) {
		t.Error(err)
	}
}
