package guard

import (
	"reflect"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An option that a conversion dropped would be ignored silently.
func TestConversionsKeepEveryField(t *testing.T) {
	keepsFields(t, func(o Options) engine.Options { return *o.engine() })
	keepsFields(t, func(o SessionOptions) engine.SessionOptions { return *o.engine() })
	keepsFields(t, func(o AdoptOptions) engine.AdoptOptions { return *o.engine() })
	keepsFields(t, func(o GetOptions) engine.GetOptions { return *o.engine() })
	keepsFields(t, func(o WalkOptions) engine.WalkOptions { return *o.engine() })
	keepsFields(t, func(o PutOptions) engine.PutOptions { return front.PutOptions(&o) })
	keepsFields(t, func(o DeleteOptions) engine.DeleteOptions { return front.DeleteOptions(&o) })
	keepsFields(t, infoOf)
	keepsFields(t, completionOf)
}

// keepsFields sets each field of the public struct in turn, and checks that convert sets the same one and no other.
func keepsFields[From, To any](t *testing.T, convert func(From) To) {
	public := reflect.TypeFor[From]()
	if public.PkgPath() != reflect.TypeFor[Guard]().PkgPath() {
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
	token, _ := NewToken(IssuerID{1}, "scope", 1)
	for _, known := range []any{token, front.Seal(mems3.New()), nopObserver{}, ErrStale, time.Unix(1, 0)} {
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

type nopObserver struct{ Observer }
