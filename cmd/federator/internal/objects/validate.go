package objects

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/kinds"
)

func (c commands) validateCmd() *cobra.Command {
	var files fileFlags
	cmd := &cobra.Command{
		Use:   "validate -f FILE",
		Short: "Check files of objects without an agent",
		Long: `Check files of objects without an agent. The exit code is 2 if a file has mistakes.

To also run the checks that depend on the federation, use "federator apply --dry-run -f FILE".`,
		Example: "  federator validate -f policies.yaml\n  federator validate -R -f config/",
		RunE: func(_ *cobra.Command, args []string) error {
			loader, err := c.load(files, args)
			if err != nil {
				return err
			}
			return c.printValidation(loader)
		},
	}
	files.register(cmd)
	return usage.RunsLocally(cmd)
}

// validation is the JSON output of validate.
type validation struct {
	Valid    bool            `json:"valid"`
	Objects  []string        `json:"objects"`
	Mistakes []kinds.Problem `json:"mistakes,omitempty"`
	Warnings []kinds.Problem `json:"warnings,omitempty"`
}

func (c commands) printValidation(loader *kinds.Loader) error {
	v := validation{Valid: len(loader.Errors) == 0, Objects: []string{}, Mistakes: loader.Errors, Warnings: loader.Warnings}
	for _, o := range loader.Objects {
		v.Objects = append(v.Objects, o.String())
	}
	if c.MachineReadable() {
		if err := c.PrintData(v); err != nil || v.Valid {
			return err
		}
		return usage.Wrap(errors.New("")) // the output already lists the errors
	}
	if !v.Valid {
		return usage.Errorf("the input is not valid:%s", formatProblems(v.Mistakes))
	}
	c.warn(v.Warnings)
	for _, name := range v.Objects {
		if _, err := fmt.Fprintf(c.Out, "%s is valid\n", name); err != nil {
			return err
		}
	}
	return nil
}
