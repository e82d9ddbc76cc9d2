package awsenv

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// hideProfileCredentials gives the command copies of the AWS configuration files, in dir, in
// which its profile names no source of credentials. SDKs would prefer that to a container's.
func hideProfileCredentials(env *Env, dir string) error {
	p := readProfiles(*env)
	profile := env.profile()
	if !p.namesCredentials(profile) {
		return nil
	}
	alias := p.unusedName(profile)
	for _, f := range []configFile{p.config, p.credentials} {
		edited := f.withoutCredentials(profile, alias)
		if edited == f.text {
			continue
		}
		if err := env.substitute(f.variable, dir, edited); err != nil {
			return err
		}
	}
	return nil
}

// namesCredentials reports whether a profile says where its credentials come from.
func (p profiles) namesCredentials(profile string) bool {
	// boto3 may read a [default] that [profile default] replaces for us.
	return slices.ContainsFunc(slices.Concat(p.config.sections, p.credentials.sections), func(s section) bool {
		return (s.is("profile", profile) || s.is("profile", inherited)) &&
			slices.ContainsFunc(s.lines, func(line configLine) bool { return credentialKey.MatchString(line.key) })
	})
}

// credentialKey matches the keys of a profile that say where its credentials come from.
var credentialKey = regexp.MustCompile(`^(aws_access_key_id|aws_secret_access_key|aws_session_token|aws_security_token|` +
	`role_arn|source_profile|credential_source|credential_process|web_identity_token_file|sso_\w+|login_session)$`)

// disinherit keeps a profile from inheriting credentials. It moves those of the section [inherited] into
// each profile and SSO session that gets them from there.
func (f configFile) disinherit(profile string) configFile {
	if profile == inherited || !f.has(profile) {
		return f
	}
	for key, value := range f.own("profile", inherited) {
		if !credentialKey.MatchString(key) {
			continue
		}
		f = parseConfigFile(f.variable, f.with(key, func(s section) (string, bool) {
			if s.is("profile", inherited) {
				return "", true
			}
			_, overrides := f.own(s.kind, s.name)[key]
			return value, !overrides && (s.kind == "profile" || s.kind == "sso-session")
		}))
	}
	return f
}

// needsQuotes matches what SDKs read differently in the name of a profile.
var needsQuotes = regexp.MustCompile(`[\s'"\\#;]`)

// unusedName returns a second name for a profile, which neither file has.
func (p profiles) unusedName(profile string) string {
	name := needsQuotes.ReplaceAllString(profile, "-") + "-s3fence"
	if p.config.has(name) || p.credentials.has(name) {
		return p.unusedName(name)
	}
	return name
}

// withoutCredentials edits a configuration file by lines, so that all else stays as SDKs read it.
// The profile is kept whole under the name alias, for the profiles that assume a role from it.
func (f configFile) withoutCredentials(profile, alias string) string {
	var rest strings.Builder
	var whole []configLine
	for _, s := range f.disinherit(profile).sections {
		inside := s.is("profile", profile)
		if inside { // a file may have both [default] and [profile default], and boto3 rejects a repeated key
			whole = slices.DeleteFunc(whole, s.overrides)
		}
		for i, line := range s.lines {
			if line.key == sourceKey && line.value == profile {
				line.text = line.indent() + sourceKey + " = " + alias + "\n"
			}
			if inside && i > 0 {
				whole = append(whole, line)
			}
			if !inside || !credentialKey.MatchString(line.key) {
				rest.WriteString(line.text)
			}
		}
	}
	if len(whole) == 0 {
		return rest.String()
	}
	header := alias
	if f.variable == configVariable {
		header = "profile " + alias
	}
	fmt.Fprintf(&rest, "\n[%s]\n", header)
	for _, line := range whole {
		rest.WriteString(line.text)
	}
	return rest.String()
}

// overrides reports whether the section sets the key of a line, or the key that the line is indented below.
func (s section) overrides(line configLine) bool {
	key, _, _ := strings.Cut(line.key, ".")
	return key != "" && slices.ContainsFunc(s.lines, func(own configLine) bool { return own.key == key })
}
