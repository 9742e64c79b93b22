package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/install/keeping"
)

func (a *app) namesCmd() *cobra.Command {
	var namespace string
	cmd := &cobra.Command{
		Use: "names --context CLUSTER", Short: "List the kept names of Services, and where they lead now", Args: usage.Args(cobra.NoArgs),
		Long: `List the Services that keep their names, as their EndpointSlices show them. A name is
"local", "overflowing", "held" while federator has taken it over, or "down". The command
needs no replica. Repeat --context for each cluster.`,
		Example: "  federator names -n shop --context us-west --context eu-central",
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.listNames(cmd.Context(), namespace) },
	}
	cmd.Flags().StringVarP(&namespace, "namespace", "n", "", "list only this namespace")
	a.RequireContext(cmd, "the cluster that the Services are in")
	release := &cobra.Command{
		Use: "release --context CLUSTER", Short: "Leave all kept names to Kubernetes while no replica runs", Args: usage.Args(cobra.NoArgs),
		Long: `Remove federator's key from the selectors of all Services, and delete the endpoints that it
has added to them. Use it if the replicas have crashed or were deleted. Replicas that run
add both again.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cluster, err := kubecontext.Cluster(&a.Connection)
			if err != nil {
				return err
			}
			if err := keeping.GiveBack(cmd.Context(), cluster); err != nil {
				return err
			}
			return a.PrintResult(map[string]any{"context": cluster.Context}, "the names in "+cluster.Context+" lead only to their own pods")
		},
	}
	a.RequireContext(release, "the cluster that the Services are in")
	cmd.AddCommand(release)
	return cmd
}

func (a *app) listNames(ctx context.Context, namespace string) error {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	rows := []keeping.Row{}
	for _, name := range a.Connection.Contexts {
		cluster, err := kubecontext.Open(&a.Connection, name)
		if err != nil {
			return err
		}
		more, err := keeping.View(ctx, cluster, namespace)
		if err != nil {
			return err
		}
		rows = append(rows, more...)
	}
	if a.MachineReadable() || len(rows) == 0 {
		return a.PrintResult(map[string]any{"names": rows}, "no Service keeps its name; see: federator export --help")
	}
	p := output.NewPrinter(a.Out)
	p.Row("CONTEXT", "SERVICE", "FORM", "STATE", "OWN PODS", "ADDED", "PROBLEM")
	for _, r := range rows {
		var added []string
		for _, cluster := range slices.Sorted(maps.Keys(r.Added)) {
			added = append(added, fmt.Sprintf("%d in %s", r.Added[cluster], cluster))
		}
		p.Row(r.Context, r.Service, r.Form, r.State, r.OwnPods, strings.Join(added, ", "), r.Problem)
	}
	return p.End()
}
