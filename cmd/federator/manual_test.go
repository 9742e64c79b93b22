package main

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/test/support/manual"
)

const commandsPage = "../../docs/reference/commands.md"

// The generated sections of docs/reference/commands.md must match the help texts. Run the test with -update to rewrite them.
func TestTheReferenceOfCommandsIsCurrent(t *testing.T) {
	root := newApp(emptyEnv, cli.Stdio{}).root()
	index := manual.Header("task", "commands")
	var reference strings.Builder
	firstCommandWith := map[string]string{}
	for _, section := range helpSections {
		fmt.Fprintf(&reference, "## %s\n\n", section.title)
		var links []string
		for name := range strings.FieldsSeq(section.commands) {
			if cmd, _, err := root.Find([]string{name}); err == nil && cmd != root && !cmd.Hidden {
				links = append(links, fmt.Sprintf("[`%s`](#federator-%[1]s)", name))
				describeCommand(&reference, cmd, firstCommandWith)
			}
		}
		index += manual.Row(section.title, strings.Join(links, ", "))
	}
	manual.Generated(t, commandsPage, "index", index, *update)
	globalFlags := manual.Header("flag", "meaning") + strings.Join(flagRows(root.PersistentFlags()), "")
	manual.Generated(t, commandsPage, "global flags", globalFlags, *update)
	manual.Generated(t, commandsPage, "commands", reference.String(), *update)
}

// describeCommand writes the help of a command and of those below it.
// firstCommandWith maps each row of a flag table to the first command that printed it.
func describeCommand(w *strings.Builder, cmd *cobra.Command, firstCommandWith map[string]string) {
	fmt.Fprintf(w, "### `%s`\n\n", cmd.CommandPath())
	if cmd.Use != cmd.Name() {
		fmt.Fprintf(w, "`%s %s`\n\n", cmd.Parent().CommandPath(), cmd.Use)
	}
	long, _, _ := strings.Cut(cmd.Long, "Kinds, and their names on the command line:") // objects.md has them
	if long == "" {
		long = cmd.Short + "."
	}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(long), "\n\n") {
		if strings.HasPrefix(paragraph, "  ") {
			fmt.Fprintf(w, "```text\n%s\n```\n\n", paragraph)
		} else {
			fmt.Fprintf(w, "%s\n\n", asMarkdown(paragraph))
		}
	}
	describeFlags(w, cmd, firstCommandWith)
	for _, below := range cmd.Commands() {
		if !below.Hidden {
			describeCommand(w, below, firstCommandWith)
		}
	}
}

// describeFlags writes the table of a command's flags. For three or more that an earlier command has too, it refers to that command.
func describeFlags(w *strings.Builder, cmd *cobra.Command, firstCommandWith map[string]string) {
	rows := flagRows(cmd.NonInheritedFlags())
	shared := map[string][]string{} // flag names, by the earlier command that documents them
	for _, row := range rows {
		earlier := firstCommandWith[row] // "" if no earlier command has this flag
		flagName := strings.Trim(strings.Fields(row)[1], ",")
		shared[earlier] = append(shared[earlier], flagName)
	}
	maps.DeleteFunc(shared, func(earlier string, names []string) bool { return earlier == "" || len(names) < 3 })
	rows = slices.DeleteFunc(rows, func(row string) bool { return shared[firstCommandWith[row]] != nil })
	for _, row := range rows {
		firstCommandWith[row] = cmp.Or(firstCommandWith[row], cmd.CommandPath())
	}
	if len(rows) > 0 {
		fmt.Fprintf(w, "%s%s\n", manual.Header("flag", "meaning"), strings.Join(rows, ""))
	}
	for _, earlier := range slices.Sorted(maps.Keys(shared)) {
		fmt.Fprintf(w, "As for [`%s`](#%s): %s.\n\n", earlier, strings.ReplaceAll(earlier, " ", "-"), strings.Join(shared[earlier], ", "))
	}
}

func flagRows(flags *pflag.FlagSet) (rows []string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		name := "`--" + f.Name + "`"
		if f.Shorthand != "" {
			name += ", `-" + f.Shorthand + "`"
		}
		_, text := pflag.UnquoteUsage(f)
		if value := defaultOf(f); value != "" {
			text += " (default: " + value + ")"
		}
		rows = append(rows, manual.Row(name, asMarkdown(text)))
	})
	return rows
}

// defaultOf returns the value of a flag that is not given, or "" if that is the zero value.
func defaultOf(f *pflag.Flag) string {
	if d, err := time.ParseDuration(f.DefValue); err == nil && d > 0 {
		return output.Duration(d)
	}
	if value := strings.Trim(f.DefValue, "[]"); value != "false" && value != "0" && value != "0s" {
		return value
	}
	return ""
}

var commandOrFlag = regexp.MustCompile(`"(federator [^"]*)"|\B(--[a-z][a-z0-9-]*)|([*<])`)

// asMarkdown sets the commands and flags in a help text as code, and escapes what would be markup.
func asMarkdown(text string) string {
	return commandOrFlag.ReplaceAllStringFunc(text, func(found string) string {
		if found == "*" || found == "<" {
			return `\` + found
		}
		return "`" + strings.Join(strings.Fields(strings.Trim(found, `"`)), " ") + "`"
	})
}

// The help and the next shell prompt must fit a terminal of 80 columns and 24 lines.
func TestShortHelpFitsOneScreen(t *testing.T) {
	help, _, _ := runCLI(t, noStdin, "--help")
	lines := strings.Split(strings.TrimSpace(help), "\n")
	if len(lines) > 23 {
		t.Errorf("expected at most 23 lines and a prompt, found %d", len(lines))
	}
	for _, line := range lines {
		if len(line) > 80 {
			t.Errorf("a line has more than 80 columns: %s", line)
		}
	}
}
