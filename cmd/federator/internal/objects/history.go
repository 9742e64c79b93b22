package objects

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds"
)

func (c commands) historyCmd() *cobra.Command {
	var s selection
	var wanted string
	cmd := &cobra.Command{
		Use:   "history KIND NAME",
		Short: "Show who changed an object, or print an earlier version",
		Long: `List the current version of an object and the ten before it, with the operator and the region
that wrote each. That includes the writes of other regions, and works for a deleted object too.
Only its own region has the history of a static service.

With --revision, print that version as a document that "federator apply -f FILE" accepts.`,
		Example: `  federator history policy shop/checkout
  federator history policy shop/checkout --revision 3 | federator apply -f -`,
		Args: usage.Args(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, args []string) error {
			objects, err := s.parse(c.kinds, args)
			if err != nil {
				return withCommandHint(cmd, args, err)
			}
			if len(objects) != 1 || objects[0].Name == "" {
				return usage.Errorf("expected KIND NAME of one object; list the names with: federator get %s", objects[0].Kind.Plural)
			}
			r, err := parseRevision(wanted)
			if err != nil {
				return err
			}
			versions, err := c.history(cmd.Context(), objects[0], r.generation)
			if err != nil {
				return err
			}
			if wanted == "" {
				return c.printHistory(versions)
			}
			return c.printRevision(objects[0], versions, r)
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&s.namespace, "namespace", "n", "", "the namespace of a name that has none")
	flags.StringVar(&s.cluster, "cluster", "", "the cluster of a static service (default: the agent's)")
	flags.StringVar(&wanted, "revision", "", "print this version: NUMBER, or NUMBER@REGION if several regions wrote that number")
	return cmd
}

// revision selects a version. Its number is the version's generation, which concurrent writes share.
type revision struct {
	generation uint64
	region     string
}

func parseRevision(text string) (revision, error) {
	if text == "" {
		return revision{}, nil
	}
	number, region, hasRegion := strings.Cut(text, "@")
	generation, err := strconv.ParseUint(number, 10, 64)
	if err != nil || generation == 0 || hasRegion && region == "" {
		return revision{}, usage.Errorf("--revision %.100q: expected a number from 1, such as 3 or 3@us-west", text)
	}
	return revision{generation, region}, nil
}

func (c commands) history(ctx context.Context, o kinds.Object, specOf uint64) (versions []*kindspb.Version, err error) {
	err = c.call(ctx, func(ctx context.Context, agent kindspb.ObjectsClient) error {
		response, err := agent.History(ctx, &kindspb.HistoryRequest{Kind: o.Kind.Name, Name: o.Name, Cluster: o.Cluster, SpecOf: specOf})
		versions = response.GetVersions()
		return err
	})
	return versions, err
}

// versionReport is an entry in the output of history.
type versionReport struct {
	// Revision is the value for --revision.
	Revision string `json:"revision"`
	Written  string `json:"written"`
	Region   string `json:"region"`
	Actor    string `json:"actor"`
	Deleted  bool   `json:"deleted"`
	Lost     bool   `json:"lost"`
	Current  bool   `json:"current"`
}

func reportsOfVersions(versions []*kindspb.Version) []versionReport {
	reports := []versionReport{}
	for i, v := range versions {
		written := v.GetObject().GetRevision()
		r := versionReport{
			Revision: fmt.Sprint(written.GetGeneration()),
			Written:  output.Time(written.GetWritten()),
			Region:   written.GetRegion(),
			Actor:    written.GetActor(),
			Deleted:  v.GetDeleted(),
			Lost:     v.GetLost(),
			Current:  i == len(versions)-1,
		}
		if r.Lost || i > 0 && versions[i-1].GetLost() {
			r.Revision += "@" + r.Region
		}
		reports = append(reports, r)
	}
	return reports
}

func (r versionReport) note() string {
	var notes []string
	if r.Deleted {
		notes = append(notes, "deleted")
	}
	if r.Lost {
		notes = append(notes, "lost to a concurrent write")
	}
	if r.Current {
		notes = append(notes, "current")
	}
	return strings.Join(notes, ", ")
}

func (c commands) printHistory(versions []*kindspb.Version) error {
	for i := 1; i < len(versions); i++ {
		before := versions[i-1].GetObject().GetRevision()
		after := versions[i].GetObject().GetRevision()
		if after.GetGeneration() > before.GetGeneration()+1 {
			fmt.Fprintf(output.SafeWriter(c.Err), "warning: the revisions between %d and %d were overwritten before they reached this region; "+
				"run the command in region %s too\n", before.GetGeneration(), after.GetGeneration(), after.GetRegion())
		}
	}
	reports := reportsOfVersions(versions)
	if c.MachineReadable() {
		return c.PrintData(map[string]any{"versions": reports})
	}
	p := output.NewPrinter(c.Out)
	p.Row("REVISION", "WRITTEN", "REGION", "BY", "NOTE")
	for _, r := range reports {
		p.Row(r.Revision, r.Written, r.Region, r.Actor, r.note())
	}
	return p.End()
}

// printRevision prints one version as a document.
func (c commands) printRevision(o kinds.Object, versions []*kindspb.Version, r revision) error {
	matching := slices.DeleteFunc(slices.Clone(versions), func(v *kindspb.Version) bool {
		written := v.GetObject().GetRevision()
		return written.GetGeneration() != r.generation || r.region != "" && written.GetRegion() != r.region
	})
	if len(matching) == 0 || len(matching) > 1 && r.region == "" {
		known := lists.Map(reportsOfVersions(versions), func(report versionReport) string { return report.Revision })
		return fmt.Errorf("--revision: expected one of the kept versions of %s, which are %s", o, strings.Join(slices.Compact(known), ", "))
	}
	v := matching[len(matching)-1] // a restored region may have written a generation twice
	switch {
	case v.GetDeleted():
		return fmt.Errorf("revision %d is the deletion of %s; choose another one", r.generation, o)
	case len(v.GetObject().GetSpec()) == 0:
		return fmt.Errorf("revision %d of %s cannot be written as a document", r.generation, o)
	}
	o.Cluster = v.GetObject().GetCluster()
	o.Spec = v.GetObject().GetSpec()
	exported, err := o.Exported(v.GetObject().GetRevision().GetWritten().AsTime(), "")
	if err != nil {
		return err
	}
	if c.Format == output.JSON {
		return c.PrintData(exported)
	}
	document, err := exported.YAML()
	if err != nil {
		return err
	}
	_, err = c.Out.Write(document)
	return err
}
