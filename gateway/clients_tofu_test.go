package gateway_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
)

const tofuConfig = `
terraform {
  backend "s3" {
    bucket         = "{bucket}"
    key            = "tofu/terraform.tfstate"
    use_lockfile   = true
    use_path_style = true

    skip_credentials_validation = true # asks STS
    skip_requesting_account_id  = true
  }
}

variable "n" {}

resource "terraform_data" "n" {
  input = var.n
}

output "n" {
  value = terraform_data.n.output
}
`

// OpenTofu keeps its state, and its lock, in the bucket.
func TestClientTofu(t *testing.T) {
	p, old := programs(t)
	tofu := installed.Client(t, "tofu")
	if err := os.WriteFile(filepath.Join(p.dir, "main.tf"), []byte(strings.ReplaceAll(tofuConfig, "{bucket}", *p.o.bucket)), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := func(args ...string) []string {
		return append([]string{tofu}, append(args, "-no-color", "-input=false")...)
	}
	p.does("Successfully configured the backend", cmd("init")...)
	for _, n := range []string{"1", "2", "1"} {
		p.does("Apply complete!", cmd("apply", "-auto-approve", "-var=n="+n)...)
	}
	old.fails("PreconditionFailed", cmd("apply", "-auto-approve", "-var=n=3")...)
	p.does("n = \"1\"", tofu, "output", "-no-color")
}
