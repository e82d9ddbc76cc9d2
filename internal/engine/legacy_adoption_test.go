package engine_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An adoption in an unconverted scope has put a high number on old content. A refusal says so, whoever chose the write id.
func TestRefusalSaysThatItMetAnAdoption(t *testing.T) {
	marked := func(mark string) engine.WriteID {
		return engine.WriteID([]byte("\x00\x00\x00\x00\x00\x00\x00\x00" + mark))
	}
	for name, c := range map[string]struct {
		id, beside         engine.WriteID
		adopted, recovered bool
	}{
		"a put":             {id: testWriteID},
		"an adoption":       {id: marked("adopted."), adopted: true},
		"a recovery":        {id: marked("recover."), adopted: true, recovered: true},
		"a chosen id":       {id: testWriteID, beside: marked("adopted."), adopted: true},
		"a copied metadata": {id: engine.WriteID{1}, beside: marked("adopted.")},
	} {
		m := mems3.New()
		held := recordOf(t, "5")
		held.WriteID = c.id
		m.Overwrite("k", "old", map[string]string{engine.RecordKey: held.String(), rules.AdoptedKey: c.beside.String()})
		if r := wantRefusal(t, tryPut(t, newGuard(m), 4, "k", "", nil), engine.ErrStale); r.Adopted != c.adopted || r.Recovered != c.recovered {
			t.Errorf("%s: %+v", name, r)
		}
	}
}
