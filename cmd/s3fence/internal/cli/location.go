package cli

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A Location is a parsed s3:// URL. Its key may be an object's, a prefix, or empty.
type Location struct {
	URL         string // as the user gave it
	Bucket, Key string
}

// ParseLocation parses the URL of an object, a prefix or a bucket.
func ParseLocation(url string) (Location, error) {
	bucket, key, err := ParseURL(url)
	return Location{url, bucket, key}, err
}

// ParseTree is ParseLocation for -r, which takes an object and everything under it.
func ParseTree(url string) (Location, error) {
	at, err := ParseLocation(url)
	if err != nil || at.Key == "" {
		return at, err
	}
	return at, at.CheckObject()
}

// ParseObject is ParseLocation for a URL that must name one object.
func ParseObject(url string) (Location, error) {
	at, err := ParseLocation(url)
	if err != nil {
		return at, err
	}
	return at, at.CheckObject()
}

var errNoKey = errors.New("the key is empty")

// OrRecursive suggests -r if err is about a URL without a key.
func OrRecursive(err error) error {
	if errors.Is(err, errNoKey) {
		return fmt.Errorf("%w; -r takes all objects of the bucket", err)
	}
	return err
}

// CheckObject returns an error unless l names one object.
func (l Location) CheckObject() error {
	if l.Key == "" {
		return usage.Errorf("%s names no object: %w", l.URL, errNoKey)
	}
	if err := engine.CheckKey(l.Key); err != nil {
		return fmt.Errorf("%s: %w", l.URL, err)
	}
	return nil
}

// WithKey returns the location of another key in the same bucket.
func (l Location) WithKey(key string) Location {
	return Location{"s3://" + l.Bucket + "/" + key, l.Bucket, key}
}

// IsFolder reports whether l names a bucket or ends in a slash.
func (l Location) IsFolder() bool { return l.Key == s3text.Folder(l.Key) }

// Folder returns l as a prefix that ends in a slash.
func (l Location) Folder() Location { return l.WithKey(s3text.Folder(l.Key)) }

// ParseURL splits a URL that the user gave into its bucket and key.
func ParseURL(s string) (bucket, key string, err error) {
	if bucket, key, err = s3text.ParseURL(s); err != nil {
		err = usage.Mark(err)
	}
	return bucket, key, err
}

// URLScheme matches the start of any URL, also after a library for paths has removed one slash from
// s3://. A single letter is a drive.
var URLScheme = regexp.MustCompile(`(?i)^([a-z][a-z0-9+.-]+://|s3[an]?:/)`)

// NotURL refuses a URL in place of a local path, where it would create a directory named s3:.
func NotURL(path string) error {
	if URLScheme.MatchString(path) {
		return usage.Errorf("%s is a URL, but a local path is needed here; s3fence cp copies within the store, and ./%[1]s names a local path", path)
	}
	return nil
}

// IsLocation reports whether arg is meant as an S3 URL, even if it is mistyped.
func IsLocation(arg string) bool { return s3Scheme.MatchString(usage.Trim(arg)) }

var s3Scheme = regexp.MustCompile(`(?i)^s3[an]?:`)

// openFile is os.Open with an error that says what the file was for.
func openFile(name, what string) (*os.File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return f, nil
}

// IsDir reports whether name is an existing directory.
func IsDir(name string) bool {
	fi, err := os.Stat(name)
	return err == nil && fi.IsDir()
}

// BucketsOf returns the bucket of each URL, "" for one that is invalid.
func BucketsOf(urls []string) (buckets []string) {
	for _, url := range urls {
		at, _ := ParseLocation(url)
		buckets = append(buckets, at.Bucket)
	}
	return buckets
}

// ParseDataset parses s3://BUCKET/PREFIX. The key is the name of the dataset.
func ParseDataset(url string) (Location, error) {
	at, err := ParseLocation(url)
	at.Key = strings.TrimSuffix(at.Key, "/")
	if err == nil && at.Key == "" {
		err = usage.Errorf("%s names no dataset: a dataset needs a prefix of its own, s3://%s/PREFIX", url, at.Bucket)
	}
	return at, err
}
