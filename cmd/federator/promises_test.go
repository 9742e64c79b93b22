package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/test/promises"

	"github.com/federator/federator/cmd/federator/internal/cli"
)

// Users' scripts rely on every command, alias and flag that was ever released. commands.txt lists them, and all must still
// exist.
func TestReleasedCommandsAndFlagsStillExist(t *testing.T) {
	promises.List{
		Path:   "../../test/promises/released/commands.txt",
		Remedy: "keep it beside the new one: a command as one of its Aliases, a flag with MarkDeprecated",
	}.Keep(t, commandsAndFlags(newApp(emptyEnv, cli.Stdio{}).root(), "federator"))
}

// commandsAndFlags lists a command, its subcommands and their flags, as users type them.
func commandsAndFlags(c *cobra.Command, path string) []string {
	lines := []string{path}
	c.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		lines = append(lines, path+" --"+f.Name+": "+f.Value.Type())
		for _, suffix := range []string{"Slice", "Array"} { // a repeatable flag also accepts a single value
			if elementType, repeatable := strings.CutSuffix(f.Value.Type(), suffix); repeatable {
				lines = append(lines, path+" --"+f.Name+": "+elementType)
			}
		}
		if f.Shorthand != "" {
			lines = append(lines, path+" -"+f.Shorthand+": --"+f.Name)
		}
	})
	for _, sub := range c.Commands() {
		// Hidden commands may change, except dial-stdio, which an older CLI runs inside the pods of a newer release.
		if sub.Hidden && sub.Name() != "dial-stdio" {
			continue
		}
		for _, name := range slices.Concat([]string{sub.Name()}, sub.Aliases) {
			lines = append(lines, commandsAndFlags(sub, path+" "+name)...)
		}
	}
	return lines
}
