package engine_test

import (
	"context"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// readsPaths are the options for a store whose profile says that it reads keys as paths.
func readsPaths() *engine.Options {
	return &engine.Options{Profile: provenWith(`,"keys_are_paths":true`)}
}

func TestCheckPath(t *testing.T) {
	for key, want := range map[string]error{
		"a/../b": engine.ErrInvalid, `a/..\b`: engine.ErrInvalid, `a\../b`: engine.ErrInvalid, `a\..\b`: engine.ErrInvalid,
		"..": engine.ErrInvalid, "../a": engine.ErrInvalid, "a/..": engine.ErrInvalid, "a/../": engine.ErrInvalid,
		`.s3fence\profile.json`: engine.ErrInvalid, `a\.s3fence/x`: engine.ErrInvalid,
		"": nil, "a/b": nil, `a\b`: nil, "a/./b": nil, "a//b": nil, "a/.../b": nil, "a/..b": nil, "a../b": nil, "a/%2e%2e/b": nil,
		".s3fence/x": nil, // writes refuse it on every store
	} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.is(e.guard(readsPaths()).CheckPath(e.Context(), key), want)
			e.is(e.guard(&engine.Options{Profile: provenWith("")}).CheckPath(e.Context(), key), nil)
			e.is(e.guard(nil).CheckPath(e.Context(), key), nil)

			unproven := e.guard(&engine.Options{Profile: engine.GlanceProfile(e.store, "", "here", "mem")})
			if want != nil {
				want = engine.ErrStoreUnsafe
			}
			e.is(unproven.CheckPath(e.Context(), key), want)
		})
	}
}

func TestRefusedPathNamesCauseAndCure(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		for key, why := range map[string]string{
			`out\..\x`:   "its part .. can lead out of its prefix: name the object without that part",
			`.s3fence\x`: "it is under .s3fence/, which is reserved for s3fence: choose another key",
		} {
			_, err := e.guard(readsPaths()).Put(e.Context(), e.token(1), key, engine.Bytes(nil), nil)
			if want := "this store reads s3://mem/" + key + " as a path, so " + why; err == nil || !strings.Contains(err.Error(), want) {
				e.Errorf("got  %v\nwant %s", err, want)
			}
		}
	})
}

func TestMoveBetweenTwoPaths(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(readsPaths())
		_, err := g.Put(e.Context(), e.token(1), "out/source", engine.Bytes([]byte("x")), nil)
		e.is(err, nil)
		_, _, err = g.Move(e.Context(), e.token(2), "out/target", "out/source", nil)
		e.is(err, nil)
		e.holds("out/target", "x")
		e.holds("out/source", "absent")
	})
}

// The refusal comes before any write, and so before a claim that would fence out the owner.
func TestEveryWriteChecksItsPath(t *testing.T) {
	const key = "out/../x"
	for name, write := range map[string]func(context.Context, *engine.Guard, engine.Token) error{
		"put": func(ctx context.Context, g *engine.Guard, tok engine.Token) error {
			_, err := g.Put(ctx, tok, key, engine.Bytes(nil), nil)
			return err
		},
		"stream": func(ctx context.Context, g *engine.Guard, tok engine.Token) error {
			_, err := g.PutStream(ctx, tok, key, strings.NewReader("x"), nil)
			return err
		},
		"parts": func(ctx context.Context, g *engine.Guard, tok engine.Token) error {
			_, err := g.NewParts(ctx, tok, key, nil)
			return err
		},
		"delete": func(ctx context.Context, g *engine.Guard, tok engine.Token) error {
			_, err := g.Delete(ctx, tok, key, nil)
			return err
		},
		"adopt": func(ctx context.Context, g *engine.Guard, tok engine.Token) error {
			_, err := g.Adopt(ctx, tok, key, nil)
			return err
		},
		"copy": func(ctx context.Context, g *engine.Guard, tok engine.Token) error {
			_, err := g.Copy(ctx, tok, key, engine.CopyFrom{Key: "out/source"}, nil)
			return err
		},
		"move to it": func(ctx context.Context, g *engine.Guard, tok engine.Token) error {
			_, _, err := g.Move(ctx, tok, key, "out/source", nil)
			return err
		},
		"move from it": func(ctx context.Context, g *engine.Guard, tok engine.Token) error {
			_, _, err := g.Move(ctx, tok, "out/copy", key, nil)
			return err
		},
		"move to another spelling": func(ctx context.Context, g *engine.Guard, tok engine.Token) error {
			_, _, err := g.Move(ctx, tok, `out/.\source`, "out/source", nil)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				shared, err := engine.NewToken(jobIssuerID, "shared", 1)
				e.is(err, nil)
				e.overwrite("out/source", "source", nil)
				e.overwrite(key, "other", nil)
				e.store.Before = func(op, key string) error {
					if op != "head" && op != "get" && op != "tags" {
						e.Errorf("sent %s %s", op, key)
					}
					return nil
				}
				e.is(write(e.Context(), e.guard(readsPaths()), e.token(1)), engine.ErrInvalid)
				e.is(write(e.Context(), e.guard(readsPaths()), shared), engine.ErrInvalid)
			})
		})
	}
}

// s3fence's own objects are where the root says, however that is spelled.
func TestRootIsNoPathToRefuse(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		o := readsPaths()
		o.Root = "a/../meta"
		_, err := e.guard(o).SaveProfile(e.Context(), profileToken(e.T, 1), o.Root, testProfile())
		e.is(err, nil)
	})
}

func TestNewPrefixWithBackslash(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		own := func(o *engine.Options, scope string, urls ...string) error {
			_, err := e.guard(o).MakeExclusive(e.Context(), scope, engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: urls})
			return err
		}
		rebuild := func(tok engine.Token, urls ...string) error {
			_, err := e.guard(readsPaths()).RebuildFence(e.Context(), tok, urls)
			return err
		}
		const old, fresh = `s3://mem/old\site/`, `s3://mem/www\site/`
		e.is(own(readsPaths(), "second", fresh), engine.ErrInvalid)
		e.holds(engine.ScopeFenceKey("", "second"), "absent")
		e.is(own(readsPaths(), "job", "s3://mem/more/", fresh), engine.ErrInvalid)
		e.is(rebuild(e.token(1), fresh), engine.ErrInvalid)

		// A prefix from before the profile had the finding stays usable.
		e.is(own(&engine.Options{Profile: provenWith("")}, "job", old), nil)
		e.is(own(readsPaths(), "job", old, "s3://mem/more/"), nil)
		e.is(rebuild(e.token(2), old), nil)

		// Its scope can be left even without a fence.
		e.store.Remove(jobFenceKey)
		e.is(rebuild(e.token(1<<63-1), old), nil)
	})
}

// A saved profile says that keys are paths if that was found at any of its endpoints.
func TestKeysArePathsAtAnyEndpoint(t *testing.T) {
	type storeTest struct {
		endpoint string
		paths    bool
	}
	for _, c := range []struct {
		first, second storeTest
		want          bool
	}{
		{storeTest{"here", false}, storeTest{"here", true}, true},
		{storeTest{"here", true}, storeTest{"here", false}, false},
		{storeTest{"there", true}, storeTest{"here", false}, true},
		{storeTest{"there", false}, storeTest{"here", true}, true},
		{storeTest{"there", false}, storeTest{"here", false}, false},
	} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			for i, run := range []storeTest{c.first, c.second} {
				p := engine.Profile{Endpoint: run.endpoint, Bucket: "mem", Pass: true, Probe: 2, KeysArePaths: run.paths}
				_, err := e.guard(nil).SaveProfile(e.Context(), profileToken(e.T, int64(i+1)), "", p)
				e.is(err, nil)
			}
			// Whoever vouches for the store under yet another name keeps the finding.
			for _, endpoint := range []string{c.first.endpoint, "elsewhere"} {
				p, err := engine.VouchedProfile(engine.GlanceProfile(e.store, "", endpoint, "mem"))(e.Context())
				if err != nil || p.KeysArePaths != c.want {
					e.Errorf("at %s, after %v and %v: %+v, %v", endpoint, c.first, c.second, p, err)
				}
			}
		})
	}
}
