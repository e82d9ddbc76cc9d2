package servers

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/testhelp/daemon"
)

// A client is a third-party S3 program that the tests run.
type client struct {
	name string
	// anywhere reports whether any version on PATH is acceptable.
	anywhere bool
	// byName reports whether it is installed only if it is named: ./test all does not need it.
	byName bool
	// ways to install it, the best first.
	ways []way
}

// A way installs a client into a folder of the cache.
type way struct {
	// folder is named after the client and its pinned version.
	folder string
	// path is where the client is in the folder.
	path string
	// install fills tmp, which becomes the folder dir.
	install func(ctx context.Context, progress io.Writer, tmp, dir string) error
}

var (
	//go:embed js/package.json
	jsPackage []byte
	//go:embed js/package-lock.json
	jsLock []byte
)

// clients are listed in installation order, with the slow ones last.
var clients = []client{
	{name: "js", ways: []way{{
		folder: "js-3.1203.0",
		install: func(ctx context.Context, progress io.Writer, tmp, _ string) error {
			return npmInstall(ctx, progress, tmp, "js", jsPackage, jsLock)
		},
	}}},
	{name: "python", ways: []way{fromPyPI("python", "pandas==3.1.2", "pyarrow==27.0.0", "s3fs==2026.9.0")}},
	{name: "pytest", ways: []way{fromPyPI("pytest", "pytest==9.2.0", "mypy==2.5.0", "hatchling==1.33.0", "boto3==1.45.11", "types-boto3-s3==1.44.6",
		"pandas==3.1.2", "pyarrow==27.0.0", "s3fs==2026.9.0")}},
	{name: "awslambdaric", ways: []way{fromPyPI("awslambdaric", "awslambdaric==4.2.3; sys_platform == 'linux'", "boto3==1.45.14",
		"aws-lambda-powertools==3.42.3")}},
	{name: "celery", ways: []way{fromPyPI("celery", "celery==5.7.0")}},
	{name: "s3cmd", anywhere: true, ways: []way{fromCondaForge("s3cmd", "python=3.15", "s3cmd=2.4.0")}},
	{name: "duckdb", anywhere: true, ways: []way{fromCondaForge("duckdb", "duckdb-cli=1.5.1")}},
	// DuckDB would download the extension at its first use of S3. This package has the file that
	// DuckDB's makers have signed, which DuckDB checks. It refuses conda-forge's build.
	{name: "duckdb-httpfs", ways: []way{fromPyPI("duckdb", "duckdb-cli==2.0.0", "duckdb-extension-httpfs==2.0.0")}},
	{name: "jq", anywhere: true, ways: []way{fromCondaForge("jq", "jq=1.8.1")}},
	{name: "tofu", ways: []way{fromCondaForge("tofu", "opentofu=1.11.5")}},
	{name: "terraform-provider-aws", byName: true, ways: []way{terraformProvider("aws", "6.46.0")}},
	{name: "aws", ways: []way{fromCondaForge("aws", "awscli=2.36.47")}},
	{name: "aws1", ways: []way{fromPyPI("aws1", "awscli==1.46.3")}},
	// Ignore the mc on PATH, which may be Midnight Commander.
	{name: "mc", ways: []way{fromCondaForge("mc", "minio-client=2025.08.13.08.35.41"), built("mc", "github.com/minio/mc", "v0.0.0-20250313080218-cf909e1063a9")}},
	{name: "rclone", anywhere: true, ways: []way{fromCondaForge("rclone", "rclone=1.73.3"), built("rclone", "github.com/rclone/rclone", "v1.76.0")}},
	{name: "goreleaser", byName: true, ways: []way{fromCondaForge("goreleaser", "goreleaser=2.11.2", "libarchive")}}, // with bsdtar, which unpacks deb and rpm
	{name: "actionlint", byName: true, ways: []way{fromCondaForge("actionlint", "actionlint=1.7.12", "shellcheck=0.11.0")}},
	{name: "s5cmd", byName: true, ways: []way{fromCondaForge("s5cmd", "s5cmd=2.3.0")}},
	{name: "dataframes", byName: true, ways: []way{fromPyPI("dataframes", "pandas==3.1.2", "pyarrow==27.0.0", "s3fs==2026.9.0",
		"dask==2027.1.0", "distributed==2027.1.0", "polars==2.2.0", "deltalake==1.7.0")}},
	{name: "restic", byName: true, ways: []way{fromCondaForge("restic", "restic=0.18.1")}},
	{name: "storage", byName: true, ways: []way{fromPyPI("storage", "opendal==0.48.0", "tensorstore==0.1.87")}},
	{name: "object-store", byName: true, ways: []way{fromPyPI("object-store", "obstore==0.12.1", "pylance==15.0.0")}},
	{name: "old-rclone", byName: true, ways: []way{fromCondaForge("rclone", "rclone=1.63.1")}},
	{name: "litestream", byName: true, ways: []way{fromCondaForge("litestream", "litestream=0.5.10", "sqlite")}},
	{name: "postgres", byName: true, ways: []way{fromDebian("postgres", "bookworm", "postgresql-15", "pgbackrest")}},
	{name: "old-barman", byName: true, ways: []way{fromDebian("barman", "bookworm", "barman-cli-cloud")}},
	// PyPI has no wheel of psycopg2.
	{name: "barman", byName: true, ways: []way{withPyPI(fromCondaForge("python", "python=3.14", "pip", "psycopg2=2.9"),
		"barman==3.20.1", "boto3==1.45.14")}},
	// Airflow does not support Python 3.15.
	{name: "airflow", byName: true, ways: []way{withPyPI(fromCondaForge("python", "python=3.14", "pip"), "apache-airflow==3.3.2", "boto3==1.45.14")}},
	{name: "spark", byName: true, ways: []way{fromCondaForge("python", "python=3.14", "pyspark=4.1.2", "openjdk=21.0.10")}},
	// The Hadoop that this Spark comes with, the libraries that it was built for, and Spark's
	// binding to the S3A committers.
	{name: "s3a", byName: true, ways: []way{fromMavenCentral("s3a", "org.apache.hadoop:hadoop-aws:3.4.2", "software.amazon.awssdk:bundle:2.29.52",
		"software.amazon.s3.analyticsaccelerator:analyticsaccelerator-s3:1.2.1", "org.apache.spark:spark-hadoop-cloud_2.13:4.1.2")}},
	// These are servers, which dev/stores starts.
	{name: "seaweedfs", byName: true, ways: []way{fromCondaForge("weed", "seaweedfs=4.18")}},
	{name: "old-minio", byName: true, ways: []way{fromCondaForge("minio", "minio-server=2025.01.20")}},
	{name: "minio", anywhere: true, byName: true, ways: []way{built("minio", "github.com/minio/minio", MinIOVersion)}},
	{name: "ceph", byName: true, ways: []way{fromDebian("ceph", "sid", "radosgw", "ceph-mon", "ceph-osd")}},
}

// ClientNames returns the names that [InstallClients] and [Client] know: js is a folder with
// the AWS SDK for JavaScript, python has pandas, pyarrow and s3fs, aws is version 2, tofu is
// OpenTofu, terraform-provider-aws is a folder of plugins, s3a is a folder of jars. These are pythons too: duckdb-httpfs has DuckDB's shell and
// its extension for S3, dataframes adds dask, polars and delta-rs, spark has PySpark and Java,
// pytest has the tools and libraries for the Python package, airflow has Airflow and boto3,
// aws1 has version 1 of the AWS CLI, celery has only Celery,
// awslambdaric has Lambda's runtime client, Powertools and boto3, storage has OpenDAL and TensorStore,
// object-store has obstore and Lance, and barman has Barman. litestream comes with SQLite's shell, and
// postgres is a folder of unpacked packages with PostgreSQL and pgBackRest, and old-barman one with Debian's Barman.
// The servers of ./test stores are installed in the same way:
// seaweedfs, minio, old-minio, and ceph, which is a folder of unpacked packages.
func ClientNames() []string {
	names := make([]string, len(clients))
	for i, c := range clients {
		names[i] = c.name
	}
	return names
}

// InstallClients finds or installs the named clients. If none is named, it takes those that
// ./test all needs. It tries them all; the error holds each failure.
func InstallClients(ctx context.Context, progress io.Writer, names ...string) error {
	if len(names) == 0 {
		for _, c := range clients {
			if !c.byName {
				names = append(names, c.name)
			}
		}
	}
	var errs []error
	for _, name := range names {
		path, err := Client(name)
		if errors.Is(err, ErrNoClient) {
			path, err = installClient(ctx, progress, name)
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		fmt.Fprintf(progress, "%s: %s\n", name, path)
	}
	return errors.Join(errs...)
}

// ErrNoClient means that a client is neither on PATH nor in the cache.
var ErrNoClient = errors.New("not installed")

// Client returns the path of an installed client. It never installs one.
func Client(name string) (string, error) {
	c, err := findClient(name)
	if err != nil {
		return "", err
	}
	if !c.offered() {
		return "", fmt.Errorf("%s: this mode of ./test does not install it; add it to the mode, or move the test to another mode", name)
	}
	if c.anywhere {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	cache, err := daemon.CacheDir()
	if err != nil {
		return "", err
	}
	for _, w := range c.ways {
		path := filepath.Join(cache, w.folder, w.path)
		if _, err := os.Stat(path); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s: %w: go run ./internal/testhelp/servers/install clients %[1]s", name, ErrNoClient)
}

// offered reports whether the running mode of ./test, if any, has installed the client.
func (c client) offered() bool {
	names := strings.Fields(os.Getenv("S3FENCE_CLIENTS"))
	return len(names) == 0 || slices.Contains(names, c.name) || (!c.byName && slices.Contains(names, "default"))
}

func findClient(name string) (client, error) {
	i := slices.IndexFunc(clients, func(c client) bool { return c.name == name })
	if i < 0 {
		return client{}, fmt.Errorf("servers: unknown client %q; choose from %s", name, strings.Join(ClientNames(), ", "))
	}
	return clients[i], nil
}

// installClient installs a client with the first method that works.
func installClient(ctx context.Context, progress io.Writer, name string) (string, error) {
	c, err := findClient(name)
	if err != nil {
		return "", err
	}
	cache, err := daemon.CacheDir()
	if err != nil {
		return "", err
	}
	var errs []error
	for _, w := range c.ways {
		dir, err := cached(ctx, w.folder, func(tmp string) error {
			return w.install(ctx, progress, tmp, filepath.Join(cache, w.folder))
		})
		if err == nil {
			return filepath.Join(dir, w.path), nil
		}
		errs = append(errs, fmt.Errorf("servers: %s: %w", name, err))
	}
	return "", errors.Join(errs...)
}

// built compiles a Go program, which takes minutes.
func built(name, module, version string) way {
	return way{
		folder: name + "-" + version, path: executable(name),
		install: func(ctx context.Context, progress io.Writer, tmp, _ string) error {
			return goInstall(ctx, progress, tmp, name, module+"@"+version)
		},
	}
}

// fromCondaForge installs a prebuilt program and its dependencies from conda-forge.
func fromCondaForge(name string, packages ...string) way {
	pinned := sha256.Sum256([]byte(strings.Join(packages, " ")))
	return way{
		folder: fmt.Sprintf("%s-conda-%x", name, pinned[:4]), path: filepath.Join("bin", name),
		install: func(ctx context.Context, progress io.Writer, tmp, dir string) error {
			micromamba, err := exec.LookPath("micromamba")
			if err != nil || runtime.GOOS == "windows" { // Windows keeps programs in other folders
				return errors.New("installing it requires micromamba on PATH; see https://mamba.readthedocs.io")
			}
			fmt.Fprintf(progress, "%s: installing %s\n", name, strings.Join(packages, ", "))
			// Scripts embed their folder's path, so use the path that tmp will be renamed to.
			args := []string{"create", "--yes", "--quiet", "--no-pyc", "--prefix", tmp, "--relocate-prefix", dir, "--override-channels", "--channel", "conda-forge"}
			return run(exec.CommandContext(ctx, micromamba, append(args, packages...)...), tmp, progress)
		},
	}
}

// terraformProvider installs one of HashiCorp's providers. The client is a folder that -plugin-dir accepts.
func terraformProvider(name, version string) way {
	w := fromCondaForge("terraform-provider-"+name, "terraform-provider-"+name+"="+version)
	w.path = "plugins"
	return w
}

// fromPyPI installs packages into a virtual environment. The client is its interpreter: the
// scripts beside that embed the folder's path from before the rename.
func fromPyPI(name string, packages ...string) way {
	pinned := sha256.Sum256([]byte(strings.Join(packages, " ")))
	return way{
		folder: fmt.Sprintf("%s-pypi-%x", name, pinned[:4]), path: filepath.Join("bin", "python"),
		install: func(ctx context.Context, progress io.Writer, tmp, _ string) error {
			if err := run(exec.CommandContext(ctx, "python3", "-m", "venv", tmp), tmp, progress); err != nil {
				return fmt.Errorf("installing it requires python3 with its venv module: %w", err)
			}
			return pipInstall(ctx, progress, tmp, name, packages)
		},
	}
}

// withPyPI adds packages to the Python that w installs. Run them as modules, for the reason at [fromPyPI].
func withPyPI(w way, packages ...string) way {
	pinned := sha256.Sum256([]byte(strings.Join(packages, " ")))
	return way{
		folder: fmt.Sprintf("%s-pypi-%x", w.folder, pinned[:4]), path: w.path,
		install: func(ctx context.Context, progress io.Writer, tmp, dir string) error {
			if err := w.install(ctx, progress, tmp, dir); err != nil {
				return err
			}
			return pipInstall(ctx, progress, tmp, filepath.Base(w.path), packages)
		},
	}
}

// pipInstall installs packages for the interpreter in dir.
func pipInstall(ctx context.Context, progress io.Writer, dir, name string, packages []string) error {
	fmt.Fprintf(progress, "%s: installing %s\n", name, strings.Join(packages, ", "))
	args := []string{"-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-input", "--only-binary", ":all:"}
	return run(exec.CommandContext(ctx, filepath.Join(dir, "bin", "python"), append(args, packages...)...), dir, progress)
}

// fromMavenCentral copies jars, without their dependencies, into a folder.
func fromMavenCentral(name string, artifacts ...string) way {
	pinned := sha256.Sum256([]byte(strings.Join(artifacts, " ")))
	return way{
		folder: fmt.Sprintf("%s-maven-%x", name, pinned[:4]),
		install: func(ctx context.Context, progress io.Writer, tmp, _ string) error {
			mvn, err := exec.LookPath("mvn")
			if err != nil {
				return errors.New("installing it requires Maven's mvn on PATH")
			}
			fmt.Fprintf(progress, "%s: installing %s\n", name, strings.Join(artifacts, ", "))
			repository := filepath.Join(tmp, "repository") // the user's own would keep a second copy
			for _, artifact := range artifacts {
				if err := run(exec.CommandContext(ctx, mvn, "--batch-mode", "--quiet", "--strict-checksums", "-Dmaven.repo.local="+repository,
					"org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy", "-Dartifact="+artifact, "-DoutputDirectory="+tmp), tmp, progress); err != nil {
					return err
				}
			}
			return os.RemoveAll(repository)
		},
	}
}
