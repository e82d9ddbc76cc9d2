package main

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

// A location is a parsed s3:// URL. Its key may be an object's, a prefix, or empty.
type location struct {
	url         string // as the user gave it
	bucket, key string
}

// parseLocation parses the URL of an object, a prefix or a bucket.
func parseLocation(url string) (location, error) {
	bucket, key, err := parseURL(url)
	return location{url, bucket, key}, err
}

// parseTree is parseLocation for -r, which takes an object and everything under it.
func parseTree(url string) (location, error) {
	at, err := parseLocation(url)
	if err != nil || at.key == "" {
		return at, err
	}
	return at, at.checkObject()
}

// parseObject is parseLocation for a URL that must name one object.
func parseObject(url string) (location, error) {
	at, err := parseLocation(url)
	if err != nil {
		return at, err
	}
	return at, at.checkObject()
}

var errNoKey = errors.New("the key is empty")

// orRecursive suggests -r if err is about a URL without a key.
func orRecursive(err error) error {
	if errors.Is(err, errNoKey) {
		return fmt.Errorf("%w; -r takes all objects of the bucket", err)
	}
	return err
}

func (l location) checkObject() error {
	if l.key == "" {
		return usage.Errorf("%s names no object: %w", l.url, errNoKey)
	}
	if err := engine.CheckKey(l.key); err != nil {
		return fmt.Errorf("%s: %w", l.url, err)
	}
	return nil
}

// withKey returns the location of another key in the same bucket.
func (l location) withKey(key string) location {
	return location{"s3://" + l.bucket + "/" + key, l.bucket, key}
}

// isFolder reports whether l names a bucket or ends in a slash.
func (l location) isFolder() bool { return l.key == s3text.Folder(l.key) }

// folder returns l as a prefix that ends in a slash.
func (l location) folder() location { return l.withKey(s3text.Folder(l.key)) }

// parseURL splits a URL that the user gave into its bucket and key.
func parseURL(s string) (bucket, key string, err error) {
	if bucket, key, err = s3text.ParseURL(s); err != nil {
		err = usage.Mark(err)
	}
	return bucket, key, err
}

// scheme matches the start of any URL, also after a library for paths has removed one slash from
// s3://. A single letter is a drive.
var scheme = regexp.MustCompile(`(?i)^([a-z][a-z0-9+.-]+://|s3[an]?:/)`)

// notURL refuses a URL in place of a local path, where it would create a directory named s3:.
func notURL(path string) error {
	if scheme.MatchString(path) {
		return usage.Errorf("%s is a URL, but a local path is needed here; s3fence cp copies within the store, and ./%[1]s names a local path", path)
	}
	return nil
}

// isLocation reports whether arg is meant as an S3 URL, even if it is mistyped.
func isLocation(arg string) bool { return s3Scheme.MatchString(usage.Trim(arg)) }

var s3Scheme = regexp.MustCompile(`(?i)^s3[an]?:`)

// openFile is os.Open with an error that says what the file was for.
func openFile(name, what string) (*os.File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return f, nil
}

// isDir reports whether name is an existing directory.
func isDir(name string) bool {
	fi, err := os.Stat(name)
	return err == nil && fi.IsDir()
}

// bucketsOf returns the bucket of each URL, "" for one that is invalid.
func bucketsOf(urls []string) (buckets []string) {
	for _, url := range urls {
		at, _ := parseLocation(url)
		buckets = append(buckets, at.bucket)
	}
	return buckets
}

// parseDataset parses s3://BUCKET/PREFIX. The key is the name of the dataset.
func parseDataset(url string) (location, error) {
	at, err := parseLocation(url)
	at.key = strings.TrimSuffix(at.key, "/")
	if err == nil && at.key == "" {
		err = usage.Errorf("%s names no dataset: a dataset needs a prefix of its own, s3://%s/PREFIX", url, at.bucket)
	}
	return at, err
}
