package engine

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"
)

// A stagingStore also answers completions and deletes with its errors in turn.
type stagingStore struct {
	answeringStore
	completed []Part
}

func (s *stagingStore) CompleteUpload(_ context.Context, _ Upload, req CompleteRequest) (PutResult, error) {
	s.completed = req.Parts
	return PutResult{}, s.next()
}

func (s *stagingStore) Delete(context.Context, string) error { return s.next() }

// stagingWrite returns a write whose requests get these answers, and then succeed.
func stagingWrite(answers ...error) (*write, *stagingStore) {
	s := &stagingStore{answeringStore: answeringStore{errs: answers}}
	return begun(s, &Options{Backoff: func(int) time.Duration { return 0 }}), s
}

// Bytes are staged in the bucket of their key: under the root if that is there, and otherwise at the top.
func TestWhereBytesAreStaged(t *testing.T) {
	const name = ".s3fence/staging/01000000000000000000000000000000"
	for want, o := range map[string]*Options{"team/" + name: {Root: "team"}, name: {Root: "team", RootStore: &answeringStore{}}} {
		if got := New(&answeringStore{}, o).stagingKey(WriteID{1}); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestStagedBytesKeepTheirEncryption(t *testing.T) {
	want := UploadRequest{SSE: "aws:kms", SSEKMSKeyID: "key", Checksum: "CRC32C"}
	req := want
	req.Headers.StorageClass = "GLACIER"
	req.Headers.ACL = "public-read"
	req.Tags = map[string]string{"public": "yes"}
	if got := staged(req); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v", got)
	}
}

// The profile can spare a write the staging. Otherwise the bucket's settings must be read.
func TestWhoKnowsThatUploadsCompleteAfterAChange(t *testing.T) {
	for proven, want := range map[bool]error{true: nil, false: ErrDenied} {
		w, _ := stagingWrite(ErrDenied)
		w.g.profile.known.Store(&Profile{CompletesAfterChange: proven})
		if got, err := w.completesAfterChange(t.Context()); got != proven || !errors.Is(err, want) {
			t.Errorf("proven %t: %t, %v", proven, got, err)
		}
	}
}

func TestCompletingAStagedUpload(t *testing.T) {
	for _, tt := range []struct {
		answers []error
		earlier bool
		err     error
	}{
		{[]error{nil}, false, nil},
		{[]error{errDown, ErrPreconditionFailed}, true, nil},
		{[]error{errDown, ErrNoUpload}, true, nil},
		{[]error{ErrDenied}, false, ErrDenied},
	} {
		w, _ := stagingWrite(tt.answers...)
		earlier, err := w.completeStaged(t.Context(), Upload{}, nil)
		if earlier != tt.earlier || !errors.Is(err, tt.err) || w.requests != len(tt.answers) {
			t.Errorf("%v: %t, %v after %d requests", tt.answers, earlier, err, w.requests)
		}
	}
}

// Parts that were assembled need no abort. They are not copied unless the result can be observed.
func TestAssemblingStagedParts(t *testing.T) {
	for _, head := range []error{nil, ErrDenied} {
		w, _ := stagingWrite(nil, head)
		m := &multipart{up: &Upload{}, aside: "aside"}
		if copier, err := m.assemble(t.Context(), w); !errors.Is(err, head) || (copier == nil) != (head != nil) || m.up != nil {
			t.Errorf("%v: got %v, %v, and the upload is %v", head, copier, err, m.up)
		}
	}
}

// A staged object that can't be deleted is worth a warning, unless the writer may not delete at all.
func TestStagedObjectThatStays(t *testing.T) {
	for answer, level := range map[error]string{ErrDenied: "level=INFO ", ErrRejected: "level=WARN "} {
		var log strings.Builder
		w, _ := stagingWrite(nil, errDown, answer)
		w.g.log = slog.New(slog.NewTextHandler(&log, nil))
		err := w.unstage(t.Context(), "aside")
		w.g.leftStaged(t.Context(), "aside", err)
		if !errors.Is(err, answer) || w.requests != 3 || !strings.Contains(log.String(), level) {
			t.Errorf("%v after %d requests: %s", err, w.requests, &log)
		}
	}
}

// A versionedStaging has a staged object with a version, and notes how that is deleted.
type versionedStaging struct {
	answeringStore
	version string
	deletes []string
}

func (s *versionedStaging) Head(context.Context, string, HeadOptions) (Object, error) {
	return Object{VersionID: s.version}, s.next()
}

func (s *versionedStaging) Delete(ctx context.Context, key string) error {
	return s.DeleteVersion(ctx, key, "plain")
}

func (s *versionedStaging) DeleteVersion(_ context.Context, _, version string) error {
	s.deletes = append(s.deletes, version)
	return s.next()
}

// A staged object is deleted with its bytes, or else the user is told that they stay.
func TestStagedVersionIsDeleted(t *testing.T) {
	for _, tt := range []struct {
		version      string
		answers      []error // to the HEAD, and to the deletes
		deletes      string
		warns, fails bool
	}{
		{version: "", deletes: "plain"},
		{version: "null", deletes: "plain"},
		{version: "v", answers: []error{ErrNotFound}, deletes: "plain"},
		{version: "v", answers: []error{nil, errDown}, deletes: "v v"},
		{version: "v", answers: []error{nil, errDown, errDown}, deletes: "v v", fails: true},
		{version: "v", answers: []error{nil, ErrDenied}, deletes: "v plain", warns: true},
		{version: "v", answers: []error{nil, ErrUnsupported}, deletes: "v plain", warns: true},
	} {
		s := &versionedStaging{answeringStore: answeringStore{errs: tt.answers}, version: tt.version}
		var log strings.Builder
		c := call{g: New(s, &Options{MaxAttempts: 2, Backoff: func(int) time.Duration { return 0 }, Logger: slog.New(slog.NewTextHandler(&log, nil))})}
		err := c.unstage(t.Context(), "staging/aside")
		warned := strings.Contains(log.String(), "prefix=s3://here/staging/ hint=")
		if strings.Join(s.deletes, " ") != tt.deletes || warned != tt.warns || (err != nil) != tt.fails || c.requests != s.asked {
			t.Errorf("%+v: deleted %v in %d requests: %v\n%s", tt, s.deletes, c.requests, err, &log)
		}
	}
}

// A completion may outlast its write, whose caller may then use the list of parts for something else.
func TestCompletionKeepsItsOwnListOfParts(t *testing.T) {
	w, s := stagingWrite()
	parts := []Part{{Number: 1}}
	_, err := w.completeUpload(t.Context(), verdict{action: create}, Upload{}, parts)
	if parts[0].Number = 2; err != nil || s.completed[0].Number != 1 {
		t.Errorf("the request has %v: %v", s.completed, err)
	}
}
