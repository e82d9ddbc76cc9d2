package servers

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// MinIOOptions configure [StartMinIO]; nil means all defaults.
type MinIOOptions struct {
	// Dir holds the data and is created if absent. Its credentials.json, readable only by its owner,
	// holds the root user's keys and the KMS key, so encrypted data stays readable across starts.
	// Default: a temporary directory that Stop removes.
	Dir string
	// NoKMS leaves the key service off: aws:kms is rejected, so every single-part ETag is an MD5.
	// Default: on, with a key named s3fence-key.
	NoKMS bool
	// NoCompat runs it with --no-compat, where every write gets a unique ETag. Default: the
	// same ETags as S3.
	NoCompat bool
	// Compress compresses objects whose keys end in .zeros, so that a test of large ones needs
	// little disk. Default: MinIO compresses nothing.
	Compress bool
	// NoScanner turns off the background scanner, which reads every object each minute.
	// Lifecycle rules then expire nothing. Default: on.
	NoScanner bool
	// TLS makes MinIO serve HTTPS with a newly generated certificate. See [Server.Roots].
	TLS bool
	// Webhook is a URL to which MinIO posts the notifications of the buckets that subscribe [WebhookARN].
	Webhook string
}

// WebhookARN names [MinIOOptions].Webhook in a bucket's notification configuration.
const WebhookARN = "arn:minio:sqs::test:webhook"

// StartMinIO starts MinIO, building it first if it is neither on PATH nor in the cache, which takes
// minutes. ctx bounds the start only: the server runs until Stop. Credentials are random for each new
// data directory.
func StartMinIO(ctx context.Context, opts *MinIOOptions) (*Server, error) {
	if opts == nil {
		opts = &MinIOOptions{}
	}
	path, err := findMinIO(ctx, io.Discard)
	if err != nil {
		return nil, err
	}
	var keys minioKeys
	noKMS := opts.NoKMS
	noCompat := opts.NoCompat
	compress := opts.Compress
	noScanner := opts.NoScanner
	webhook := opts.Webhook
	s, err := newServer(spec{
		name:  "minio",
		ports: 2,
		command: func(s *Server) *exec.Cmd {
			args := []string{"server"}
			if noCompat {
				args = append(args, "--no-compat")
			}
			args = append(args,
				"--address", s.ports[0].Address(), "--console-address", s.ports[1].Address(),
				// The default is in the home directory, and a certificate there turns TLS on.
				"--certs-dir", filepath.Join(s.dir, "certs"),
				filepath.Join(s.dir, "data"))
			cmd := exec.Command(path, args...)
			cmd.Env = []string{
				"MINIO_ROOT_USER=" + keys.AccessKey, "MINIO_ROOT_PASSWORD=" + keys.SecretKey,
				"MINIO_BROWSER=off", "MINIO_UPDATE=off",
			}
			if !noKMS {
				cmd.Env = append(cmd.Env, "MINIO_KMS_SECRET_KEY=s3fence-key:"+keys.KMSKey)
			}
			if compress {
				cmd.Env = append(cmd.Env, "MINIO_COMPRESSION_ENABLE=on", "MINIO_COMPRESSION_EXTENSIONS=.zeros", "MINIO_COMPRESSION_MIME_TYPES=none/none")
			}
			if noScanner {
				cmd.Env = append(cmd.Env, "_MINIO_SCANNER=off")
			}
			if webhook != "" {
				cmd.Env = append(cmd.Env, "MINIO_NOTIFY_WEBHOOK_ENABLE_test=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_test="+webhook)
			}
			return cmd
		},
		ready: minioReady,
	}, opts.Dir)
	if err != nil {
		return nil, err
	}
	if keys, err = loadMinIOKeys(s.dir); err != nil {
		_ = s.removeTemp()
		return nil, fmt.Errorf("servers: minio: %w", err)
	}
	s.AccessKey = keys.AccessKey
	s.SecretKey = keys.SecretKey
	s.Region = "us-east-1"
	s.out.secrets = []string{keys.SecretKey, keys.KMSKey}
	if opts.TLS {
		s.scheme = "https"
		if s.Roots, s.probe, err = certify(filepath.Join(s.dir, "certs")); err != nil {
			_ = s.removeTemp()
			return nil, fmt.Errorf("servers: minio: %w", err)
		}
	}
	return s.start(ctx)
}

// minioReady lists the buckets. Only the process that was given the random root password accepts that
// request, and only once it can serve.
func minioReady(ctx context.Context, s *Server) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+"/", nil)
	if err != nil {
		return err
	}
	const emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	req.Header.Set("X-Amz-Content-Sha256", emptySHA256)
	keys := aws.Credentials{AccessKeyID: s.AccessKey, SecretAccessKey: s.SecretKey}
	if err := v4.NewSigner().SignHTTP(ctx, keys, req, emptySHA256, "s3", s.Region, time.Now()); err != nil {
		return err
	}
	if err := answers200(s.probe, req); err != nil {
		return err
	}
	// MinIO loads the buckets' settings after it has begun to serve, and may then overwrite newer ones in its cache.
	health, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+"/minio/health/cluster", nil)
	if err != nil {
		return err
	}
	if err := answers200(s.probe, health); err != nil {
		return err
	}
	return minioGivesCredentials(ctx, s, keys)
}

// minioGivesCredentials waits until MinIO issues session credentials, which it does only
// some time after it serves objects. If MinIO refuses them for another reason, that is left
// to the caller that requests them.
func minioGivesCredentials(ctx context.Context, s *Server, keys aws.Credentials) error {
	const form = "Action=AssumeRole&Version=2011-06-15&DurationSeconds=3600"
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL+"/", strings.NewReader(form))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	sum := sha256.Sum256([]byte(form))
	if err := v4.NewSigner().SignHTTP(ctx, keys, req, hex.EncodeToString(sum[:]), "sts", s.Region, time.Now()); err != nil {
		return err
	}
	res, err := s.probe.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, 64<<10))
	if err == nil && strings.Contains(string(text), "not initialized") {
		err = errors.New("it does not issue session credentials yet")
	}
	return err
}

type minioKeys struct {
	AccessKey string `json:"access_key"`
	SecretKey string `json:"secret_key"`
	KMSKey    string `json:"kms_key"`
}

// loadMinIOKeys reads the directory's keys, or generates them. MinIO encrypts its own settings with the
// KMS key, so a directory can't be served with another.
func loadMinIOKeys(dir string) (minioKeys, error) {
	path := filepath.Join(dir, "credentials.json")
	var keys minioKeys
	text, err := os.ReadFile(path)
	if err == nil {
		if err := json.Unmarshal(text, &keys); err != nil {
			return keys, fmt.Errorf("%s: %w", path, err)
		}
		if keys.AccessKey == "" || keys.SecretKey == "" || keys.KMSKey == "" {
			return keys, fmt.Errorf("%s: a key is missing", path)
		}
		return keys, nil
	}
	if !errors.Is(err, os.ErrNotExist) {
		return keys, err
	}
	kms := make([]byte, 32)
	rand.Read(kms)
	keys = minioKeys{
		AccessKey: "s3fence-" + rand.Text()[:12],
		SecretKey: rand.Text(),
		KMSKey:    base64.StdEncoding.EncodeToString(kms),
	}
	if text, err = json.MarshalIndent(keys, "", "  "); err != nil {
		return keys, err
	}
	// Link the file into place instead of renaming it. If two servers start concurrently on a new
	// directory, both use the first one's keys, and one fails because the directory is in use.
	f, err := os.CreateTemp(dir, "credentials-*")
	if err != nil {
		return keys, err
	}
	defer func() { _ = os.Remove(f.Name()) }()
	_, err = f.Write(append(text, '\n'))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return keys, err
	}
	if err := os.Link(f.Name(), path); errors.Is(err, os.ErrExist) {
		return loadMinIOKeys(dir)
	} else if err != nil {
		return keys, err
	}
	return keys, nil
}
