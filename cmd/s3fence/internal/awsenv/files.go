package awsenv

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/rundir"
	"github.com/s3fence/s3fence/internal/base/usage"
)

var variableUse = regexp.MustCompile(`\$\w+|\$\{\w+\}`)

// configFileName returns the name of the file that a variable stands for.
func configFileName(env Env, variable string) string {
	usual := config.DefaultSharedConfigFilename()
	if variable == credentialsVariable {
		usual = config.DefaultSharedCredentialsFilename()
	}
	return env.Expand(cmp.Or(env.Get(variable), usual))
}

// Expand expands the variables and the ~ in a file's name, as boto3 does. A crontab or a systemd unit
// leaves them as they are. A file that exists under the literal name keeps it.
func (e Env) Expand(name string) string {
	if _, err := os.Stat(name); err == nil {
		return name
	}
	name = variableUse.ReplaceAllStringFunc(name, func(use string) string {
		variable := strings.Trim(use, "${}")
		if slices.Contains(e, variable+"=") {
			return ""
		}
		return cmp.Or(e.Get(variable), use)
	})
	first, _, _ := strings.Cut(filepath.ToSlash(name), "/")
	if login, ok := strings.CutPrefix(first, "~"); ok {
		return cmp.Or(homeOf(login), first) + name[len(first):]
	}
	return name
}

// homeOf returns the home directory of a user, or "" if it is unknown. The login "" is ours.
func homeOf(login string) string {
	if login == "" { // as the SDK finds it, also without HOME
		return filepath.Dir(filepath.Dir(config.DefaultSharedConfigFilename()))
	}
	u, err := user.Lookup(login)
	if err != nil {
		return ""
	}
	return u.HomeDir
}

// readConfigFile reads the file that a variable names. As for the SDKs, one that can't be read is empty.
func readConfigFile(env Env, variable string) configFile {
	name := configFileName(env, variable)
	var text string
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() { // a pipe can be read only once
		text, _ = readText(name)
	}
	return parseConfigFile(variable, text)
}

// DefaultKeys returns the keys in the section [default] of a credentials file's text. Of two values, the later counts.
func DefaultKeys(text string) aws.Credentials {
	f := parseConfigFile(credentialsVariable, strings.ReplaceAll(text, "\r", "\n"))
	last := func(key string) string {
		values := f.values("profile", "default", key)
		if len(values) == 0 {
			return ""
		}
		return values[len(values)-1]
	}
	return aws.Credentials{AccessKeyID: last(accessKey), SecretAccessKey: last(secretKey), SessionToken: last(tokenKey)}
}

// maxConfig limits the bytes of a configuration file.
const maxConfig = 16 << 20

// readText returns a file's text in UTF-8, with a line feed in place of each bare carriage return.
// A file that can't be read is empty, and only one that is too large is an error.
func readText(name string) (string, error) {
	var b []byte
	if f, err := os.Open(name); err == nil {
		defer f.Close()
		b, _ = io.ReadAll(io.LimitReader(f, maxConfig+1))
	}
	if len(b) > maxConfig {
		return "", fmt.Errorf("%s is larger than 16 MiB: check %s and %s", name, configVariable, credentialsVariable)
	}
	if !utf8.Valid(b) {
		b, _ = io.ReadAll(usage.Text(bytes.NewReader(b)))
	}
	return strings.NewReplacer("\r\n", "\r\n", "\r", "\n").Replace(string(b)), nil
}

// substitute gives the command a file with this text, in dir, in place of the one that variable names.
// A command that drops root can read it only if everybody can read the original, which may have keys.
func (e *Env) substitute(variable, dir, text string) error {
	public := isPublic(configFileName(*e, variable))
	name := filepath.Join(dir, strings.ToLower(variable))
	e.Set(name, variable)
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil || !public {
		return err
	}
	return rundir.MakeReadable(name)
}

// isPublic reports whether every user can read a file.
func isPublic(name string) bool {
	name, err := filepath.Abs(name)
	if err == nil {
		name, err = filepath.EvalSymlinks(name)
	}
	if err != nil {
		return false
	}
	const othersRead, othersEnter = 0o004, 0o001
	needed := os.FileMode(othersRead)
	for below := ""; name != below; name = filepath.Dir(name) {
		if info, err := os.Stat(name); err != nil || info.Mode()&needed == 0 {
			return false
		}
		needed = othersEnter
		below = name
	}
	return true
}
