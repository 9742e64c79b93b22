package objects

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/lists"
)

func (c commands) undeleteCmd() *cobra.Command {
	request := &kindspb.UndeleteRequest{}
	cmd := &cobra.Command{
		Use:   "undelete [ID]",
		Short: "Bring back everything that one delete or --prune has deleted",
		Long: `Bring back the objects and static services that one "federator delete" or "federator apply --prune"
has deleted, as one change and with the checks of apply. Those commands print the ID. Without an ID,
list the latest deletions, and change nothing. Deletions are kept for 400 days.

An object that exists again is skipped. Operators, tokens and ACME keys never come back,
and a Rollout does not start again. Static services come back only in their own region.`,
		Example: "  federator undelete\n  federator undelete dp3k1x0f9zqo --dry-run\n  federator undelete dp3k1x0f9zqo",
		Args:    usage.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return c.listDeletions(cmd.Context(), cmp.Or(request.GetLimit(), 20))
			}
			request.Id = args[0]
			var response *kindspb.ChangeResponse
			if err := c.call(cmd.Context(), func(ctx context.Context, agent kindspb.ObjectsClient) (err error) {
				response, err = agent.Undelete(ctx, request)
				return err
			}); err != nil {
				return err
			}
			return c.printChanges(cmd, response, request.GetDryRun())
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&request.DryRun, "dry-run", false, "run the checks and show a diff, but change nothing")
	flags.BoolVar(&request.Force, "force", false, "override safety checks as apply does, and skip objects that the region's history lacks")
	flags.Uint32Var(&request.Limit, "limit", 0, "bring back at most this many objects; without an ID, list this many deletions instead of 20")
	return cmd
}

// deletionReport describes a deletion in the JSON output of undelete.
type deletionReport struct {
	ID           string   `json:"id"`
	Deleted      string   `json:"deleted"`
	Region       string   `json:"region"`
	Actor        string   `json:"actor"`
	Objects      uint32   `json:"objects"`
	StillDeleted uint32   `json:"stillDeleted"`
	FirstNames   []string `json:"firstNames"`
}

func reportOfDeletion(d *kindspb.Deletion) deletionReport {
	return deletionReport{
		ID: d.GetId(), Deleted: output.Time(d.GetRevision().GetWritten()), Region: d.GetRevision().GetRegion(), Actor: d.GetRevision().GetActor(),
		Objects: d.GetObjects(), StillDeleted: d.GetStillDeleted(), FirstNames: d.GetNames(),
	}
}

func (c commands) listDeletions(ctx context.Context, limit uint32) error {
	reports := []deletionReport{}
	err := c.call(ctx, func(ctx context.Context, agent kindspb.ObjectsClient) error {
		response, err := agent.ListDeletions(ctx, &kindspb.ListDeletionsRequest{Limit: limit})
		reports = append(reports, lists.Map(response.GetDeletions(), reportOfDeletion)...)
		return err
	})
	switch {
	case err != nil:
		return err
	case c.MachineReadable():
		return c.PrintData(map[string]any{"deletions": reports})
	case len(reports) == 0:
		_, err := fmt.Fprintln(c.Err, "No deletions found. "+servicesNote)
		return err
	}
	p := output.NewPrinter(c.Out)
	p.Row("ID", "DELETED", "REGION", "BY", "STILL DELETED", "OBJECTS")
	for _, r := range reports {
		if int(r.Objects) > len(r.FirstNames) {
			r.FirstNames = append(r.FirstNames, "...")
		}
		p.Row(r.ID, r.Deleted, r.Region, r.Actor, fmt.Sprintf("%d of %d", r.StillDeleted, r.Objects), strings.Join(r.FirstNames, ", "))
	}
	if err := p.End(); err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.Err, servicesNote+"\nNothing was changed. To undo a deletion, run: federator undelete ID")
	return err
}

const servicesNote = "Static services are listed only in the region that deleted them."

// undoCommand returns the command line that undoes a deletion, at the agent that cmd has called.
func undoCommand(cmd *cobra.Command, id string) string {
	line := "federator undelete " + id
	for _, name := range []string{"socket", "address", "identity", "context", "kubeconfig", "federator-namespace"} {
		if !cmd.Flags().Changed(name) {
			continue
		}
		values, err := cmd.Flags().GetStringArray(name)
		if err != nil { // only --context is a list
			values = []string{cmd.Flag(name).Value.String()}
		}
		line += " --" + name + " " + output.ShellQuote(values[0])
	}
	return line
}
