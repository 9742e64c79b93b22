package service

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/xds/relay"
	"github.com/federator/federator/xds/summary"
	"github.com/federator/federator/xds/translate/envoy"
)

// defaultRelay is the address of "xds relay", which adds the client certificate for the gRPC libraries of Java and Node.
const defaultRelay = "127.0.0.1:15010"

func (a *app) xdsCmd() *cobra.Command {
	cmd := usage.Parent("xds", "Configure and inspect proxyless gRPC and Envoy clients")
	cmd.AddCommand(a.xdsBootstrapCmd(), a.xdsClientsCmd(), a.xdsConfigCmd(), a.xdsRelayCmd())
	return cmd
}

func (a *app) xdsClientsCmd() *cobra.Command {
	return cli.List(a.App, "clients", "List the xDS clients of this region and their state", cobra.NoArgs, pb.OperatorClient.ListXDSClients,
		func([]string) *pb.ListXDSClientsRequest { return &pb.ListXDSClientsRequest{Page: &pb.Page{}} },
		func(p *output.Printer, r *pb.ListXDSClientsResponse) {
			p.Heading("ID", "IDENTITY", "NODE", "ADDRESS", "PLACE", "KIND", "ROLE", "TARGETS", "TLS", "REPORTS", "AGE", "HOLDS", "STATE")
			for _, c := range r.GetClients() {
				resourceCounts, state := describeSubscriptions(c)
				age := output.Duration(max(0, time.Since(c.GetSince().AsTime())).Round(time.Second))
				p.Row(c.GetId(), shortIdentity(c.GetIdentity()), c.GetNode(), c.GetAddress(), c.GetLocality(), c.GetUserAgent(),
					c.GetRole(), xdsTargets(c), c.GetTls(), c.GetLoadReports(), age, resourceCounts, state)
			}
			for _, gap := range r.GetGaps() {
				p.Line("Not listed: %s", gap)
			}
		})
}

// xdsTargets lists the first targets of a stream; "--output json" has more.
func xdsTargets(c *pb.XDSClient) string {
	names := lists.Map(c.GetTargets()[:min(len(c.GetTargets()), 2)], (*pb.XDSTarget).GetName)
	if more := int(c.GetTargetCount()) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("+%d", more))
	}
	return strings.Join(names, ",")
}

func describeSubscriptions(c *pb.XDSClient) (resourceCounts, state string) {
	var counts, problems []string
	for _, s := range c.GetSubscriptions() {
		counts = append(counts, s.GetType()+":"+output.Count(s.GetResources()))
		switch {
		case len(s.GetRefused()) > 0:
			problems = append(problems, fmt.Sprintf("refused %s %s: %s", s.GetType(), strings.Join(s.GetRefused(), ", "), s.GetReason()))
		case len(s.GetUnknown()) > 0:
			problems = append(problems, "no such service or port: "+strings.Join(s.GetUnknown(), ", "))
		case s.GetState() == "pending":
			problems = append(problems, s.GetType()+" pending")
		}
	}
	return strings.Join(counts, " "), cmp.Or(strings.Join(problems, "; "), "acknowledged")
}

func (a *app) xdsConfigCmd() *cobra.Command {
	request := &pb.XDSConfigRequest{}
	var summarize bool
	cmd := &cobra.Command{
		Use: "config", Short: "Show the xDS resources that a client receives", Args: usage.Args(cobra.NoArgs),
		Example: `  federator xds config --for shop/frontend --summary
  federator xds config --for shop/frontend --name checkout`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				r, err := agent.GetXDSConfig(ctx, request)
				if err != nil {
					return err
				}
				if summarize {
					return a.printXDSSummary(r)
				}
				var clients []bootstrap.Document
				for _, c := range r.GetClients() {
					resources := []json.RawMessage{}
					for _, text := range c.GetResources() {
						resources = append(resources, json.RawMessage(text))
					}
					clients = append(clients, bootstrap.Document{"id": c.GetId(), "resources": resources})
				}
				return a.PrintData(bootstrap.Document{"clients": clients})
			})
		},
	}
	cmd.Flags().StringVar(&request.Client, "for", "", "the client's ID, identity, node or address, as \"xds clients\" lists them")
	cmd.Flags().StringVar(&request.Name, "name", "", "show only resources whose name contains this text")
	cmd.Flags().BoolVar(&summarize, "summary", false, "print a table with one line for each resource")
	usage.Required(cmd, "for")
	return cmd
}

func (a *app) printXDSSummary(r *pb.XDSConfigResponse) error {
	var clients []bootstrap.Document
	var rows [][]any
	for _, c := range r.GetClients() {
		summaries := []summary.Summary{}
		for _, text := range c.GetResources() {
			s, err := summary.Summarize(text)
			if err != nil {
				return fmt.Errorf("%w; run the command without --summary, or use the replicas' version of federator", err)
			}
			summaries = append(summaries, s)
			rows = append(rows, []any{c.GetId(), s.Type, s.Name, s.TLS, s.Detail})
		}
		clients = append(clients, bootstrap.Document{"id": c.GetId(), "resources": summaries})
	}
	if a.MachineReadable() {
		return a.PrintData(bootstrap.Document{"clients": clients})
	}
	return a.Print(r, func(p *output.Printer) {
		p.Heading("CLIENT", "TYPE", "NAME", "TLS", "DETAIL")
		for _, row := range rows {
			p.Row(row...)
		}
	})
}

func (a *app) xdsRelayCmd() *cobra.Command {
	var r relay.Relay
	var listen string
	cmd := &cobra.Command{
		Use: "relay", Short: "Relay the xDS connections of Java and Node clients", Args: usage.Args(cobra.NoArgs), Annotations: usage.WithLocal(nil),
		Long: `Run this next to a program whose gRPC library cannot present a client certificate to its
control plane. The relay accepts xDS connections on loopback and forwards them over mTLS
to any available replica. The program's own calls do not pass through it.
"xds bootstrap --language java" prints the command to run.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			at, err := localAddress("--listen", listen)
			if err != nil {
				return err
			}
			for _, server := range r.Servers {
				if _, _, err := net.SplitHostPort(server); err != nil {
					return usage.Errorf("--server %q: expected HOST:PORT of a replica's xDS, for example 10.0.0.5:7444", server)
				}
			}
			l, err := relay.Listen(at)
			if err != nil {
				return fmt.Errorf("--listen: %w", err)
			}
			r.Log = a.Logger(cli.Log{Level: "info", Format: "text"})
			r.Log.Info("relaying xDS", "listen", at, "servers", strings.Join(r.Servers, ","))
			r.Serve(cmd.Context(), l)
			return nil
		},
	}
	cmd.Flags().StringVar(&listen, "listen", defaultRelay, "the loopback [IP:]PORT that the bootstrap names")
	cmd.Flags().StringSliceVar(&r.Servers, "server", nil, "HOST:PORT of a replica's xDS, repeatable")
	cmd.Flags().StringVar(&r.SVID, "svid", envoy.DefaultSVID, "the directory of the workload's certificate")
	usage.Required(cmd, "server")
	return cmd
}
