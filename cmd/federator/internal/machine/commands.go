// Package machine implements the commands that register the programs of a machine: run and register.
package machine

import (
	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
)

type app struct{ *cli.App }

// Commands returns the top-level commands of this package.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{a.runCmd(), a.registerCmd()}
}

// ExitError makes federator exit with the code of another program.
type ExitError struct {
	Code int
	// Cause is nil if there is nothing to print.
	Cause error
}

func (e ExitError) Error() string {
	if e.Cause == nil {
		return ""
	}
	return e.Cause.Error()
}

// exitWith turns a program's nonzero exit code into an ExitError. An err that is not nil takes precedence.
func exitWith(code int, err error) error {
	if err != nil || code == 0 {
		return err
	}
	return ExitError{Code: code}
}
