package awsenv

// A job uses our credentials. If the settings name two sources, Go's SDK and boto3 may prefer different
// ones, so the job would change its identity under run. Working jobs depend on either choice.

import (
	"cmp"
	"slices"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A Job describes what a run does with the settings of its command.
type Job struct {
	// Profile is the profile that a flag has chosen, or "".
	Profile string
	// Gateway is set if [Point] will edit the settings, and Lends if it will pass on our credentials.
	Gateway, Lends bool
}

// Check returns an error if a command with the user's environment would get another identity, or another
// endpoint for a service other than S3, than it has without a run. It sends no request.
func (j Job) Check(env Env) error {
	env = slices.Clone(env)
	p := readProfiles(env)
	if j.Profile != "" {
		if !j.Gateway && p.takesKeysFromVariables(j.Profile) {
			return usage.Errorf("the AWS profile %q assumes its role with the keys in AWS_ACCESS_KEY_ID, which the job would use instead of the role: "+
				"leave out --guard-s3=false, or export the keys of the role instead of passing --profile", j.Profile)
		}
		env.ChooseProfile(j.Profile)
	}
	if !j.Gateway {
		return nil
	}
	lends := j.Lends && !env.hasKeys() // the job reads those itself
	if lends {
		if err := p.checkSources(env); err != nil {
			return err
		}
	}
	return p.checkIgnored(env, lends && p.getsCopy(env))
}

// ChooseProfile makes a command use a profile, by removing the variables that would override it.
func (e *Env) ChooseProfile(profile string) {
	e.Set(profile, "AWS_PROFILE")
	e.Unset("AWS_DEFAULT_PROFILE", "AWS_ROLE_SESSION_NAME")
	e.Unset(identityVariables...)
}

func (p profiles) takesKeysFromVariables(profile string) bool {
	return slices.ContainsFunc(p.chain(profile), func(l link) bool { return l.settings["credential_source"] == "Environment" })
}

// checkSources returns an error if boto3 would not choose our credentials, which are not keys in the environment.
func (p profiles) checkSources(env Env) error {
	profile := env.profile()
	if other := env.Get("AWS_DEFAULT_PROFILE"); other != "" && other != profile {
		return usage.Errorf("AWS_PROFILE and AWS_DEFAULT_PROFILE name different AWS profiles, and SDKs disagree on which counts: "+
			"pass --profile %s to use that of boto3 and the AWS CLI, or --profile %s", s3text.ShellWord(other), s3text.ShellWord(profile))
	}
	set, keys := p.section("profile", profile)
	ofVariables := env.webIdentity()
	ofProfile := webIdentity{set[tokenFileKey], set["role_arn"], set["role_session_name"]}
	ours := ofProfile
	if ofVariables.tokenFile != "" {
		ours = ofVariables
	}
	switch theirs := ofVariables.or(ofProfile); {
	case set.assumesRoleFromSource() && ofVariables.tokenFile != "":
		return usage.Errorf("both AWS_ROLE_ARN and the AWS profile %q name a role, and SDKs disagree on which counts: "+
			"pass --profile %s to use that of boto3 and the AWS CLI, or select a profile without a role", profile, s3text.ShellWord(profile))
	case theirs.tokenFile != "" && theirs != ours:
		return usage.Errorf("the settings of a web identity are partly in variables and partly in the AWS profile %q, and SDKs merge them differently: "+
			"pass --profile %s to use only the profile, or set all of AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN and AWS_ROLE_SESSION_NAME",
			profile, s3text.ShellWord(profile))
	case set.assumesRoleFromSource() || ofVariables.tokenFile != "" || !keys.HasKeys():
		return nil
	}
	if other := set.sourceAbove(keys.Source); other != "" {
		return usage.Errorf("the AWS profile %q has both keys and %s, and SDKs disagree on which counts: "+
			"remove either the keys or %[2]s from the profile", profile, other)
	}
	return nil
}

// A webIdentity is how a role is assumed with a token.
type webIdentity struct{ tokenFile, role, session string }

func (e Env) webIdentity() webIdentity {
	return webIdentity{e.Get("AWS_WEB_IDENTITY_TOKEN_FILE"), e.Get("AWS_ROLE_ARN"), e.Get("AWS_ROLE_SESSION_NAME")}
}

// or fills in each missing setting, as boto3 does. Go's SDK takes all of them from one place.
func (w webIdentity) or(other webIdentity) webIdentity {
	return webIdentity{cmp.Or(w.tokenFile, other.tokenFile), cmp.Or(w.role, other.role), cmp.Or(w.session, other.session)}
}

// assumesRoleFromSource reports whether a profile assumes a role with other credentials than a web identity.
func (set settings) assumesRoleFromSource() bool {
	return set["role_arn"] != "" && set[tokenFileKey] == "" && cmp.Or(set[sourceKey], set["credential_source"]) != ""
}

// sourceAbove names a source of credentials that boto3 prefers to the profile's keys, or returns "". file is the
// variable of the file that has the keys.
func (set settings) sourceAbove(file string) string {
	switch {
	case set[tokenFileKey] != "":
		return tokenFileKey
	case cmp.Or(set["sso_account_id"], set["sso_role_name"]) != "":
		return "the SSO settings"
	case file == credentialsVariable:
		return ""
	case set[processKey] != "":
		return processKey
	case set["login_session"] != "":
		return "login_session"
	}
	return ""
}

// getsCopy reports whether [giveCredentials] replaces the configuration with a copy, if it finds no keys in env.
func (p profiles) getsCopy(env Env) bool {
	set, keys := p.section("profile", env.profile())
	signsWithKeys := keys.HasKeys() && set["role_arn"] == "" && env.webIdentity().tokenFile == ""
	return !signsWithKeys && p.namesCredentials(env.profile())
}
