package objects

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pmezard/go-difflib/difflib"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds"
)

func (c commands) applyCmd() *cobra.Command {
	var files fileFlags
	var prune pruneFlags
	request := &kindspb.ChangeRequest{}
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Create or replace routes, policies and other objects from files",
		Long: `Create or replace the objects in YAML or JSON files. All objects are checked first, and
then written as one change. With --context, the objects are written to federator, not to Kubernetes.

A dry run of an mTLS, access or egress policy lists the recent calls of all regions that it would
refuse. A policy for a namespace or the federation that would refuse any requires --force. For
policies that you apply with kubectl, add --kubernetes to the dry run.

With --prune, the same change deletes the stored objects of the named kinds that are not in the
files. For kinds with a namespace, also pass -n or -A. Static services are deleted only in the
cluster of --cluster. Objects from Kubernetes or from an agent's services file are never deleted.
"federator undelete" brings back what --prune has deleted.

` + c.kindsHelp(),
		Example: `  federator apply --dry-run -f config/
  federator apply -f shop/ -n shop --prune httproutes,policies --dry-run
  helm template shop ./chart | federator apply -n shop --skip-other-kinds -f -
  federator apply -f - <<END
  apiVersion: federator.dev/v1alpha1
  kind: ResolutionPolicy
  metadata: {name: checkout, namespace: shop}
  spec: {regionOrder: [us-west, eu-central]}
  END`,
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
			return c.change(cmd, method, request, objects)
		},
	}
	files.register(cmd)
	prune.register(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&request.DryRun, "dry-run", false, "run the checks, show a diff and the calls that would be refused, but change nothing")
	flags.BoolVar(&request.Force, "force", false, "override safety checks, such as those for policies that refuse calls or remove exports")
	flags.StringSliceVar(&request.Clusters, "kubernetes", nil, "with --dry-run, preview kubectl apply in these `clusters`, or in all")
	flags.BoolVar(&request.Loosen, "loosen", false, "allow an mTLS policy to drop a port, a redirect or the list of callers")
	usage.Exclusive(cmd, "prune", "kubernetes")
	return cmd
}

// changeMethod is a method of the Objects service that changes objects.
type changeMethod func(kindspb.ObjectsClient, context.Context, *kindspb.ChangeRequest, ...grpc.CallOption) (*kindspb.ChangeResponse, error)

// change sends objects to the agent and prints what happened to each.
func (c commands) change(cmd *cobra.Command, method changeMethod, request *kindspb.ChangeRequest, objects []kinds.Object) error {
	response, err := c.send(cmd.Context(), method, request, objects)
	if err != nil {
		return err
	}
	return c.printChanges(cmd, response, request.GetDryRun())
}

func (c commands) send(
	ctx context.Context, method changeMethod, request *kindspb.ChangeRequest, objects []kinds.Object,
) (response *kindspb.ChangeResponse, err error) {
	for _, o := range objects {
		sent := &kindspb.Object{Kind: o.Kind.Name, Name: o.Name, Cluster: o.Cluster, Spec: o.Spec}
		if o.File != "" {
			sent.Origin = strings.ToValidUTF8(fmt.Sprintf("%s:%d", o.File, o.Line), "?")
		}
		if o.Ended != "" { // a Rollout that "get" printed after its end, and that must not start again
			sent.Status = &kindspb.Status{Reason: o.Ended}
		}
		request.Objects = append(request.Objects, sent)
	}
	err = c.call(ctx, func(ctx context.Context, agent kindspb.ObjectsClient) (err error) {
		response, err = method(agent, ctx, request)
		return err
	})
	return response, err
}

func (c commands) kindOf(change *kindspb.Change) (*kinds.Kind, error) {
	if k := c.kinds.Named(change.GetKind()); k != nil {
		return k, nil
	}
	return nil, fmt.Errorf("the agent reported a change to the unknown kind %q", change.GetKind())
}

// changeReport is an entry in the JSON output of apply and delete.
type changeReport struct {
	Kind     string   `json:"kind"`
	Name     string   `json:"name"`
	Cluster  string   `json:"cluster,omitempty"`
	Action   string   `json:"action"`
	Warnings []string `json:"warnings,omitempty"`
	Diff     string   `json:"diff,omitempty"`
}

func (c commands) printChanges(cmd *cobra.Command, response *kindspb.ChangeResponse, dryRun bool) error {
	reports := []changeReport{}
	var text strings.Builder
	for _, change := range response.GetChanges() {
		k, err := c.kindOf(change)
		if err != nil {
			return err
		}
		diff, err := diffOf(k, change, "")
		if err != nil {
			return err
		}
		r := changeReport{
			Kind: k.Name, Name: change.GetName(), Cluster: change.GetCluster(),
			Action: change.GetAction(), Warnings: change.GetWarnings(), Diff: diff,
		}
		reports = append(reports, r)
		fmt.Fprintf(&text, "%s %s", k.Ref(r.Name), r.Action)
		if r.Cluster != "" {
			fmt.Fprintf(&text, " in cluster %s", r.Cluster)
		}
		if dryRun {
			text.WriteString(" (dry run)")
		}
		for _, w := range r.Warnings {
			fmt.Fprintf(&text, "\n  warning: %s", w)
		}
		text.WriteString("\n" + diff)
	}
	data := map[string]any{"changes": reports, "dryRun": dryRun}
	if undone := reportOfDeletion(response.GetUndone()); undone.ID != "" {
		data["deletion"] = undone
		fmt.Fprintf(&text, "deletion %s was made at %s in region %s by %s\n", undone.ID, undone.Deleted, undone.Region, undone.Actor)
	}
	if undo := lists.Map(response.GetDeletions(), func(id string) string { return undoCommand(cmd, id) }); len(undo) > 0 {
		data["undo"] = strings.Join(undo, " && ")
		fmt.Fprintf(&text, "to undo the deletion, run: %s\n", data["undo"])
	}
	if preview := response.GetPreview(); preview != nil {
		data["preview"] = reportOfPreview(preview)
		writePreview(&text, preview)
	}
	if c.MachineReadable() {
		return c.PrintData(data)
	}
	_, err := fmt.Fprint(output.SafeWriter(c.Out), text.String())
	return err
}

// diffOf returns the unified diff between the documents before and after a change. suffix follows the names in its header.
func diffOf(k *kinds.Kind, change *kindspb.Change, suffix string) (string, error) {
	var beforeAfter [2][]string
	for i, spec := range [][]byte{change.GetBefore(), change.GetAfter()} {
		if len(spec) == 0 {
			continue
		}
		text, err := kinds.Object{Kind: k, Name: change.GetName(), Cluster: change.GetCluster(), Spec: spec}.YAML()
		if err != nil {
			return "", err
		}
		beforeAfter[i] = slices.Collect(strings.Lines(string(text)))
	}
	return difflib.GetUnifiedDiffString(difflib.UnifiedDiff{
		A: beforeAfter[0], B: beforeAfter[1], FromFile: "current" + suffix, ToFile: "new" + suffix, Context: 3,
	})
}
