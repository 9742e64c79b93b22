package objects

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/kindspb"
)

// ErrDiffers means that diff found differences. Its text is empty, because the command has already printed them.
var ErrDiffers = errors.New("")

func (c commands) diffCmd() *cobra.Command {
	var files fileFlags
	var prune pruneFlags
	request := &kindspb.ChangeRequest{DryRun: true}
	cmd := &cobra.Command{
		Use:   "diff -f FILE",
		Short: "Show how files of objects differ from the stored objects",
		Long: `Print what "federator apply" would change as a unified diff, and change nothing. It runs the
checks of apply, and so requires the same role.

As with kubectl diff, the exit code is 0 without differences, 1 with differences, and higher
after an error.`,
		Example:     "  federator diff -R -f config/",
		Annotations: map[string]string{usage.Compares: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			method, err := c.applyMethod(prune, files, request)
			if err != nil {
				return err
			}
			files.complete = request.GetPrune() != nil
			objects, err := c.loadValid(files, args)
			if err != nil {
				return err
			}
			response, err := c.send(cmd.Context(), method, request, objects)
			if err != nil {
				return err
			}
			return c.printDiff(cmd, response)
		},
	}
	files.register(cmd)
	prune.register(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&request.Force, "force", false, "compare even if apply would require --force")
	flags.BoolVar(&request.Loosen, "loosen", false, "compare even if apply would require --loosen")
	return cmd
}

// printDiff prints the changes of a dry run, and returns [ErrDiffers] if there are any.
func (c commands) printDiff(cmd *cobra.Command, response *kindspb.ChangeResponse) (err error) {
	response.Changes = slices.DeleteFunc(response.GetChanges(), func(change *kindspb.Change) bool { return change.GetAction() == "unchanged" })
	if c.MachineReadable() {
		err = c.printChanges(cmd, response, true)
	} else {
		err = c.printUnifiedDiffs(response.GetChanges())
	}
	if err == nil && len(response.GetChanges()) > 0 {
		return ErrDiffers
	}
	return err
}

func (c commands) printUnifiedDiffs(changes []*kindspb.Change) error {
	var text strings.Builder
	for _, change := range changes {
		k, err := c.kindOf(change)
		if err != nil {
			return err
		}
		ref := k.Ref(change.GetName())
		diff, err := diffOf(k, change, "/"+ref)
		if err != nil {
			return err
		}
		if diff == "" { // the spec is the same, but what is derived from it is not
			diff = ref + " has the same spec, but apply would refresh it\n"
		}
		text.WriteString(diff)
		for _, w := range change.GetWarnings() {
			fmt.Fprintf(output.SafeWriter(c.Err), "warning: %s: %s\n", ref, w)
		}
	}
	_, err := fmt.Fprint(output.SafeWriter(c.Out), text.String())
	return err
}
