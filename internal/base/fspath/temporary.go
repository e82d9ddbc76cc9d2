package fspath

import "crypto/rand"

// TempPrefix begins the name of every incomplete file or directory that s3fence creates beside a user's files.
const TempPrefix = ".s3fence-"

// TempName returns a base name for such a file. It is unique, so that two downloads into one directory
// don't collide.
func TempName() string { return TempPrefix + rand.Text() }
