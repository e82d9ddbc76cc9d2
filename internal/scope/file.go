package scope

import (
	"context"
	"errors"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// The scope of the file KEY is the scope of the prefix KEY/, because a scope also owns its prefix's key
// without the slash. The stored state does not distinguish the two.

// File checks the URL of one file that a scope is to own, and returns it with a slash. A file's name
// comes from data, so unlike [Folder] it takes every character literally.
func File(url string) (string, error) {
	if !IsURL(url) {
		return "", invalid("%q is not the URL of a file, and a named scope owns prefixes: pass s3://BUCKET/KEY", url)
	}
	_, key, err := s3text.ParseURL(url)
	switch {
	case err != nil:
		return "", invalid("%w", err)
	case key == "" || strings.HasSuffix(key, "/"):
		return "", invalid("%s names a prefix or a folder marker, not a file: pass a file's URL, and skip the keys that end in a slash", url)
	case len(key) >= engine.MaxKey:
		return "", invalid("the key of %s has %d bytes, and a file with its own scope may have %d: shorten it, or own its parent prefix",
			url, len(key), engine.MaxKey-1)
	}
	return url + "/", ownable(url + "/")
}

// Given is like [Folder], but also accepts a URL that only [File] allows, if that file or its scope exists.
// So every command can show, repair and leave the scope of a file with a * in its name.
func Given(ctx context.Context, at site.Site, url string) (string, error) {
	folder, mistake := Folder(url)
	if mistake == nil {
		return folder, nil
	}
	file := strings.TrimSuffix(url, "/")
	folder, err := File(file)
	if err != nil {
		return "", mistake
	}
	bucket, key, _ := s3text.ParseURL(file) // File has checked it
	g, err := at.Guard(ctx, bucket)
	if err != nil {
		return "", mistake
	}
	name := scopename.Of(folder)
	for _, key := range []string{engine.ScopeFenceKey("", name), engine.ScopeKey("", "counters", name), engine.ScopeKey("", "claims", name), key} {
		switch info, err := g.Stat(ctx, key); {
		case err == nil, info.DeleteMarker, engine.ReasonOf(err) == engine.ErrCorruptRecord:
			return folder, nil
		case !errors.Is(err, engine.ErrNotFound):
			return "", mistake
		}
	}
	return "", mistake
}

// A FileError refuses the first use of a URL as a prefix, since a file seems to be meant.
type FileError struct{ Err error }

func (e FileError) Error() string { return e.Err.Error() }
func (e FileError) Unwrap() error { return e.Err }

// checkNothingBelow refuses a file whose key is also the prefix of other objects. Its scope would keep each
// of those from getting its own.
func (s *Scope) checkNothingBelow(ctx context.Context, g *engine.Guard) error {
	if !s.asked.onlyFile {
		return nil
	}
	prefix := strings.TrimPrefix(s.URL, g.Store().URL(""))
	for info, err := range g.Walk(ctx, prefix, &engine.WalkOptions{Listed: true, NoMetadata: true}) {
		if err != nil {
			return err
		}
		return invalid("%s is a prefix, as %s shows: pass the URL of one file, or own %s as a prefix", strings.TrimSuffix(s.URL, "/"), info.URL, s.URL)
	}
	return nil
}
