package awsenv

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/rundir"
)

// A configFile is one of the two AWS configuration files. It keeps its lines as they are, so that
// the SDKs, which differ in what they accept, read an edited copy as they read the original.
type configFile struct {
	variable string // that names the file
	text     string
	sections []section
}

// A section is a header and the lines up to the next one. The lines before the first header are a
// section without a kind.
type section struct {
	kind, name string // such as "profile" or "services"
	lines      []configLine
}

type configLine struct {
	text string
	// key is in lower case, and "" if the line sets nothing. A key that is indented below another
	// is named like "s3.endpoint_url".
	key, value string
}

const (
	configVariable      = "AWS_CONFIG_FILE"
	credentialsVariable = "AWS_SHARED_CREDENTIALS_FILE"
)

// configFileName returns the name of the file that a variable stands for.
func configFileName(env Env, variable string) string {
	usual := config.DefaultSharedConfigFilename()
	if variable == credentialsVariable {
		usual = config.DefaultSharedCredentialsFilename()
	}
	name := cmp.Or(env.Get(variable), usual)
	// boto3 expands variables and ~, which a crontab or a systemd unit leaves as they are.
	if _, err := os.Stat(name); err != nil {
		name = os.Expand(name, env.Get)
	}
	if rest, ok := strings.CutPrefix(name, "~/"); ok {
		home, _ := os.UserHomeDir()
		name = filepath.Join(home, rest)
	}
	return name
}

// readConfigFile reads the file that a variable names. As for the SDKs, one that can't be read is empty.
func readConfigFile(env Env, variable string) configFile {
	name := configFileName(env, variable)
	var text []byte
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() { // a pipe can be read only once
		text, _ = os.ReadFile(name)
	}
	return parseConfigFile(variable, string(text))
}

var (
	headerLine  = regexp.MustCompile(`^\x{feff}?\s*\[([^\]]*)\]`)
	settingLine = regexp.MustCompile(`^(\s*)([^\s#;=:][^=:]*?)\s*[=:](.*)`)
	comment     = regexp.MustCompile(`\s[#;].*`)
)

func parseConfigFile(variable, text string) configFile {
	f := configFile{variable: variable, text: text, sections: []section{{}}}
	parent := "" // the last key that has no value, while lines are indented below it
	parentIndent := 0
	for text := range strings.Lines(text) {
		line := configLine{text: text}
		if m := headerLine.FindStringSubmatch(text); m != nil {
			f.sections = append(f.sections, f.sectionOf(m[1]))
			parent = ""
		} else if m := settingLine.FindStringSubmatch(text); m != nil {
			line.key = strings.ToLower(m[2])
			line.value = unquote(comment.ReplaceAllString(m[3], ""))
			switch {
			case parent != "" && len(m[1]) > parentIndent:
				line.key = parent + "." + line.key
			case line.value == "":
				parent = line.key
				parentIndent = len(m[1])
			default:
				parent = ""
			}
		}
		last := &f.sections[len(f.sections)-1]
		last.lines = append(last.lines, line)
	}
	return f
}

func unquote(s string) string { return strings.Trim(strings.TrimSpace(s), `"'`) }

// sectionOf returns the empty section whose header has this text between its brackets.
func (f configFile) sectionOf(header string) section {
	header = strings.TrimSpace(header)
	if f.variable == credentialsVariable || header == "default" {
		return section{kind: "profile", name: header}
	}
	kind, name, _ := strings.Cut(strings.ReplaceAll(header, "\t", " "), " ")
	return section{kind: kind, name: unquote(name)}
}

// has reports whether the file has a section for the profile.
func (f configFile) has(profile string) bool {
	return slices.ContainsFunc(f.sections, func(s section) bool { return s.kind == "profile" && s.name == profile })
}

// values returns all values of a key in the sections of this kind and name.
func (f configFile) values(kind, name, key string) (values []string) {
	for _, s := range f.sections {
		if s.kind != kind || s.name != name {
			continue
		}
		for _, line := range s.lines {
			if line.key == key && line.value != "" {
				values = append(values, line.value)
			}
		}
	}
	return values
}

// with returns the file's text with a key changed in some profiles. If value returns ok, the key is
// set to v, or removed if v is "".
func (f configFile) with(key string, value func(profile string) (v string, ok bool)) string {
	var out strings.Builder
	pending := "" // the setting that is still to be written
	for _, s := range f.sections {
		var v string
		var change bool
		if s.kind == "profile" {
			v, change = value(s.name)
		}
		for i, line := range s.lines {
			// The setting is indented like the next setting or header. If that one were indented
			// further, Python would take it for a part of the value.
			if pending != "" && (line.key != "" || i == 0) {
				out.WriteString(strings.TrimSuffix(line.text, strings.TrimLeft(line.text, " \t")) + pending)
				pending = ""
			}
			if !change || line.key != key {
				out.WriteString(line.text)
			}
			if i == 0 && change && v != "" {
				pending = key + " = " + v + "\n"
			}
		}
	}
	if pending != "" {
		out.WriteString("\n" + pending)
	}
	return out.String()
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
	return rundir.Show(name)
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

// profile returns the name of the profile that a command uses unless it names one.
func (e Env) profile() string {
	return cmp.Or(e.Get("AWS_PROFILE"), e.Get("AWS_DEFAULT_PROFILE"), "default")
}
