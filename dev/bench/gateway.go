package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// throughGateway runs argv with s3fence serve between it and the endpoint. The wall time is the
// program's. CPU time and peak memory are those of serve.
func (r *runner) throughGateway(ctx context.Context, u upload, argv []string, endpoint string) (*measurement, error) {
	var client *measurement
	m, err := r.serving(ctx, u, "", endpoint, func(gateway string) (err error) {
		client, err = r.process(ctx, argv, gateway, nil)
		return err
	})
	if err == nil {
		m.Wall = client.Wall
	}
	return m, err
}

// serving calls use with the URL of an s3fence serve for prefix in front of the endpoint, and measures serve.
func (r *runner) serving(ctx context.Context, u upload, prefix, endpoint string, use func(gateway string) error) (*measurement, error) {
	serve := []string{u.cli, "serve", "--listen", "127.0.0.1:0", "--token", u.token,
		"--sequence-file", filepath.Join(r.dir, fmt.Sprint("sequence-", r.number))}
	numbers, numbersEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer numbers.Close()
	cmd, stderr := r.measured(ctx, append(serve, "s3://"+u.bucket+"/"+prefix), endpoint, numbersEnd)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err = errors.Join(err, numbersEnd.Close()); err != nil {
		return nil, err
	}
	var gateway string
	if _, err = fmt.Fscanf(out, "serving %s", &gateway); err == nil {
		err = use(gateway)
	}
	var m measurement
	if err = errors.Join(err, cmd.Process.Signal(syscall.SIGTERM), json.NewDecoder(numbers).Decode(&m), cmd.Wait()); err != nil {
		return nil, fmt.Errorf("%w: %s", err, stderr)
	}
	return &m, nil
}
