//go:build unix

// Package python tests the Python package as its users get it: built into a wheel, and installed
// outside the checkout.
package python

import (
	"flag"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

var (
	withAirflow = flag.Bool("python.airflow", false, "also run the Airflow recipe, on a real Airflow")
	fromGit     = flag.Bool("python.git", false, "also install the package from a git URL")
)

// usualRole may get, put and delete objects, and list buckets. The tests also make their buckets with it.
const usualRole = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Resource":["arn:aws:s3:::*"],
	"Action":["s3:GetObject","s3:PutObject","s3:DeleteObject","s3:ListBucket","s3:CreateBucket","s3:PutBucketVersioning"]}]}`

func TestMain(m *testing.M) { os.Exit(serverstest.Main(m)) }

// A shell runs commands in a folder, with only these variables.
type shell struct {
	dir string
	env []string
}

func (s shell) run(t *testing.T, args ...string) string {
	t.Helper()
	c := exec.CommandContext(t.Context(), "env", args...) // it searches the shell's PATH
	c.Dir, c.Env = s.dir, s.env
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// tools returns a Python with pytest, mypy, the build backend and the libraries that the tests use.
func tools(t *testing.T) string {
	python := installed.Client(t, "pytest")
	// go test reuses a result until something changes in a folder that the test has read.
	filepath.WalkDir("..", func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && d.Name() == ".git" {
			return filepath.SkipDir
		}
		return err
	})
	return python
}

var checkout = shell{".", append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1", "PIP_NO_INDEX=1", "PIP_DISABLE_PIP_VERSION_CHECK=1")}

func TestTypes(t *testing.T) {
	t.Parallel()
	checkout.run(t, tools(t), "-m", "mypy", "--cache-dir", os.DevNull)
}

// layerFlags returns the flags of pip in the workers guide, for this machine.
func layerFlags(t *testing.T) []string {
	page, err := os.ReadFile("../docs/workers.md")
	line := regexp.MustCompile(`(?s)pip install --target \S+ (.*?) \S+/s3fence-\*\.whl`).FindSubmatch(page)
	if line == nil {
		t.Fatalf("the guide has no line for pip: %v", err)
	}
	flags := "--target layer/python " + strings.ReplaceAll(string(line[1]), "\\\n", "")
	if runtime.GOARCH == "arm64" {
		flags = strings.Replace(flags, "x86_64", "aarch64", 1)
	}
	if runtime.GOOS != "linux" {
		flags, _, _ = strings.Cut(flags, " --python-version")
	}
	return strings.Fields(flags)
}

// agreedVersion returns the version of the package in venv, and checks that its command has the same.
func (s shell) agreedVersion(t *testing.T) string {
	t.Helper()
	version := s.packageVersion(t)
	if command := s.run(t, "venv/bin/s3fence", "--version"); command != "s3fence v"+version {
		t.Errorf("the package is %q, and its command %q", version, command)
	}
	return version
}

func (s shell) packageVersion(t *testing.T) string {
	t.Helper()
	return s.run(t, "venv/bin/python", "-c", "from importlib.metadata import version; print(version('s3fence'))")
}

// TestGitURL upgrades release 0.5.0 with the manual's line. Git finds the checkout under the repository's URL.
func TestGitURL(t *testing.T) {
	if !*fromGit {
		t.Skip("it builds the command anew: ./test install")
	}
	python, dir := tools(t), t.TempDir()
	page, err := os.ReadFile("../docs/reference/python.md")
	line := regexp.MustCompile(`pip install (?:-U )?'(git\+(https://[^#]+)#.*)'`).FindSubmatch(page)
	if line == nil {
		t.Fatalf("the manual has no line for pip: %v", err)
	}
	repository, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	user := shell{dir, slices.Concat(checkout.env, []string{"GIT_ALLOW_PROTOCOL=file",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + repository + ".insteadOf", "GIT_CONFIG_VALUE_0=" + string(line[2])})}
	user.run(t, python, "-m", "venv", "--without-pip", "venv")
	// Pip runs in the new environment, so that it sees what is installed there. It borrows the build backend.
	backend := user.run(t, python, "-c", "import sysconfig; print(sysconfig.get_path('purelib'), end='')")
	upgrade := func(url string) {
		user.run(t, "PYTHONPATH="+backend, "venv/bin/python", "-m", "pip", "install", "-U", "--no-build-isolation", "--no-cache-dir", url)
	}
	home := shell{dir, []string{"HOME=" + dir, "TMPDIR=" + dir, "PATH=/usr/bin:/bin", "AWS_EC2_METADATA_DISABLED=true"}}
	upgrade(strings.Replace(string(line[1]), "#", "@a105c3a#", 1))
	old := home.packageVersion(t)
	upgrade(string(line[1]))
	if home.agreedVersion(t) == old {
		t.Errorf("pip has kept version %s", old)
	}
	home.run(t, "venv/bin/python", "-c", "import s3fence\nwith s3fence.guard('s3://demo/s/', local='store'): pass")
}

func TestWheel(t *testing.T) {
	t.Parallel()
	python, dir := tools(t), t.TempDir()
	checkout.run(t, python, "-m", "pip", "wheel", "--no-build-isolation", "--no-deps", "--wheel-dir", dir, ".")
	wheels, _ := filepath.Glob(filepath.Join(dir, "s3fence-*.whl"))
	if len(wheels) != 1 || strings.HasSuffix(wheels[0], "-any.whl") {
		t.Fatalf("want one wheel for this platform: %v", wheels)
	}
	home := shell{dir, []string{"HOME=" + dir, "TMPDIR=" + dir, "PATH=/usr/bin:/bin", "AWS_EC2_METADATA_DISABLED=true"}}
	install := []string{"install", "--no-index", "--no-compile", "--disable-pip-version-check", wheels[0]}

	t.Run("the command, in a new environment", func(t *testing.T) {
		home.run(t, python, "-m", "venv", "--without-pip", "venv")
		home.run(t, slices.Concat([]string{python, "-m", "pip", "--python", "venv"}, install)...)
		home.agreedVersion(t)
		// Without activation, the package finds its command all the same.
		home.run(t, "venv/bin/python", "-c", "import s3fence\nwith s3fence.guard('s3://demo/s/', local='store'): pass")
		out := home.run(t, "sh", "-ec", `. venv/bin/activate
			export S3FENCE_LOCAL=store
			s3fence init --scope nightly/report --exclusive s3://demo/reports/
			for night in monday tuesday; do
				echo $night >report
				s3fence run --scope nightly/report -- s3fence put report s3://demo/reports/report
			done
			s3fence cat s3://demo/reports/report`)
		if !strings.HasSuffix(out, "\ntuesday\n") {
			t.Error(out)
		}
	})

	t.Run("pytest, in a folder like a Lambda layer", func(t *testing.T) {
		minio, table := serverstest.SharedMinIONoKMS(t), serverstest.SharedDynalite(t)
		if _, err := serverstest.S3Client(minio).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("bucket")}); err != nil {
			t.Fatal(err)
		}
		tests, err := filepath.Abs("tests")
		if err != nil {
			t.Fatal(err)
		}
		home.run(t, slices.Concat([]string{python, "-m", "pip"}, install, layerFlags(t))...)
		airflow := ""
		if *withAirflow {
			if airflow, err = servers.Client("airflow"); err != nil {
				t.Fatal(err)
			}
		}
		role, err := credentials.NewSTSAssumeRole(minio.URL, credentials.STSAssumeRoleOptions{
			AccessKey: minio.AccessKey, SecretKey: minio.SecretKey, Policy: usualRole, DurationSeconds: 3600,
		})
		if err != nil {
			t.Fatal(err)
		}
		keys, err := role.GetWithContext(&credentials.CredContext{Client: http.DefaultClient})
		if err != nil {
			t.Fatal(err)
		}
		t.Log(home.run(t, "S3FENCE_TEST_AIRFLOW="+airflow, "PYTHONPATH="+filepath.Join(dir, "layer", "python"), "PYTHONDONTWRITEBYTECODE=1",
			"S3FENCE_TEST_MINIO="+minio.URL, "AWS_ENDPOINT_URL_DYNAMODB="+table.URL, "S3FENCE_NO_PROOF=1",
			"AWS_ACCESS_KEY_ID="+keys.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+keys.SecretAccessKey, "AWS_SESSION_TOKEN="+keys.SessionToken, "AWS_REGION="+minio.Region,
			python, "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider", "-o", "faulthandler_timeout=300", tests))
	})
}
