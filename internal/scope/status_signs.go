package scope

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// checkSigns notes each prefix of a scope that the scopes of other roots would consider
// unowned, because its sign is missing.
func (in *inspection) checkSigns(ctx context.Context, st *ScopeStatus) {
	f := st.Fence.Exclusive
	if f == nil || engine.IsLeft(f.Claim()) {
		return
	}
	home := f.Home()
	for _, prefix := range f.Owns {
		if scopename.Top(prefix) != home {
			st.note(in.checkSign(ctx, prefix, home, f.Scope))
		}
	}
}

func (in *inspection) checkSign(ctx context.Context, prefix, home, scope string) error {
	top := scopename.Top(prefix)
	store, err := in.bucket(ctx, top)
	if err != nil || store.URL("") != top {
		return err
	}
	signed, err := hasSign(ctx, store, prefix, home, scope)
	if signed || errors.Is(err, engine.ErrDenied) || errors.Is(err, engine.ErrNoBucket) { // a role may be confined to its root
		return nil
	}
	if err != nil {
		return err
	}
	return &engine.Refusal{
		Reason: engine.ErrScopeMismatch, URL: prefix, Key: signKey(prefix, home, scope), Err: engine.ErrNoSign,
		Detail: "it can get a second owner until the init of scope " + scope + " is repeated",
	}
}

func signKey(prefix, home, scope string) string {
	return engine.RootKey("", scopename.SignFolder+scopename.Sign(prefix, home, scope))
}

// hasSign reports whether store, the bucket of prefix, has the sign that points to the scope's fence under home.
func hasSign(ctx context.Context, store engine.Store, prefix, home, scope string) (bool, error) {
	// A role that may list only the signs is denied a HEAD of one that is missing.
	for _, err := range engine.New(store, nil).Walk(ctx, signKey(prefix, home, scope), &engine.WalkOptions{Own: true, Listed: true, NoMetadata: true}) {
		return err == nil, err
	}
	return false, nil
}
