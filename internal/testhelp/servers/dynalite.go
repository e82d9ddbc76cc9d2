package servers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// DynaliteOptions configure [StartDynalite]; nil means all defaults.
type DynaliteOptions struct {
	// Dir is created if absent and holds the tables. Default: a temporary directory that Stop removes.
	Dir string
}

// ignoreHangUps runs before dynalite, which would exit when a client hangs up in the middle of a request.
const ignoreHangUps = `process.on("uncaughtException", err => { if (err.code !== "ECONNRESET") throw err })`

// StartDynalite starts dynalite, installing it first if it is neither on PATH nor in the cache.
// Tables are ready as soon as they are created. It accepts any credentials. ctx bounds the
// start only: the server runs until Stop.
func StartDynalite(ctx context.Context, opts *DynaliteOptions) (*Server, error) {
	if opts == nil {
		opts = &DynaliteOptions{}
	}
	argv, err := findDynalite(ctx, io.Discard)
	if err != nil {
		return nil, err
	}
	s, err := newServer(spec{
		name:  "dynalite",
		ports: 1,
		command: func(s *Server) *exec.Cmd {
			cmd := exec.Command(argv[0], append(argv[1:len(argv):len(argv)],
				"--host", "127.0.0.1", "--port", strconv.Itoa(s.ports[0].Number),
				"--path", filepath.Join(s.dir, "data"),
				"--createTableMs", "0", "--updateTableMs", "0", "--deleteTableMs", "0")...)
			cmd.Env = []string{"NODE_OPTIONS=--import=data:text/javascript," + url.PathEscape(ignoreHangUps)}
			return cmd
		},
		ready: func(ctx context.Context, s *Server) error {
			return listsTables(ctx, s, "Dynalite listening at")
		},
	}, opts.Dir)
	if err != nil {
		return nil, err
	}
	// Dynalite creates its own directory, but not the parent directories.
	if err := os.MkdirAll(filepath.Join(s.dir, "data"), 0o700); err != nil {
		_ = s.removeTemp()
		return nil, fmt.Errorf("servers: dynalite: %w", err)
	}
	s.AccessKey = "test"
	s.SecretKey = "test"
	s.Region = "us-east-1"
	return s.start(ctx)
}

// listsTables waits for printed, which the server prints once it has bound the port. A response
// alone could come from another process. It then calls ListTables.
func listsTables(ctx context.Context, s *Server, printed string) error {
	if !strings.Contains(s.out.String(), printed) {
		return errors.New("not listening yet")
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL+"/", strings.NewReader("{}"))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-amz-json-1.0")
	req.Header.Set("X-Amz-Target", "DynamoDB_20120810.ListTables")
	req.Header.Set("X-Amz-Date", "20260101T000000Z")
	req.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+s.AccessKey+"/20260101/"+s.Region+
		"/dynamodb/aws4_request, SignedHeaders=host;x-amz-date, Signature=0")
	return answers200(s.probe, req)
}

// probe keeps no connection: a server that handles one request at a time would wait for the next one on
// it.
var probe = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

func answers200(probe *http.Client, req *http.Request) error {
	resp, err := probe.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("it answers %s", resp.Status)
	}
	return nil
}
