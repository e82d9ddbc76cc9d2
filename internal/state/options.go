package state

import (
	"encoding/json"
	"maps"
	"strings"
)

// readOptions parses the stored options of a run: [Run.Options] as JSON, or the first format.
func readOptions(text string) (options map[string]string, err error) {
	if json.Unmarshal([]byte(text), &options) == nil {
		return options, nil
	}
	var first firstOptions
	if err := json.Unmarshal([]byte(text), &first); err != nil {
		return nil, err
	}
	return first.named(), nil
}

// firstOptions are the options of put -r as the first release stored them.
type firstOptions struct {
	ContentType, ContentEncoding, ContentDisposition, ContentLanguage string
	CacheControl, Expires, WebsiteRedirect, StorageClass              string
	Metadata, Tags                                                    map[string]string
	Globs                                                             []string // "true PATTERN" includes, "false PATTERN" excludes
	NoFollow                                                          bool
}

// named returns the options as put -r names them.
func (o firstOptions) named() map[string]string {
	var rules []string
	for _, glob := range o.Globs {
		flag := "--exclude "
		include, pattern, _ := strings.Cut(glob, " ")
		if include == "true" {
			flag = "--include "
		}
		if strings.HasSuffix(pattern, "/") {
			pattern += "*"
		}
		rules = append(rules, flag+pattern)
	}
	named := map[string]string{
		"--include and --exclude": strings.Join(rules, " "),
		"--content-type":          o.ContentType,
		"--content-encoding":      o.ContentEncoding,
		"--content-disposition":   o.ContentDisposition,
		"--content-language":      o.ContentLanguage,
		"--cache-control":         o.CacheControl,
		"--expires":               o.Expires,
		"--website-redirect":      o.WebsiteRedirect,
		"--storage-class":         o.StorageClass,
	}
	for name, pairs := range map[string]map[string]string{"--metadata": o.Metadata, "--tags": o.Tags} {
		if len(pairs) > 0 {
			named[name] = Run{Options: pairs}.options()
		}
	}
	if o.NoFollow {
		named["--no-follow-symlinks"] = "true"
	}
	maps.DeleteFunc(named, func(_, value string) bool { return value == "" })
	return named
}
