package awsenv

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/usage"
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
	header     string // between the brackets
	lines      []configLine
}

type configLine struct {
	text string
	// key is in lower case, and "" if the line sets nothing. A key that is indented below another
	// is named like "s3.endpoint_url".
	key, value string
	// raw is the value as it is written, with its quotes and its comment.
	raw string
	// more is set if the line continues the value of key.
	more bool
}

const (
	configVariable      = "AWS_CONFIG_FILE"
	credentialsVariable = "AWS_SHARED_CREDENTIALS_FILE"

	accessKey    = "aws_access_key_id"
	secretKey    = "aws_secret_access_key"
	tokenKey     = "aws_session_token"
	processKey   = "credential_process"
	sourceKey    = "source_profile"
	durationKey  = "duration_seconds"
	tokenFileKey = "web_identity_token_file"

	// inherited is the section whose settings boto3 gives to all others of its file.
	inherited = "DEFAULT"
)

var (
	headerLine  = regexp.MustCompile(`^\x{feff}?\s*\[([^#;]*|[^\]]*)\]`)
	settingLine = regexp.MustCompile(`^[\s\pZ]*(\w[\w.-]*)[\s\pZ]*[=:](.*)`)
	comment     = regexp.MustCompile(`\s[#;].*`)
)

func parseConfigFile(variable, text string) configFile {
	f := configFile{variable: variable, text: text, sections: []section{{}}}
	var above configLine // the last setting that is not part of another
	for text := range strings.Lines(text) {
		line := configLine{text: text}
		header := headerLine.FindStringSubmatch(text)
		setting := settingLine.FindStringSubmatch(text)
		below := above.key != "" && len(line.indent()) > len(above.indent())
		switch {
		case header != nil:
			f.sections = append(f.sections, f.sectionOf(header[1]))
			above = configLine{}
		case setting != nil:
			line.key = strings.ToLower(setting[1])
			line.raw = setting[2]
			line.value = valueOf(line.key, line.raw)
			ofService := f.sections[len(f.sections)-1].kind == "services" && line.value != "" && line.indent() != "" // Go's SDK accepts any indentation here
			if (below || ofService) && above.value == "" {
				line.key = above.key + "." + line.key
			} else {
				above = line
			}
		case below && above.key == processKey:
			line.key = processKey
			line.raw = strings.TrimSpace(text)
			line.more = true
		}
		last := &f.sections[len(f.sections)-1]
		last.lines = append(last.lines, line)
	}
	return f
}

func (l configLine) indent() string {
	return strings.TrimSuffix(l.text, strings.TrimLeft(l.text, " \t"))
}

// valueOf returns the value in the text after a key's equals sign. Go's SDK removes a comment and quotes,
// and boto3 does not. They are removed here unless only boto3's interpretation can work.
func valueOf(key, text string) string {
	value := usage.Trim(comment.ReplaceAllString(text, ""))
	if key == secretKey && value == "" {
		return usage.Trim(text)
	}
	return unquote(value)
}

func unquote(s string) string {
	if n := len(s); n >= 2 && s[0] == s[n-1] && (s[0] == '"' || s[0] == '\'') {
		return s[1 : n-1]
	}
	return s
}

const quoted = `'[^']*'|"(?:[^"\\]|\\(?s:.))*"|\\.`

var (
	word       = regexp.MustCompile(`(?:` + quoted + `|\S)+`)
	quotedPart = regexp.MustCompile(quoted)
)

// words splits and unquotes text as Python's shlex does, which expands nothing.
func words(text string) []string {
	all := word.FindAllString(text, -1)
	for i, w := range all {
		all[i] = quotedPart.ReplaceAllStringFunc(w, func(part string) string {
			switch part[0] {
			case '\\':
				return part[1:]
			case '"':
				return strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(unquote(part))
			}
			return unquote(part)
		})
	}
	return all
}

// sectionOf returns the empty section whose header has this text between its brackets.
func (f configFile) sectionOf(header string) section {
	s := section{header: strings.Join(strings.Fields(header), " ")}
	parts := words(header)
	shared := len(parts) > 1 && (parts[0] == "services" || parts[0] == "sso-session")
	switch {
	case strings.EqualFold(s.header, "default"), f.variable == credentialsVariable && !shared:
		s.kind = "profile"
		s.name = strings.TrimSpace(header)
	case len(parts) > 1:
		s.kind = parts[0]
		s.name = strings.Join(parts[1:], " ")
	}
	return s
}

// is reports whether the section has this kind and name. For Go's SDK, quotes are part of the name.
func (s section) is(kind, name string) bool {
	return s.kind == kind && (s.name == name || s.header == kind+" "+name)
}

// has reports whether the file has a section for the profile.
func (f configFile) has(profile string) bool {
	return slices.ContainsFunc(f.sections, func(s section) bool { return s.is("profile", profile) })
}

// values returns all values of a key in the sections of this kind and name.
func (f configFile) values(kind, name, key string) (values []string) {
	for _, s := range f.sections {
		if !s.is(kind, name) {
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

// with returns the file's text with a key changed in some sections. If value returns ok, the key is
// set to v, or removed if v is "".
func (f configFile) with(key string, value func(section) (v string, ok bool)) string {
	var out strings.Builder
	pending := "" // the setting that is still to be written
	for _, s := range f.sections {
		v, change := value(s)
		for i, line := range s.lines {
			// The setting is indented like the next setting or header. If that one were indented further, Python
			// would treat it as part of the value.
			if pending != "" && (line.key != "" || i == 0) {
				for text := range strings.Lines(pending) {
					out.WriteString(line.indent() + text)
				}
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

// profile returns the name of the profile that a command uses unless it names one.
func (e Env) profile() string {
	return cmp.Or(e.Get("AWS_PROFILE"), e.Get("AWS_DEFAULT_PROFILE"), "default")
}
