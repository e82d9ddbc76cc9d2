package servers

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/daemon"
)

//go:embed localstack/serve.py
var localStackLauncher string

// localStackPackages are the last LocalStack under the Apache licence, and the libraries whose
// later versions it does not start with.
var localStackPackages = []string{"localstack-core[base-runtime]==4.14.0", "cbor2==5.8.0", "pyopenssl==25.3.0", "localstack-twisted==25.5.0"}

// StartLocalStack starts LocalStack with S3 alone: its DynamoDB is a download under other terms.
// It checks the signatures of presigned requests, sends no telemetry and downloads nothing. It
// keeps everything in memory, so Restart starts it empty. ctx bounds the start only.
func StartLocalStack(ctx context.Context) (*Server, error) {
	python, err := findLocalStack(ctx, io.Discard)
	if err != nil {
		return nil, err
	}
	s, err := newServer(spec{
		name:   "localstack",
		ports:  1,
		slower: 4 * time.Minute,
		command: func(s *Server) *exec.Cmd {
			return exec.Command(python, "-c", localStackLauncher, strconv.Itoa(s.ports[0].Number))
		},
		ready: func(_ context.Context, s *Server) error {
			if !strings.Contains(s.out.String(), "\nReady.") {
				return errors.New("not listening yet")
			}
			return nil
		},
	}, "")
	if err != nil {
		return nil, err
	}
	s.AccessKey = "test"
	s.SecretKey = "test"
	s.Region = "us-east-1"
	return s.start(ctx)
}

// findLocalStack returns a python that has LocalStack, which needs a later Python version than it
// declares.
func findLocalStack(ctx context.Context, progress io.Writer) (string, error) {
	cache, err := daemon.CacheDir()
	if err != nil {
		return "", err
	}
	python := fromCondaForge("python", "python=3.13", "pip")
	name := fromPyPI("localstack", localStackPackages...).folder
	dir, err := cached(ctx, name, func(tmp string) error {
		if err := python.install(ctx, progress, tmp, filepath.Join(cache, name)); err != nil {
			return err
		}
		return pipInstall(ctx, progress, tmp, "localstack", localStackPackages)
	})
	if err != nil {
		return "", fmt.Errorf("servers: localstack: %w", err)
	}
	return filepath.Join(dir, python.path), nil
}
