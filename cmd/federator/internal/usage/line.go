package usage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func mayBeEmpty(flag string) bool { return flag == "reason" || flag == "description" }

// emptyMeansNone reports whether an empty value turns an optional setting of a replica off. Service
// units and provisioning scripts pass these flags from variables that may be unset on purpose.
func emptyMeansNone(cmd *cobra.Command, flag string) bool {
	switch strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ") {
	case "agent", "pod":
		return flag == "services" || flag == "dns-address" || flag == "siblings"
	case "init", "join", "restore":
		return flag == "zone" || flag == "dns-address"
	}
	return false
}

// isKeyed reports whether a repeatable flag sets KEY=VALUE pairs, with one value for each key.
func isKeyed(f *pflag.Flag) bool {
	return f.Value.Type() == "stringToString" || f.Name == "alarm-min" || f.Name == "alarm-max"
}

func isRepeatable(f *pflag.Flag) bool {
	_, isList := f.Value.(pflag.SliceValue)
	return isList || isKeyed(f)
}

// CheckLine refuses a command line that parses, but probably contains an accident. A repeated flag would lose its first value.
// With an unset shell variable, --region "$R" would select the default, and --region $R would consume the next flag. args is the
// whole command line, which cmd has already parsed.
func CheckLine(cmd *cobra.Command, args []string) (warnings []string, err error) {
	if cmd.DisableFlagParsing { // shell completion passes the empty word at the cursor
		return nil, nil
	}
	l := line{cmd: cmd, args: args, values: map[string]string{}}
	reparser := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	reparser.AddFlagSet(cmd.Flags())
	if err := reparser.ParseAll(args, l.check); err != nil {
		return nil, Errorf("%w; see %s --help", err, cmd.CommandPath())
	}
	if i := slices.IndexFunc(cmd.Flags().Args(), isBlank); i >= 0 && cmd.Annotations[StartsProgram] == "" {
		return nil, Errorf("argument %d is empty, perhaps because a shell variable is not set; see %s --help", i+1, cmd.CommandPath())
	}
	return l.warnings, nil
}

type line struct {
	cmd      *cobra.Command
	args     []string
	values   map[string]string // by flag, or by flag and key
	warnings []string
}

func isBlank(s string) bool { return strings.TrimSpace(s) == "" }

// check is called for each flag on the command line.
func (l *line) check(f *pflag.Flag, value string) error {
	items := []string{value}
	commaSeparated := f.Value.Type() == "stringSlice" || f.Value.Type() == "stringToString"
	if commaSeparated {
		items = strings.Split(value, ",")
	}
	switch {
	case value == "" && emptyMeansNone(l.cmd, f.Name):
		l.warnings = append(l.warnings, fmt.Sprintf("--%s is empty, which means none", f.Name))
	case isBlank(value) && !mayBeEmpty(f.Name):
		return fmt.Errorf("--%s is empty, perhaps because a shell variable is not set; pass a value, or remove the flag", f.Name)
	case len(items) > 1 && slices.ContainsFunc(items, isBlank):
		return fmt.Errorf("--%s %q has an empty entry, perhaps because a shell variable is not set", f.Name, value)
	case commaSeparated && strings.Contains(strings.TrimSpace(value), "\n"): // the parser reads only the first line
		return fmt.Errorf("--%s has several lines; separate its entries with commas, or repeat the flag", f.Name)
	case l.isFlag(value) && slices.Contains(l.args, value): // a word of its own, unlike in --reason=--stop
		return fmt.Errorf("--%s is followed by the flag %s and has no value, perhaps because a shell variable is not set", f.Name, value)
	}
	switch {
	case isKeyed(f):
		for _, item := range items {
			key, setting, _ := strings.Cut(item, "=")
			if err := l.once("--"+f.Name+" "+key, setting); err != nil {
				return err
			}
		}
	case !isRepeatable(f):
		return l.once("--"+f.Name, value)
	}
	return nil
}

// once refuses a second, different value of a setting.
func (l *line) once(setting, value string) error {
	first, repeated := l.values[setting]
	if repeated && first != value {
		return fmt.Errorf("%s can be given only once, found %q and %q", setting, first, value)
	}
	l.values[setting] = value
	return nil
}

// isFlag reports whether a word is one of the command's flags.
func (l *line) isFlag(word string) bool {
	word, _, _ = strings.Cut(word, "=")
	if name, long := strings.CutPrefix(word, "--"); long {
		return l.cmd.Flags().Lookup(name) != nil
	}
	return len(word) == 2 && word[0] == '-' && l.cmd.Flags().ShorthandLookup(word[1:]) != nil
}
