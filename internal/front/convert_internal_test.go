package front

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An option that a conversion dropped would be ignored silently.
func TestConversionsKeepEveryField(t *testing.T) {
	keepsFields(t, func(o guard.Options) engine.Options { return Options(&o) })
	keepsFields(t, func(o guard.ClaimOptions) engine.ClaimOptions { return *claimOptions(&o) })
	keepsFields(t, func(o guard.SessionOptions) engine.SessionOptions { return *sessionOptions(&o) })
	keepsFields(t, func(o guard.AdoptOptions) engine.AdoptOptions { return *adoptOptions(&o) })
	keepsFields(t, func(o guard.GetOptions) engine.GetOptions { return *getOptions(&o) })
	keepsFields(t, func(o guard.WalkOptions) engine.WalkOptions { return *walkOptions(&o) })
	keepsFields(t, func(o guard.PutOptions) engine.PutOptions { return PutOptions(&o) })
	keepsFields(t, func(o guard.DeleteOptions) engine.DeleteOptions { return DeleteOptions(&o) })
	keepsFields(t, infoOf)
}

// keepsFields sets each field of the public struct in turn, and checks that convert sets the same one and no other.
func keepsFields[From, To any](t *testing.T, convert func(From) To) {
	public := reflect.TypeFor[From]()
	if public.PkgPath() != reflect.TypeFor[guard.Guard]().PkgPath() {
		public = reflect.TypeFor[To]()
	}
	for set := range public.Fields() {
		var from From
		fill(reflect.ValueOf(&from).Elem().FieldByName(set.Name))
		to := reflect.ValueOf(convert(from))
		for field := range public.Fields() {
			if isSet := !to.FieldByName(field.Name).IsZero(); isSet != (field.Name == set.Name) {
				t.Errorf("%s with only %s: %s is set afterwards: %t", public, set.Name, field.Name, isSet)
			}
		}
	}
}

// fill gives v a value other than zero.
func fill(v reflect.Value) {
	token, _ := guard.NewToken(guard.IssuerID{1}, "scope", 1)
	for _, known := range []any{token, Seal(mems3.New()), Profile(noProfile), nopObserver{}, nopIssuer{}, guard.ErrStale, time.Unix(1, 0)} {
		if known := reflect.ValueOf(known); known.Type().AssignableTo(v.Type()) {
			v.Set(known)
		}
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(1)
	case reflect.Uint8:
		v.SetUint(1)
	case reflect.String:
		v.SetString("text")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case reflect.Func:
		v.Set(reflect.MakeFunc(v.Type(), nil))
	case reflect.Array:
		fill(v.Index(0))
	case reflect.Struct:
		if v.IsZero() {
			fill(v.Field(0))
		}
	}
}

type nopObserver struct{ guard.Observer }

type nopIssuer struct{ guard.Issuer }

func noProfile(context.Context) (engine.Profile, error) { return engine.Profile{}, nil }
