//go:build unix

package e2e

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A terraformProject is a story whose machines run OpenTofu, each in a checkout of one repository.
type terraformProject struct {
	*story
	backend string // main.tf without resources
	script  string // apply.sh
	origin  string // the repository
}

func newTerraformProject(t *testing.T) terraformProject {
	t.Helper()
	installed.OnPath(t, "git")
	return terraformProject{newStory(t), earlierRecipe(t, "terraform/backend.tf"), earlierRecipe(t, "terraform/apply.sh"), t.TempDir()}
}

// onMinIO moves the project to the bucket of u, and returns what adapts the recipe's text to that bucket.
func (p *terraformProject) onMinIO(u user) *strings.Replacer {
	local := strings.NewReplacer(`"bucket"`, strconv.Quote(u.bucket), "s3://bucket/", u.url,
		"https://s3.eu-west-1.amazonaws.com", u.minio.URL, "eu-west-1", u.minio.Region)
	p.backend = local.Replace(p.backend)
	p.env = u.environ()
	return local
}

// push makes the checkout on m the head of main, with a project whose only resource is named after day.
func (p terraformProject) push(m machine, day string) {
	p.t.Helper()
	p.write(filepath.Join(m.dir, "tofu"), fmt.Sprintf("#!/bin/sh\ncommand=$1\nshift\nexec '%s' $command -no-color \"$@\"\n", installed.Client(p.t, "tofu")))
	p.write(filepath.Join(m.dir, "apply.sh"), p.script)
	p.write(filepath.Join(m.dir, "main.tf"), p.backend+fmt.Sprintf(`
resource "terraform_data" %q {
  provisioner "local-exec" { command = "touch begun; [ ! -p pause ] || read go <pause" }
}`, day))
	p.start(m, `set -e
		git init -q --bare "$ORIGIN"
		git init -q
		git config remote.origin.url "$ORIGIN"
		git add main.tf
		git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m `+day+`
		git push -q --force origin HEAD:refs/heads/main`).end(0)
}

// start starts a script on m.
func (p terraformProject) start(m machine, script string) *running {
	p.t.Helper()
	return m.startWith([]string{"CHECKPOINT_DISABLE=1", "TF_INPUT=0", "HOME=" + m.dir, "GIT_CONFIG_NOSYSTEM=1", "ORIGIN=" + p.origin}, "sh", "-c", script)
}

// apply pushes the project of day from m, and starts a script there.
func (p terraformProject) apply(m machine, script, day string) *running {
	p.t.Helper()
	p.push(m, day)
	return p.start(m, script)
}

// awaitProvisioner returns once the apply on m is creating its resource.
func (m machine) awaitProvisioner() {
	m.t.Helper()
	serverstest.Until(m.t, "the apply is under way", func() bool {
		_, err := os.Stat(filepath.Join(m.dir, "begun"))
		return err == nil
	})
}

// lockID returns the id of the lock that has made r fail.
func (r *running) lockID() string {
	r.t.Helper()
	r.end(1)
	return submatch(r.t, `(?s)Error acquiring the state lock.*\bID: +(\S+)`, r.stderr())
}

// wantTuesday checks the state at key.
func (p terraformProject) wantTuesday(key string) {
	p.t.Helper()
	if state := s3fenceSays(p.t, p.env, "cat", "s3://bucket/"+key); !strings.Contains(state, "tuesday") || strings.Contains(state, "monday") {
		p.t.Errorf("%s", state)
	}
}

// An apply freezes in a provisioner. Its lock is removed, and it tries to save its state after a later apply.
func TestRecipeTerraform(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, key := range map[string]string{"run": "state/terraform.tfstate", "workspace": "env:/staging/state/terraform.tfstate"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, script := newTerraformProject(t), earlierRecipe(t, "terraform/"+name+".sh")
			zombie := p.machine(true)
			first := p.apply(zombie, script, "monday")
			zombie.awaitProvisioner()
			url := "s3://bucket/" + strings.TrimSuffix(key, "terraform.tfstate")
			serverstest.Until(t, "the idle run has released its permit, and so causes no request-expiry wait", func() bool {
				return !strings.Contains(s3fenceSays(t, p.env, "claim", "--show", "--json", "--scope", url), `"writers"`)
			})
			zombie.signal(syscall.SIGSTOP)
			other := p.machine(false)
			lock := p.apply(other, script, "tuesday").lockID()
			p.start(other, strings.Replace(script, "sh apply.sh", "tofu force-unlock -force "+lock, 1)).end(0)
			p.start(other, script).end(0)
			zombie.signal(syscall.SIGCONT)
			first.end(10)
			first.wantHarmless()
			p.wantTuesday(key)
		})
	}
}

// An older checkout that starts later applies nothing, and neither does one that can't reach its repository.
func TestRecipeTerraformWithAnOlderCheckout(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, script := newTerraformProject(t), earlierRecipe(t, "terraform/run.sh")
	older := p.machine(false)
	p.push(older, "monday")
	p.apply(p.machine(false), script, "tuesday").end(0)
	late := p.start(older, "git push -q origin HEAD:refs/tags/main\n"+script) // a tag can have the branch's name
	if late.end(1); !strings.Contains(late.stderr(), "not the head of main") {
		t.Error(late.stderr())
	}
	p.start(older, "git config remote.origin.url missing\n"+script).end(128)
	p.wantTuesday("state/terraform.tfstate")
}

// The state lock keeps a plain apply out while a guarded one runs.
func TestRecipeTerraformBesideAPlainApply(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aUser(t)
	p := newTerraformProject(t)
	script := p.onMinIO(u).Replace(earlierRecipe(t, "terraform/run.sh"))
	m := p.machine(true)
	guarded := p.apply(m, script, "tuesday")
	m.awaitProvisioner()
	p.apply(p.machine(false), "sh apply.sh", "monday").lockID()
	m.resume()
	guarded.end(0)
	u.run(t, 0, "tuesday", "cat", u.url+"state/terraform.tfstate")
}

// A project with a workspace moves its states under one scope.
func TestRecipeTerraformWorkspacePrefix(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, script := newTerraformProject(t), earlierRecipe(t, "terraform/run.sh")
	m := p.machine(false)
	p.apply(m, earlierRecipe(t, "terraform/workspace.sh"), "tuesday").end(0)
	if err := os.Remove(filepath.Join(m.dir, "begun")); err != nil {
		t.Fatal(err)
	}

	p.backend = strings.Replace(p.backend, "use_path_style", `workspace_key_prefix = "state/workspaces"`+"\nuse_path_style", 1)
	const migrate = "tofu init -migrate-state -lock=false -force-copy"
	p.script = strings.Replace(p.script, "tofu init", migrate, 1)
	p.apply(m, "export TF_WORKSPACE=staging\n"+script, "tuesday").end(0)
	p.wantTuesday("state/workspaces/staging/state/terraform.tfstate")
	if _, err := os.Stat(filepath.Join(m.dir, "begun")); err == nil {
		t.Error("the resource was created again, so its state was not found")
	}
}

var withProvider = flag.Bool("terraform.aws", false, "also run the Terraform recipe with the real AWS provider")

// providerProject has a resource in S3. Its override keeps the provider from calling STS.
var providerProject = map[string]string{
	"site.tf": `terraform {
  required_providers {
    aws = { source = "REGISTRY/hashicorp/aws" }
  }
}
resource "aws_s3_object" "page" {
  bucket  = "bucket"
  key     = "site/index.html"
  content = "page"
}`,
	"override.tf": `provider "aws" {
  skip_credentials_validation = true
  skip_requesting_account_id  = true
  s3_use_path_style           = true
}`,
}

// The AWS provider is refused by the gateway, unless it has the recipe's endpoint.
func TestRecipeTerraformProvider(t *testing.T) {
	if !*withProvider {
		t.Skip("the provider is large; ./test engines runs this test")
	}
	t.Parallel()
	u := aUser(t).asAdmin()
	plugins := installed.Client(t, "terraform-provider-aws")
	registries, err := os.ReadDir(plugins)
	if err != nil {
		t.Fatal(err)
	}
	p := newTerraformProject(t)
	local := p.onMinIO(u)
	p.env = append(p.env, "TF_CLI_ARGS_init=-plugin-dir="+plugins)
	m, script := p.machine(false), local.Replace(earlierRecipe(t, "terraform/run.sh"))
	for name, text := range providerProject {
		p.write(filepath.Join(m.dir, name), local.Replace(strings.ReplaceAll(text, "REGISTRY", registries[0].Name())))
	}

	p.write(filepath.Join(m.dir, "provider.tf"), `provider "aws" {}`)
	refused := p.apply(m, script, "monday")
	if refused.end(1); !strings.Contains(refused.stderr(), "StatusCode: 403") {
		t.Errorf("without the endpoint, the provider did not get 403:\n%s", refused.stderr())
	}
	p.write(filepath.Join(m.dir, "provider.tf"), local.Replace(earlierRecipe(t, "terraform/provider.tf")))
	p.apply(m, script, "tuesday").end(0)
	u.run(t, 0, "^page", "cat", u.url+"site/index.html")
	u.run(t, 0, "aws_s3_object", "cat", u.url+"state/terraform.tfstate")
}
