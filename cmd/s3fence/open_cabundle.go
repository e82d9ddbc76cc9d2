package main

import (
	"bytes"
	"fmt"
	"io"

	"github.com/s3fence/s3fence/internal/typed"
)

// maxBundle limits the bytes of a file of certificates. A system's takes about 200 KiB.
const maxBundle = 16 << 20

// readBundle reads a file of certificates, which the SDK would read to any length, and only
// without a byte order mark.
func readBundle(name string) (io.Reader, error) {
	f, err := openFile(name, "read --ca-bundle")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(typed.Text(f), maxBundle+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read --ca-bundle: %w", err)
	case len(b) > maxBundle:
		return nil, usagef("%s is larger than 16 MiB: --ca-bundle and AWS_CA_BUNDLE name a file of PEM certificates", name)
	}
	return bytes.NewReader(b), nil
}
