package gateway

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/ingressxds"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/xds/translate/envoy"
)

const (
	defaultCertificates = "/etc/federator/certificates"
	adminSocketName     = "envoy-admin.sock"
	maxSocketPath       = 107 // the limit of Linux for a Unix socket
)

func (a *app) ingressCmd() *cobra.Command {
	cmd := usage.Parent("ingress", "Run the Envoys of a Gateway, which takes traffic from outside")
	cmd.AddCommand(a.ingressBootstrapCmd(), a.ingressDrainCmd(), a.acmeKeyCmd())
	return cmd
}

type ingressFlags struct {
	address, advertise, zone                 string
	svid, secrets, certificates, systemRoots string
	listen                                   []string
	metricsFrom                              metricsFlag
	statusPort                               uint16
	cpu                                      acceptqueue.CPU
}

func (a *app) ingressBootstrapCmd() *cobra.Command {
	var flags ingressFlags
	cmd := &cobra.Command{
		Use:   "bootstrap NAMESPACE/GATEWAY",
		Short: "Print the Envoy bootstrap file of a Gateway",
		Args:  usage.Args(cobra.ExactArgs(1)),
		Long: `Print the bootstrap file that makes an Envoy serve a Gateway of the Gateway API. The Envoy
gets its listeners and routes from the replicas of this region. The file contains no
secrets. Further setup steps are printed on standard error.

On Kubernetes, "federator install --ingress" runs the Envoys of each Gateway instead.
For the gateways between networks, see "federator gateway bootstrap".`,
		Example: `  federator svid issue shop/edge-gateway --renew --out /run/svid &
  federator ingress bootstrap shop/edge --ip 10.0.0.9 > envoy.yaml`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.printIngressBootstrap(cmd.Context(), args[0], &flags)
		},
	}
	f := cmd.Flags()
	f.StringVar(&flags.address, "ip", "", "the IP address at which the replicas reach this machine")
	f.StringSliceVar(&flags.listen, "listen", nil, "the IP address of the listeners, or one of each family, such as 0.0.0.0,:: (default: --ip)")
	f.StringVar(&flags.advertise, "advertise", "", "IP or IPV4,IPV6 for public DNS (default: the Gateway's addresses, or --ip)")
	f.Uint16Var(&flags.statusPort, "status-port", ingress.StatusPort, "the port on --ip for readiness and metrics")
	flags.metricsFrom.add(f)
	f.StringVar(&flags.zone, "zone", "", "the zone of this machine, if its address is in no client network")
	f.StringVar(&flags.certificates, "certificates", defaultCertificates, "the directory with NAMESPACE/NAME/tls.crt, tls.key and ca.crt")
	f.StringVar(&flags.systemRoots, "system-roots", "", "the file with the operating system's CA certificates (default: that of this machine)")
	f.StringVar(&flags.svid, "svid", envoy.DefaultSVID, "the directory of the gateway's own certificate")
	f.StringVar(&flags.secrets, "sds-dir", "", "directory for Envoy's two SDS files and its admin socket (default: that of the certificate)")
	f.Var(&flags.cpu, "cpu", acceptqueue.FlagUsage)
	usage.Required(cmd, "ip")
	return cmd
}

func parseIP(flag, text string) (netip.Addr, error) {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return address, usage.Errorf("--%s %q: expected an IP address without a port, for example 10.0.0.9", flag, text)
	}
	return address.Unmap(), nil
}

func (flags *ingressFlags) node(gateway string) (node ingress.Node, err error) {
	node = ingress.Node{Gateway: gateway, StatusPort: flags.statusPort}
	if node.Address, err = parseIP("ip", flags.address); err != nil {
		return node, err
	}
	if err := advertise(&node, flags.advertise); err != nil {
		return node, err
	}
	for _, text := range flags.listen {
		address, err := parseIP("listen", text)
		if err != nil {
			return node, err
		}
		node.Listen = append(node.Listen, address)
	}
	if len(node.Listen) == 0 {
		node.Listen = []netip.Addr{node.Address}
	}
	node.Secrets = cmp.Or(flags.secrets, flags.svid)
	node.Files = flags.certificates
	node.SystemRoots = cmp.Or(flags.systemRoots, files.SystemRoots(files.DebianRoots))
	for _, path := range []*string{&node.Secrets, &node.Files, &node.SystemRoots} {
		if *path, err = filepath.Abs(*path); err != nil {
			return node, err
		}
	}
	if err := ingressxds.ValidateNode(&node); err != nil {
		return node, usage.Wrap(err)
	}
	if socket := filepath.Join(node.Secrets, adminSocketName); len(socket) > maxSocketPath {
		return node, usage.Errorf("the path of Envoy's admin socket, %.200s, is longer than %d bytes; pass a shorter directory with --sds-dir",
			socket, maxSocketPath)
	}
	return node, nil
}

func (a *app) printIngressBootstrap(ctx context.Context, fullName string, flags *ingressFlags) error {
	namespace, name, _ := strings.Cut(fullName, "/")
	account := ingress.Account(name)
	if !traffic.IsSubdomain(name) || catalog.ValidateIdentities(namespace+"/"+account) != nil {
		return usage.Errorf("gateway %.80q: expected NAMESPACE/NAME of a Gateway, for example shop/edge", fullName)
	}
	node, err := flags.node(name)
	if err != nil {
		return err
	}
	config := &bootstrap.Config{Node: fullName + "@" + node.Address.String(), Locality: catalog.Locality{Zone: flags.zone}, CPU: flags.cpu}
	if config.SVID, err = filepath.Abs(flags.svid); err != nil {
		return err
	}
	if err := a.findIngressReplicas(ctx, fullName, config); err != nil {
		return err
	}
	readers, err := flags.metricsFrom.readers(node.Address, config.Addresses())
	if err != nil {
		return err
	}
	if err := a.prepareDirs(config, node.Secrets, identity.WorkloadID(config.TrustDomain, namespace, account)); err != nil {
		return err
	}
	a.Progress("Save the bootstrap as envoy.yaml, and start Envoy 1.40 or later with:\n  envoy -c envoy.yaml " +
		strings.Join(envoyprocess.IngressFlags(), " "))
	a.Progress(fmt.Sprintf("It is ready when http://%s%s answers 200.",
		netip.AddrPortFrom(node.Address, node.StatusPort), ingress.ReadyPath))
	for _, warning := range unservedAddresses(&node) {
		a.Progress(warning)
	}
	if node.Secrets != config.SVID && strings.HasPrefix(node.Secrets, "/run/") {
		a.Progress("warning: a reboot empties " + node.Secrets + ", and Envoy then does not start; leave out --sds-dir, or choose another one")
	}
	return a.printEnvoyConfig(config.Ingress(node, filepath.Join(node.Secrets, adminSocketName), readers...))
}

// findIngressReplicas adds the region and its xDS servers to b, and warns if they do not know the Gateway.
func (a *app) findIngressReplicas(ctx context.Context, gateway string, b *bootstrap.Config) error {
	var servers *pb.ListXDSServersResponse
	err := a.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		servers, err = pb.NewOperatorClient(conn).ListXDSServers(ctx, &pb.ListXDSServersRequest{})
		if err == nil {
			a.WarnOfUnknownGateway(ctx, conn, gateway)
		}
		return err
	})
	if err != nil {
		return err
	}
	b.Locality.Region = servers.GetRegion()
	return a.addServers(b, servers)
}

func (a *app) ingressDrainCmd() *cobra.Command {
	var dir string
	var period time.Duration
	cmd := &cobra.Command{
		Use:   "drain",
		Short: "Move the traffic off a Gateway's Envoy before it is stopped",
		Args:  usage.Args(cobra.NoArgs),
		Long: `Run this on the machine of a Gateway's Envoy before you stop or restart it. Envoy reports
that it is not ready, so public DNS and load balancers stop sending new clients. It keeps
serving, and closes each HTTP connection after its next response. The command returns
after --wait. Envoy drains until it is restarted.`,
		Example: `  federator ingress drain && systemctl restart envoy`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			if err := ingress.DrainEnvoy(ctx, filepath.Join(dir, adminSocketName)); err != nil {
				return fmt.Errorf("%w; run this command on the gateway's machine as Envoy's user, with the --sds-dir of its bootstrap", err)
			}
			a.Progress(fmt.Sprintf("Envoy is draining. Waiting %s for its clients to move.", period))
			if period > 0 && !wait.For(cmd.Context(), period) {
				return fmt.Errorf("stopped waiting, and Envoy keeps draining: %w", cmd.Context().Err())
			}
			return a.PrintResult(map[string]bool{"draining": true}, "You can stop Envoy now.")
		},
	}
	cmd.Flags().StringVar(&dir, "sds-dir", envoy.DefaultSVID, "the directory of Envoy's admin socket: --sds-dir of its bootstrap, or else --svid")
	cmd.Flags().DurationVar(&period, "wait", time.Minute, "how long to wait for the clients to move")
	usage.Within(cmd, "wait", &period, 0, time.Hour)
	return usage.RunsLocally(cmd)
}
