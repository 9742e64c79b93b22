package usage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/output"
)

// Required makes it a usage error to omit one of the flags.
func Required(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		cmd.Flags().Lookup(name).Usage += " (required)"
	}
	Before(cmd, func() error {
		for _, name := range names {
			if !cmd.Flags().Changed(name) {
				return fmt.Errorf("--%s is missing; see %s --help", name, cmd.CommandPath())
			}
		}
		return nil
	})
}

// Exclusive makes it a usage error to give both of two flags.
func Exclusive(cmd *cobra.Command, one, other string) {
	Before(cmd, func() error {
		if cmd.Flags().Changed(one) && cmd.Flags().Changed(other) {
			return fmt.Errorf("--%s and --%s exclude each other; see %s --help", one, other, cmd.CommandPath())
		}
		return nil
	})
}

// Before adds a validation that runs after the existing ones, before the command. Its error becomes a usage error.
func Before(cmd *cobra.Command, check func() error) {
	earlier := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if earlier != nil {
			if err := earlier(cmd, args); err != nil {
				return err
			}
		}
		if err := check(); err != nil {
			return Error{err}
		}
		return nil
	}
}

// DescribeDefaults replaces the default values that the help shows with descriptions.
func DescribeDefaults(f *pflag.FlagSet, descriptions map[string]string) {
	for name, description := range descriptions {
		flag := f.Lookup(name)
		flag.Usage, _, _ = strings.Cut(flag.Usage, " (default: ")
		flag.Usage += " (default: " + description + ")"
		flag.DefValue = ""
		if flag.Value.Type() == "int" || flag.Value.Type() == "duration" {
			flag.DefValue = "0" // pflag does not print a zero default
		}
	}
}

// FromFile adds a required --file flag. The file may also be the argument: "apply FILE" is "apply -f FILE".
func FromFile(cmd *cobra.Command, path *string) {
	cmd.Args = Args(cobra.MaximumNArgs(1))
	cmd.Flags().StringVarP(path, "file", "f", "", "file to read, or - for standard input (required, unless given as the argument)")
	Before(cmd, func() error {
		given := cmd.Flags().Args()
		switch {
		case len(given) > 0 && cmd.Flags().Changed("file"):
			return fmt.Errorf("expected one file, found %s and %s; see %s --help", *path, given[0], cmd.CommandPath())
		case len(given) > 0:
			*path = given[0]
		case !cmd.Flags().Changed("file"):
			return fmt.Errorf("--file is missing; see %s --help", cmd.CommandPath())
		}
		return nil
	})
}

// Within limits a duration flag to a range, if the flag is set. If most is 0, there is no upper limit. The agent cannot do this
// check alone, because it reads an explicit zero as a request for the default.
func Within(cmd *cobra.Command, name string, value *time.Duration, least, most time.Duration) {
	Before(cmd, func() error {
		inRange := *value >= least && (most == 0 || *value <= most)
		switch {
		case !cmd.Flags().Changed(name) || inRange:
			return nil
		case most == 0:
			return fmt.Errorf("--%s %s: expected %s or more; see %s --help", name, *value, output.Duration(least), cmd.CommandPath())
		}
		return fmt.Errorf("--%s %s: expected %s to %s; see %s --help", name, *value, output.Duration(least), output.Duration(most), cmd.CommandPath())
	})
}

// ExplainFlagError replaces an error of Go's parsers with a description of the expected value.
func ExplainFlagError(err error) error {
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	flag := invalid.GetFlag()
	expected := map[string]string{
		"duration": "a time such as 90s, 10m or 2h", "bool": "true or false", "int": "a whole number", "uint32": "a whole number from 0 up",
	}[flag.Value.Type()]
	if expected == "" {
		return err
	}
	return fmt.Errorf("--%s %q: expected %s", flag.Name, invalid.GetValue(), expected)
}

// NearestFlag returns the flags that are similar to the unknown flag in err, or "".
func NearestFlag(cmd *cobra.Command, err error) string {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) || unknown.GetSpecifiedShortnames() != "" {
		return ""
	}
	var flags cobra.Command // cobra suggests only commands, so wrap each flag in one
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		flags.AddCommand(&cobra.Command{Use: "--" + f.Name, Hidden: f.Hidden, Run: func(*cobra.Command, []string) {}})
	})
	typed := "--" + unknown.GetSpecifiedName()
	sortedLetters := func(s string) string { return string(slices.Sorted(slices.Values([]rune(s)))) }
	near := nearest(&flags, typed)
	for name := range strings.FieldsSeq(near) {
		if sortedLetters(name) == sortedLetters(typed) { // the letters are transposed
			return name
		}
	}
	return near
}
