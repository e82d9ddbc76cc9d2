package awsenv

import (
	"fmt"
	"regexp"
	"strings"
)

// hideProfileCredentials gives the command copies of the AWS configuration files, in dir, in
// which its profile names no source of credentials. SDKs would prefer that to a container's.
func hideProfileCredentials(env *Env, dir string) error {
	for variable, prefix := range map[string]string{configVariable: "profile ", credentialsVariable: ""} {
		text := readConfigFile(*env, variable).text
		edited := withoutCredentials(text, env.profile(), prefix)
		if edited == text {
			continue
		}
		if err := env.substitute(variable, dir, edited); err != nil {
			return err
		}
	}
	return nil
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

// withoutCredentials edits a configuration file by lines, so that all else stays as SDKs read it.
// The profile is kept whole under another name, for the profiles that assume a role from it.
// prefix precedes that name in a header, and is "" in the credentials file.
func withoutCredentials(text, profile, prefix string) string {
	variable := configVariable
	if prefix == "" {
		variable = credentialsVariable
	}
	var rest, whole strings.Builder
	other := needsQuotes.ReplaceAllString(profile, "-") + "-s3fence"
	for _, s := range parseConfigFile(variable, text).disinherit(profile).sections {
		inside := s.is("profile", profile)
		for i, line := range s.lines {
			if line.key == sourceKey && line.value == profile {
				line.text = line.indent() + sourceKey + " = " + other + "\n"
			}
			if inside && i > 0 {
				whole.WriteString(line.text)
			}
			if !inside || !credentialKey.MatchString(line.key) {
				rest.WriteString(line.text)
			}
		}
	}
	if whole.Len() > 0 {
		fmt.Fprintf(&rest, "\n[%s%s]\n%s", prefix, other, whole.String())
	}
	return rest.String()
}
