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

func TestReleasedCommandsAndFlagsStillExist(t *testing.T) {
	promises.List{
		Path:   "../../test/promises/released/commands.txt",
		Remedy: "keep it beside the new one: a command as one of its Aliases, a flag with MarkDeprecated",
	}.Keep(t, typed(newApp(emptyEnv, cli.Stdio{}).root(), "federator"))
}

// typed lists a command, its subcommands and their flags, as users type them.
func typed(c *cobra.Command, as string) []string {
	lines := []string{as}
	c.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		lines = append(lines, as+" --"+f.Name+": "+f.Value.Type())
		for _, many := range []string{"Slice", "Array"} { // a repeatable flag also accepts a single value
			if one, is := strings.CutSuffix(f.Value.Type(), many); is {
				lines = append(lines, as+" --"+f.Name+": "+one)
			}
		}
		if f.Shorthand != "" {
			lines = append(lines, as+" -"+f.Shorthand+": --"+f.Name)
		}
	})
	for _, below := range c.Commands() {
		// A laptop with an older release runs the hidden dial-stdio in pods of a newer one.
		if below.Hidden && below.Annotations[supersededBy] == "" && below.Name() != "dial-stdio" {
			continue
		}
		for _, name := range slices.Concat([]string{below.Name()}, below.Aliases) {
			lines = append(lines, typed(below, as+" "+name)...)
		}
	}
	return lines
}
