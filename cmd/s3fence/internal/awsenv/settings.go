package awsenv

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// settings are the values of a section by key.
type settings map[string]string

// own returns what the file's sections of this kind and name set themselves, or nil if there is none.
func (f configFile) own(kind, name string) (set settings) {
	prefixed := slices.ContainsFunc(f.sections, func(s section) bool { return s.header == "profile default" && s.name == "default" })
	for _, s := range f.sections {
		if !s.is(kind, name) || (prefixed && s.header == "default") {
			continue
		}
		if set == nil {
			set = make(settings)
		}
		for _, line := range s.lines {
			switch {
			case line.more:
				set[processKey] += "\n" + line.raw
			case line.key == processKey:
				set[processKey] = line.raw
			case line.key != "":
				set[line.key] = line.value
			}
		}
	}
	if text, ok := set[processKey]; ok {
		set[processKey] = commandOf(text)
	}
	return set
}

// fileSource begins the Source of the keys in a file.
const fileSource = "SharedConfigCredentials: "

// section merges a section of both files, and returns nil if neither has it. Its keys come from one file,
// and their Source is that file's variable.
func (p profiles) section(kind, name string) (all settings, keys aws.Credentials) {
	for _, f := range []configFile{p.config, p.credentials} {
		own := f.own(kind, name)
		if own == nil {
			continue
		}
		set := make(settings)
		maps.Copy(set, f.own("profile", inherited))
		maps.Copy(set, own)
		if set[accessKey] != "" || set[secretKey] != "" {
			keys = aws.Credentials{
				AccessKeyID: set[accessKey], SecretAccessKey: set[secretKey], SessionToken: cmp.Or(set[tokenKey], set["aws_security_token"]),
				AccountID: set["aws_account_id"], Source: f.variable,
			}
		}
		if all == nil {
			all = make(settings)
		}
		maps.Copy(all, set)
	}
	return all, keys
}

// A link is a profile that is in use: the user's, or the source of a role.
type link struct {
	name string
	settings
	keys aws.Credentials
}

// chain returns a profile and its sources, as far as they exist.
func (p profiles) chain(name string) (chain []link) {
	for name != "" && !slices.ContainsFunc(chain, func(l link) bool { return l.name == name }) {
		set, keys := p.section("profile", name)
		if set == nil {
			break
		}
		set.dropUnused()
		chain = append(chain, link{name, set, keys})
		if len(chain) > 1 && keys.HasKeys() {
			break
		}
		name = set[sourceKey]
	}
	return chain
}

// dropUnused removes the sources of credentials that boto3 ignores, and for which the SDK would reject the profile.
func (set settings) dropUnused() {
	if set["role_arn"] == "" || set[tokenFileKey] != "" {
		delete(set, sourceKey)
		delete(set, "credential_source")
	}
	if cmp.Or(set[sourceKey], set["credential_source"], set[tokenFileKey]) != "" {
		delete(set, processKey)
	}
	if set["sso_account_id"] == "" && set["sso_role_name"] == "" {
		maps.DeleteFunc(set, func(key, _ string) bool { return strings.HasPrefix(key, "sso_") })
	}
}

// defaultDuration is how many seconds a role's session lasts with boto3. The SDK would ask for 15 minutes, and boto3
// renews credentials before every request once they have so little time left.
const defaultDuration = "3600"

// forSDK returns a configuration file in which the SDK finds the chain. The file may be on a disk, so it
// lacks the secrets of the keys at the chain's end.
func (p profiles) forSDK(env Env, chain []link) string {
	var out strings.Builder
	for i, l := range chain {
		if i == len(chain)-1 && l.keys.HasKeys() {
			l.keys.SecretAccessKey = "withheld"
			l.keys.SessionToken = ""
		}
		set := maps.Clone(l.settings)
		delete(set, "aws_security_token")
		set[durationKey] = cmp.Or(set[durationKey], defaultDuration)
		set[accessKey] = l.keys.AccessKeyID
		set[secretKey] = l.keys.SecretAccessKey
		set[tokenKey] = l.keys.SessionToken
		set.write(&out, env, "profile", l.name)
		for kind, key := range map[string]string{"services": "services", "sso-session": "sso_session"} {
			if named, _ := p.section(kind, set[key]); named != nil {
				named.write(&out, env, kind, set[key])
			}
		}
	}
	return out.String()
}

// write writes a section. The SDK removes one pair of quotes from each value.
func (set settings) write(out *strings.Builder, env Env, kind, name string) {
	fmt.Fprintf(out, "[%s %s]\n", kind, sdkName(name))
	for _, key := range slices.Sorted(maps.Keys(set)) {
		service, isEndpoint := strings.CutSuffix(key, ".endpoint_url")
		switch value := sdkValue(env, key, set[key]); {
		case value == "":
		case isEndpoint && kind == "services":
			fmt.Fprintf(out, "%s =\n  endpoint_url = '%s'\n", service, value)
		default:
			fmt.Fprintf(out, "%s = '%s'\n", key, value)
		}
	}
}

// sdkName escapes what the SDK would read as a comment in the name of a section.
var sdkName = strings.NewReplacer("#", "%23", ";", "%3B").Replace

// sdkValue returns the SDK's spelling of a value that boto3 accepts. key is that of a profile, or the
// name of a variable in lower case and without AWS_.
func sdkValue(env Env, key, value string) string {
	if value == "" {
		return ""
	}
	switch key {
	case "profile", "default_profile", sourceKey, "services", "sso_session":
		return sdkName(value)
	case "ca_bundle", "login_cache_directory":
		return env.Expand(value)
	case processKey:
		return "withheld" // the SDK never runs it
	case "account_id_endpoint_mode":
		return strings.ToLower(value)
	case "retry_mode":
		if value == "legacy" {
			return string(aws.RetryModeStandard)
		}
	case "max_attempts", durationKey, "request_min_compression_size_bytes":
		if n, err := strconv.Atoi(strings.ReplaceAll(value, "_", "")); err == nil {
			return strconv.Itoa(n)
		}
	case "use_fips_endpoint", "use_dualstack_endpoint", "ignore_configured_endpoint_urls", "ec2_metadata_v1_disabled",
		"disable_request_compression", "disable_clock_skew_correction",
		"s3_use_arn_region", "s3_disable_multiregion_access_points", "s3_disable_express_session_auth":
		return strconv.FormatBool(strings.EqualFold(value, "true"))
	}
	return value
}
