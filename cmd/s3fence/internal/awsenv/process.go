package awsenv

// This file reads the command of a credential_process, which unlike other values has quotes and may have several lines.

import (
	"os"
	"regexp"
	"strings"

	"github.com/s3fence/s3fence/internal/base/usage"
)

var (
	commentLine     = regexp.MustCompile(`\n[#;].*`)
	quotedOrComment = regexp.MustCompile(`(` + quoted + `)|` + comment.String())
	shellComment    = regexp.MustCompile(`\s#[^\n'"]*$`)
)

// commandOf returns the command in the lines of a credential_process. As in [valueOf], comments and
// surrounding quotes are removed unless only boto3's interpretation can work.
func commandOf(text string) string {
	text = commentLine.ReplaceAllString(text, "")
	lines := strings.Split(quotedOrComment.ReplaceAllString(text, "$1"), "\n")
	command := usage.Trim(lines[0])
	if _, err := os.Stat(unquote(command)); err != nil && len(words(command)) == 1 {
		command = unquote(command)
	}
	for _, line := range lines[1:] {
		command = continued(command, strings.TrimSpace(line))
	}
	return command
}

// continued adds a line to a command. Only within quotes does the line break mean something, as in a script
// for sh -c.
func continued(command, line string) string {
	command, escaped := strings.CutSuffix(command, `\`)
	inQuotes := strings.ContainsAny(quotedPart.ReplaceAllString(command, ""), `'"`)
	if inQuotes && !escaped {
		return command + "\n " + line
	}
	return shellComment.ReplaceAllString(command, "") + " " + line // the comment would swallow the line
}
