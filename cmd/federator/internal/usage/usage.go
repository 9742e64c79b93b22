package usage

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// Error is an error in the command line.
type Error struct{ error }

// Unwrap returns the cause.
func (e Error) Unwrap() error { return e.error }

// Wrap marks err as a usage error.
func Wrap(err error) error { return Error{err} }

// Errorf returns a usage error, formatted as by [fmt.Errorf].
func Errorf(format string, args ...any) error { return Error{fmt.Errorf(format, args...)} }

// Args wraps an argument validator so that it returns usage errors.
func Args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		err := check(cmd, args)
		switch {
		case err == nil:
			return nil
		case len(args) > 0 && cmd.HasAvailableSubCommands():
			return Error{UnknownCommand(cmd, args[0])}
		case len(args) > 0 && check(cmd, nil) == nil && check(cmd, args[:1]) != nil: // the command accepts no arguments
			err = fmt.Errorf("expected no argument, found %q", args[0])
			if strings.Contains(cmd.Use, " --") { // the command takes its input from a flag, so show the usage
				err = fmt.Errorf("%w; usage: %s %s", err, cmd.Parent().CommandPath(), cmd.Use)
			}
		}
		return Error{fmt.Errorf("%s; see %s --help", strings.TrimRight(firstLine(err), "."), cmd.CommandPath())}
	}
}

// UnknownCommand returns an error that suggests similar subcommands.
func UnknownCommand(cmd *cobra.Command, typed string) error {
	if near := nearest(cmd, typed); near != "" {
		return fmt.Errorf("unknown command %q for %q; did you mean %s?", typed, cmd.CommandPath(), near)
	}
	return fmt.Errorf("unknown command %q for %q; see %s --help", typed, cmd.CommandPath(), cmd.CommandPath())
}

// nearest returns the subcommands whose names are similar to typed, joined with "or".
func nearest(cmd *cobra.Command, typed string) string {
	cmd.SuggestionsMinimumDistance = 2
	if len(strings.TrimLeft(typed, "-")) < 4 {
		cmd.SuggestionsMinimumDistance = 1 // a distance of two matches unrelated short words
	}
	return strings.Join(cmd.SuggestionsFor(typed), " or ")
}

func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// Parent returns a command that only groups subcommands.
func Parent(use, short string) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
}

// OptionalArg returns the first argument, or "" if there is none.
func OptionalArg(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}
