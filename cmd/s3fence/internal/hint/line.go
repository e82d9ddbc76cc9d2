package hint

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A line is a command line, either the user's or a suggested one. It never has the arguments of a job.
type line struct {
	cobra     *cobra.Command
	traits    traits.Command
	arguments []argument
}

// An argument is a flag with its value, or a word.
type argument struct {
	texts []string
	flag  string // its long name; "" for a word
	path  bool   // the word is a part of the command's name
}

// job stands for the program that a command starts and for its arguments, which may be secret.
var job = argument{texts: []string{"--", "CMD"}}

// split splits the arguments of the command c, which has the traits t.
func split(c *cobra.Command, t traits.Command, args []string) line {
	l := line{cobra: c, traits: t}
	path := strings.Count(c.CommandPath(), " ")
	for len(args) > 0 {
		n := 1
		switch arg := args[0]; {
		case arg == "--" && l.hasJob():
			l.arguments = append(l.arguments, job)
			return l
		case arg == "--":
			l.arguments = append(l.arguments, argument{texts: args})
			return l
		case strings.HasPrefix(arg, "--"):
			flag := l.longFlag(args)
			l.arguments = append(l.arguments, flag)
			n = len(flag.texts)
		case len(arg) > 1 && arg[0] == '-':
			l.arguments = append(l.arguments, l.shortFlags(arg)...)
		case path > 0:
			l.arguments = append(l.arguments, argument{texts: args[:1], path: true})
			path--
		case t.Hosts == traits.Child && !s3text.IsURL(arg):
			l.arguments = append(l.arguments, job)
			return l
		default:
			l.arguments = append(l.arguments, argument{texts: args[:1]})
		}
		args = args[n:]
	}
	return l
}

// OwnArguments yields the arguments that are not a part of the command's job, each with the name of the flag that it
// belongs to, if any. The command line need not be parsed.
func (cmd Command) OwnArguments() iter.Seq2[string, string] {
	return func(yield func(flag, text string) bool) {
		for _, arg := range cmd.line().arguments {
			for _, text := range arg.texts {
				if !yield(arg.flag, text) {
					return
				}
			}
		}
	}
}

// longFlag returns the flag with which args begin.
func (l line) longFlag(args []string) argument {
	name, _, hasValue := strings.Cut(args[0][2:], "=")
	switch f := l.cobra.Flags().Lookup(name); {
	case f == nil:
		return argument{texts: args[:1], flag: name}
	case hasValue || f.NoOptDefVal != "":
		return argument{texts: args[:1], flag: f.Name}
	default:
		return argument{texts: args[:min(2, len(args))], flag: f.Name}
	}
}

// shortFlags splits a group such as -qr into its flags. None of them takes the next argument as its value.
func (l line) shortFlags(group string) (flags []argument) {
	for rest := group[1:]; rest != ""; {
		f := l.cobra.Flags().ShorthandLookup(rest[:1])
		if f == nil {
			return []argument{{texts: []string{group}, flag: group}}
		}
		n := 1
		if strings.HasPrefix(rest[1:], "=") {
			n = len(rest)
		}
		flags = append(flags, argument{texts: []string{"-" + rest[:n]}, flag: f.Name})
		rest = rest[n:]
	}
	return flags
}

// hasJob reports whether the command starts the program that follows its --.
func (l line) hasJob() bool { return l.traits.Hosts == traits.Child || l.isOn("from-command") }

// name returns the command's name, without the program's.
func (l line) name() string {
	_, name, _ := strings.Cut(l.cobra.CommandPath(), " ")
	return name
}

func (l line) has(flag string) bool {
	return slices.ContainsFunc(l.arguments, func(arg argument) bool { return arg.flag == flag })
}

// value returns the last value of a flag, or "" if the line lacks the flag.
func (l line) value(flag string) string {
	for _, arg := range slices.Backward(l.arguments) {
		switch _, value, attached := strings.Cut(arg.texts[0], "="); {
		case arg.flag != flag:
		case attached:
			return value
		case len(arg.texts) > 1:
			return arg.texts[1]
		default:
			return "true"
		}
	}
	return ""
}

// isOn reports whether a boolean flag is true.
func (l line) isOn(flag string) bool {
	on, _ := strconv.ParseBool(l.value(flag)) // a missing flag is false
	return on
}

// operands returns the words that follow the command's name.
func (l line) operands() (words []string) {
	for _, arg := range l.arguments {
		if arg.flag == "" && !arg.path {
			words = append(words, arg.texts...)
		}
	}
	return words
}

// edited returns the line's arguments without the flags in drop, and with add after the command's name.
func (l line) edited(drop []string, add ...string) (args []string) {
	name := 0
	for _, arg := range l.arguments {
		if !slices.Contains(drop, arg.flag) {
			args = append(args, arg.texts...)
		}
		if arg.path {
			name = len(args)
		}
	}
	return slices.Insert(args, name, add...)
}
