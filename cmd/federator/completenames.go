package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/replica/builtin"
)

// completionTimeout is how long the shell waits for an agent.
const completionTimeout = 3 * time.Second

// lister asks an agent for names. It reads only the first page, which is more than a shell can show.
type lister func(context.Context, grpc.ClientConnInterface) ([]string, error)

// completeNames lets the shell complete kinds, objects, services, regions, clusters, replicas and output formats.
func (a *app) completeNames(root *cobra.Command) {
	complete := func(path string, f cobra.CompletionFunc) {
		cmd, _, _ := root.Find(strings.Fields(path)) // a test checks that these commands exist
		cmd.ValidArgsFunction = f
	}
	for _, path := range serviceCommands {
		complete(path, firstArgument(a.fromAgent(listServices)))
	}
	for _, path := range []string{"evacuate", "failback", "region delete", "ca handover"} {
		complete(path, firstArgument(a.fromAgent(listRegions)))
	}
	complete("what-if", a.fromAgent(listRegions))
	complete("cluster delete", firstArgument(a.fromAgent(listOwnClusters)))
	complete("leave", firstArgument(a.fromAgent(listOwnReplicas)))
	complete("region transfer-leadership", firstArgument(a.fromAgent(listOwnReplicas)))
	complete("get", a.completeObject)
	complete("history", a.completeObject)
	complete("delete", a.completeObject)
	_ = root.RegisterFlagCompletionFunc("output", func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		return formatsOf(cmd), cobra.ShellCompDirectiveNoFileComp
	})
	a.completeFlags(root)
}

func (a *app) completeFlags(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		a.completeFlags(cmd)
		if cmd.Annotations[usage.Local] != "" {
			continue
		}
		for flag, list := range map[string]lister{"service": listServices, "probe-service": listServices, "region": listRegions, "evacuate": listRegions} {
			if cmd.Flags().Lookup(flag) != nil {
				_ = cmd.RegisterFlagCompletionFunc(flag, a.fromAgent(list)) // the flag exists
			}
		}
	}
}

func firstArgument(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return complete(cmd, args, typed)
	}
}

// fromAgent completes the names that an agent lists. Without an agent it offers nothing, because a shell cannot show an error.
func (a *app) fromAgent(list lister) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, typed string) (names []string, _ cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		if a.Connection.Validate(cmd) == nil && a.Connection.LoadKubeconfig(a.ReadFile) == nil {
			_ = a.Dial(ctx, func(conn grpc.ClientConnInterface) (err error) {
				names, err = list(ctx, conn)
				return err
			})
		}
		if namespace, _ := cmd.Flags().GetString("namespace"); namespace != "" {
			names = withPrefix(names, namespace+"/")
			for i := range names {
				names[i] = strings.TrimPrefix(names[i], namespace+"/")
			}
		}
		return withPrefix(names, typed), cobra.ShellCompDirectiveNoFileComp
	}
}

func withPrefix(names []string, prefix string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

// completeObject completes "KIND NAME...".
func (a *app) completeObject(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	registry := builtin.Kinds()
	if len(args) == 0 {
		var words []string
		if cmd.Name() == "get" {
			words = []string{"all", "services", "endpoints", "regions"}
		}
		for _, k := range registry {
			words = append(words, k.Plural)
		}
		return withPrefix(words, typed), cobra.ShellCompDirectiveNoFileComp
	}
	kind, err := registry.Lookup(args[0])
	switch {
	case args[0] == "services" || args[0] == "endpoints":
		return a.fromAgent(listServices)(cmd, args, typed)
	case err != nil:
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return a.fromAgent(func(ctx context.Context, conn grpc.ClientConnInterface) ([]string, error) {
		page, err := kindspb.NewObjectsClient(conn).List(ctx, &kindspb.ListRequest{Kind: kind.Name})
		return lists.Map(page.GetObjects(), (*kindspb.Object).GetName), err
	})(cmd, args, typed)
}

func listServices(ctx context.Context, conn grpc.ClientConnInterface) ([]string, error) {
	page, err := pb.NewOperatorClient(conn).Services(ctx, &pb.ServicesRequest{Page: &pb.Page{}})
	return lists.Map(page.GetServices(), (*pb.ServiceSummary).GetName), err
}

func listRegions(ctx context.Context, conn grpc.ClientConnInterface) ([]string, error) {
	status, err := pb.NewOperatorClient(conn).Status(ctx, &pb.StatusRequest{})
	return lists.Map(status.GetRegions(), (*pb.RegionStatus).GetName), err
}

// listOwnClusters lists the clusters of the agent's region.
func listOwnClusters(ctx context.Context, conn grpc.ClientConnInterface) (names []string, err error) {
	status, err := pb.NewOperatorClient(conn).Status(ctx, &pb.StatusRequest{})
	for _, c := range status.GetClusters() {
		if c.GetRegion() == status.GetSelf().GetRegion() {
			names = append(names, c.GetName())
		}
	}
	return names, err
}

// listOwnReplicas lists the replicas of the agent's region.
func listOwnReplicas(ctx context.Context, conn grpc.ClientConnInterface) ([]string, error) {
	agent := pb.NewOperatorClient(conn)
	status, err := agent.Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return nil, err
	}
	page, err := agent.Members(ctx, &pb.MembersRequest{Region: status.GetSelf().GetRegion(), Page: &pb.Page{}})
	return lists.Map(page.GetMembers(), func(m *pb.Member) string { return m.GetReplica().GetName() }), err
}
