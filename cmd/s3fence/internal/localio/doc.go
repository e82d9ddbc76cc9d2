// Package localio reads and writes what a user names on the command line: a file, a directory, a
// standard stream or a command's output. It keeps an input that is empty by mistake from replacing an
// object.
package localio
