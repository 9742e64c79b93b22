package gateway

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/egressxds"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

func (a *app) egressCmd() *cobra.Command {
	cmd := usage.Parent("egress", "Run egress gateways, and list their exit addresses")
	cmd.AddCommand(a.egressAddressesCmd(), a.egressBootstrapCmd(), a.egressFirewallCmd())
	return cmd
}

type egressFlags struct {
	address, source, service, svid, secrets, admin string
	metricsFrom                                    metricsFlag
	cpu                                            acceptqueue.CPU
}

func (a *app) egressBootstrapCmd() *cobra.Command {
	var flags egressFlags
	cmd := &cobra.Command{
		Use:   "bootstrap",
		Short: "Print the Envoy bootstrap file of an egress gateway",
		Args:  usage.Args(cobra.NoArgs),
		Long: `Print the bootstrap file that makes an Envoy carry the calls of the EgressGateways that
name its service. The file contains no secrets. The command also writes Envoy's two SDS
files, by default into the certificate's directory, which it creates. Further setup steps
are printed on standard error.

On Kubernetes, "federator install --egress-gateway" runs the Envoys instead.`,
		Example: `  federator svid issue federator-system/federator-egress --renew --out /run/svid &
  federator egress bootstrap --ip 10.0.0.9 --source-ip 203.0.113.7 > envoy.yaml`,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.printEgressBootstrap(cmd.Context(), &flags) },
	}
	f := cmd.Flags()
	f.StringVar(&flags.address, "ip", "", "the IP address that the gateway listens on, and that sidecars reach")
	f.StringVar(&flags.source, "source-ip", "", "the address of this machine from which it connects to servers (default: that of the route)")
	f.StringVar(&flags.service, "service", gateway.DefaultService, "the gateway's service and identity, as NAMESPACE/NAME")
	f.StringVar(&flags.svid, "svid", envoy.DefaultSVID, "the directory of the gateway's certificate")
	f.StringVar(&flags.secrets, "sds-dir", "", "directory for Envoy's two SDS files and its admin socket (default: that of the certificate)")
	f.StringVar(&flags.admin, "admin", "", adminUsage)
	f.Var(&flags.cpu, "cpu", "the CPU that Envoy can use, such as 500m; below 2, it shortens its queue of new tunnels (default 2)")
	flags.metricsFrom.add(f)
	usage.Required(cmd, "ip")
	return cmd
}

func (flags *egressFlags) node() (node egressxds.Node, err error) {
	if node.Address, err = parseIP("ip", flags.address); err != nil {
		return node, err
	}
	if flags.source != "" {
		if node.Source, err = parseIP("source-ip", flags.source); err != nil {
			return node, err
		}
	}
	if node.Secrets, err = filepath.Abs(cmp.Or(flags.secrets, flags.svid)); err != nil {
		return node, err
	}
	if err := node.Validate(); err != nil {
		return node, usage.Wrap(err)
	}
	return node, nil
}

func (a *app) printEgressBootstrap(ctx context.Context, flags *egressFlags) error {
	service, err := catalog.ParseServiceName(flags.service)
	if err != nil {
		return usage.Errorf("--service: %w", err)
	}
	node, err := flags.node()
	if err != nil {
		return err
	}
	admin, err := a.chooseAdmin(flags.admin, tunnel.AdminSocket(node.Secrets, node.Address))
	if err != nil {
		return err
	}
	config := &bootstrap.Config{Node: "egress@" + node.Address.String(), CPU: flags.cpu}
	if config.SVID, err = filepath.Abs(flags.svid); err != nil {
		return err
	}
	err = a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) error {
		servers, err := agent.ListXDSServers(ctx, &pb.ListXDSServersRequest{})
		if err != nil {
			return err
		}
		return a.addServers(config, servers)
	})
	if err != nil {
		return err
	}
	readers, err := flags.metricsFrom.readers(node.Address, config.Addresses())
	if err != nil {
		return err
	}
	node.MetricsFrom = translate.Freeze(readers)
	if err := a.prepareDirs(config, node.Secrets, identity.WorkloadID(config.TrustDomain, service.Namespace, service.Name)); err != nil {
		return err
	}
	hostPrefix := netip.PrefixFrom(node.Address, node.Address.BitLen())
	a.Progress(fmt.Sprintf("Create a token for the gateway's machine, and copy it there:\n"+
		"  federator svid token create %s --service %[1]s --cidr %s > egress.token", service, hostPrefix))
	run := fmt.Sprintf("--join egress.token --service %s --ip %s --port tunnel=%d --check http:%d%s -- envoy -c envoy.yaml",
		service, node.Address, gateway.TunnelPort, gateway.StatusPort, tunnel.ReadyPath)
	words := append([]string{"federator", "run", run}, envoyprocess.GatewayFlags()...)
	a.Progress("Save the bootstrap as envoy.yaml. Start Envoy 1.40 or later, and register it, with:\n  " + strings.Join(words, " "))
	a.Progress(fmt.Sprintf("Allow TCP from the sidecars to %s.", netip.AddrPortFrom(node.Address, gateway.TunnelPort)))
	return a.printEnvoyConfig(config.Egress(node, admin))
}
