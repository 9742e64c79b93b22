package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/kinds/egress/gateway"
)

// exit is a source address that external servers see for calls through an egress gateway.
type exit struct {
	Gateway string `json:"gateway"`
	Region  string `json:"region"`
	Address string `json:"address"`
}

func (a *app) egressAddressesCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "addresses [GATEWAY]",
		Short: "List the exit addresses to give to a partner",
		Args:  usage.Args(cobra.MaximumNArgs(1)),
		Long: `List the exit addresses of one EgressGateway, or of all, with one address on each line.
The list covers every region, so it stays valid after a failover. With -o json, each
address also has its gateway and its region.`,
		Example: `  federator egress addresses partners`,
		RunE: func(cmd *cobra.Command, args []string) error {
			exits, err := a.listExits(cmd.Context(), strings.Join(args, "")) // without an argument, the empty name selects all
			if err != nil {
				return err
			}
			var lines []string
			for _, e := range exits {
				lines = lists.AppendNew(lines, e.Address)
			}
			return a.PrintResult(map[string][]exit{"addresses": exits}, strings.Join(lines, "\n"))
		},
	}
}

func (a *app) listExits(ctx context.Context, name string) (exits []exit, err error) {
	var objects []*kindspb.Object
	err = a.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		request := &kindspb.ListRequest{Kind: gateway.Kind, Name: name, FromClusters: true}
		for {
			page, err := kindspb.NewObjectsClient(conn).List(ctx, request)
			objects = append(objects, page.GetObjects()...)
			request.After = page.GetNextPage()
			if request.After == "" { // the last page, or an error
				return err
			}
		}
	})
	if err != nil {
		return nil, err
	}
	if len(objects) == 0 {
		return nil, errors.New("the federation has no EgressGateway; write one as in docs/mesh/egress-gateways.md, and run: federator apply -f FILE")
	}
	for _, o := range objects {
		g := gateway.Decode(o.GetName(), o.GetSpec())
		if g.Invalid != "" {
			return nil, fmt.Errorf("the list would be incomplete, because %s", output.Sanitize(g.Name+" is invalid: "+g.Invalid))
		}
		for _, region := range slices.Sorted(maps.Keys(g.Exits)) {
			for _, network := range g.Exits[region] {
				// Several clusters may define the gateway, and any definition may become the active one, so list them all.
				if e := (exit{Gateway: g.Name, Region: region, Address: gateway.Written(network)}); !slices.Contains(exits, e) {
					exits = append(exits, e)
				}
			}
		}
	}
	return exits, nil
}

func (a *app) egressFirewallCmd() *cobra.Command {
	var namespace string
	var insideFlag []string
	cmd := &cobra.Command{
		Use:   "firewall",
		Short: "Print the rules that leave the egress gateways as the only way out",
		Args:  usage.Args(cobra.NoArgs),
		Long: `Print a table of nftables for a machine, or with --namespace a NetworkPolicy for pods. Both
refuse all connections except those to the networks of --inside. The NetworkPolicy also
allows all pods of the cluster. Without such rules, a program can bypass its sidecar.

Pass the networks of the federation's machines, pods and replicas, of its DNS servers, and
of the Kubernetes API server. Do not apply the rules to the gateways themselves.`,
		Example: `  federator egress firewall --inside 10.0.0.0/8 | sudo nft -f -
  federator egress firewall --inside 10.0.0.0/8 --namespace shop | kubectl apply -f -`,
		RunE: func(*cobra.Command, []string) error {
			var inside []netip.Prefix
			for _, text := range insideFlag {
				network, err := egress.ParseNetwork("--inside", text)
				if err != nil {
					return usage.Wrap(err)
				}
				inside = append(inside, network)
			}
			rules := gateway.Firewall(inside)
			if namespace != "" {
				if err := catalog.ValidateLabel("--namespace", namespace); err != nil {
					return usage.Wrap(err)
				}
				rules = gateway.NetworkPolicy(namespace, inside)
			}
			if a.MachineReadable() {
				return a.PrintData(map[string]string{"rules": rules})
			}
			if _, err := io.WriteString(a.Out, rules); err != nil {
				return fmt.Errorf("printing the rules: %w", err)
			}
			return nil
		},
	}
	cmd.Flags().StringSliceVar(&insideFlag, "inside", nil, "the networks that stay reachable, separated by commas")
	cmd.Flags().StringVar(&namespace, "namespace", "", "print a NetworkPolicy for the pods of this namespace")
	usage.Required(cmd, "inside")
	return usage.RunsLocally(cmd)
}
