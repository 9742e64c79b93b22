package cluster

import (
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/agent"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/replica"
)

func (a *app) joinCmd() *cobra.Command {
	var options replica.JoinOptions
	var clusterFlags joinFlags
	cmd := &cobra.Command{
		Use: "join TOKEN|FILE|- | join --context CLUSTER --to CLUSTER", Short: "Add a replica or a Kubernetes cluster to an existing federation",
		Long: `With a TOKEN, add a replica on this machine and initialize its empty data directory.
Get the token from "federator token create", and pass it directly, as a file, or as - for
standard input. If the region does not exist yet, it is created. It is safe to retry with
the same token and directory.

With --context and --to, add a Kubernetes cluster to the federation of another cluster.
The command runs preflight checks, copies a join token between the clusters without
printing it, and waits until each has the other's data. It is safe to retry, and resumes
where the last attempt stopped.

If both clusters would be in one network, join tests whether their pods can connect to
each other. If they cannot, pass --install --network NAME, which also installs gateways.
Without --network, a new installation is in the network of --to.

If --region is the region of --to, the cluster is added to that region, under the name of
its context or of --cluster. Both clusters must be in one network, and at most 10 ms apart.`,
		Example: `  federator token create | ssh new-host federator join - --region eu-central --cluster central-1
  federator join --context eu-central --to us-west --install
  federator join --context eu-central --to us-west --install --network gcp-eu
  federator join --context west-2 --to west-1 --install --region us-west`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if a.Connection.Contexts != nil {
				clusterFlags.values.Region, clusterFlags.values.Cluster = options.Region, options.Cluster
				clusterFlags.values.Network = options.Network
				return a.joinClusters(cmd, clusterFlags)
			}
			var err error
			if options.Token, err = token.Load(args[0], a.In); err != nil {
				return err
			}
			options.Try = true // warn if the addresses of this replica are unreachable
			options.Build = version.Build()
			options.Progress = a.Progress
			options.Log = slog.New(slog.NewTextHandler(a.Err, &slog.HandlerOptions{Level: slog.LevelWarn}))
			result, err := replica.Join(cmd.Context(), options)
			if err != nil {
				return err
			}
			return a.printJoined(options.DataDir, result)
		},
	}
	cmd.Aliases = []string{"link"}
	agent.LocalityFlags(cmd.Flags(), &options.Place, a.Env)
	machineOnly := []string{"data-dir", "zone", "name", "peer-address", "gossip-address", "dns-address"}
	clusterOnly := clusterFlags.flags(cmd.Flags())
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		return a.checkJoinArgs(cmd, args, machineOnly, clusterOnly)
	}
	return cmd
}

// checkJoinArgs checks that the arguments select exactly one form of join: by token or by context.
func (a *app) checkJoinArgs(cmd *cobra.Command, args, machineOnly, clusterOnly []string) error {
	firstPassed := func(names []string) string {
		return lists.First(names, cmd.Flags().Changed)
	}
	usageError := func(format string, args ...any) error {
		return usage.Errorf(format+"; see %s --help", append(args, cmd.CommandPath())...)
	}
	switch contexts := a.Connection.Contexts; {
	case len(contexts) > 0 && len(args) > 0:
		return usageError("a TOKEN adds a replica on this machine, and --context adds a Kubernetes cluster: expected one of the two")
	case len(contexts) > 1:
		return usageError("expected one --context, found %d", len(contexts))
	case len(contexts) == 1 && !cmd.Flags().Changed("to"):
		return usageError("--to is missing: the context of the cluster whose federation %s joins", contexts[0])
	case len(contexts) == 1 && firstPassed(machineOnly) != "":
		return usageError("--%s is for a replica on this machine, and cannot be used with --context", firstPassed(machineOnly))
	case len(contexts) == 1:
		return nil
	case firstPassed(clusterOnly) != "":
		return usageError("--%s is for joining a Kubernetes cluster: --context is missing", firstPassed(clusterOnly))
	}
	if err := usage.Args(cobra.ExactArgs(1))(cmd, args); err != nil {
		return err
	}
	for _, name := range []string{"region", "cluster"} {
		if !cmd.Flags().Changed(name) {
			return usageError("--%s is missing", name)
		}
	}
	return nil
}

func (a *app) printJoined(dataDir string, result replica.JoinResult) error {
	r := result.Replica
	if a.MachineReadable() {
		return a.PrintData(map[string]any{
			"trustDomain": result.TrustDomain, "replica": r, "addresses": result.Addresses, "epoch": result.Epoch,
			"founding": result.Founding, "warnings": result.Warnings,
		})
	}
	for _, w := range result.Warnings {
		fmt.Fprintf(a.Out, "warning: %s\n", output.Sanitize(w))
	}
	verb := "joined"
	if result.Founding {
		verb = "created"
	}
	if result.Addresses != "" {
		fmt.Fprintf(a.Out, "other replicas reach it at %s\n", result.Addresses)
	}
	fmt.Fprintf(a.Out, "replica %s %s the region %s of %s\nnext: federator agent --data-dir %s\n", r.Name, verb, r.Region, result.TrustDomain, dataDir)
	return nil
}
