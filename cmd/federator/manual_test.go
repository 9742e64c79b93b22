package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/test/support/manual"
)

const commandsPage = "../../docs/reference/commands.md"

// The generated sections of docs/reference/commands.md must match the help texts. Run the test with -update to rewrite them.
func TestTheReferenceOfCommandsIsCurrent(t *testing.T) {
	root := newApp(emptyEnv, cli.Stdio{}).root()
	var index strings.Builder
	for _, section := range helpSections {
		fmt.Fprintf(&index, "\n### %s\n\n", section.title)
		for name := range strings.FieldsSeq(section.commands) {
			if cmd, _, err := root.Find([]string{name}); err == nil && cmd != root {
				index.WriteString(commandItems(cmd))
			}
		}
	}
	manual.Generated(t, commandsPage, "commands", index.String(), *update)
	manual.Generated(t, commandsPage, "global flags", flagList(root.PersistentFlags()), *update)
}

// commandItems lists a command and those below it. A command that only groups others, and so has no flags, is left out.
func commandItems(cmd *cobra.Command) (items string) {
	if cmd.Hidden {
		return ""
	}
	hasFlags := false
	cmd.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		hasFlags = hasFlags || !f.Hidden && f.Name != "help"
	})
	if !cmd.HasSubCommands() || hasFlags {
		usage := strings.TrimPrefix(cmd.Parent().CommandPath()+" "+cmd.Use, "federator ")
		items = manual.Item("`"+usage+"`", asMarkdown(cmd.Short))
	}
	for _, below := range cmd.Commands() {
		items += commandItems(below)
	}
	return items
}

func flagList(flags *pflag.FlagSet) (items string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		name := "`--" + f.Name + "`"
		if f.Shorthand != "" {
			name += ", `-" + f.Shorthand + "`"
		}
		_, text := pflag.UnquoteUsage(f)
		if value := strings.Trim(f.DefValue, "[]"); value != "" {
			text += " (default: " + value + ")"
		}
		items += manual.Item(name, asMarkdown(text))
	})
	return items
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
