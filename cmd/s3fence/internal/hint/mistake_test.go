package hint

import (
	"context"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestPythonIsToldThatItsNumberIsUsed(t *testing.T) {
	serve := &cobra.Command{}
	serve.Flags().Bool("attached", false, "")
	if err := serve.ParseFlags([]string{"--attached"}); err != nil {
		t.Fatal(err)
	}
	claimed, err := engine.Number{Run: 7}.Token("site", "")
	if err != nil {
		t.Fatal(err)
	}
	for cause, want := range map[error]bool{
		&engine.WaitError{Err: context.Canceled}: true,
		context.Canceled:                         true,
		engine.ErrCutOff:                         true,
		engine.ErrLeaseHeld:                      true,
		engine.ErrStale:                          false,
	} {
		if said := (Command{Cobra: serve, Claimed: claimed}).Explain(cause).Error(); strings.Contains(said, "number 7 is used up") != want {
			t.Error(said)
		}
		if said := (Command{Cobra: serve}).Explain(cause).Error(); said != cause.Error() {
			t.Errorf("without a claim: %s", said)
		}
	}
}
