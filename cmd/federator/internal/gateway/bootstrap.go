package gateway

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

type bootstrapFlags struct {
	address, name, svid, secrets, admin string
	advertise                           []string
	metricsFrom                         metricsFlag
	cpu                                 acceptqueue.CPU
}

func (a *app) bootstrapCmd() *cobra.Command {
	var flags bootstrapFlags
	cmd := &cobra.Command{
		Use: "bootstrap", Short: "Print the Envoy bootstrap file of a gateway", Args: usage.Args(cobra.NoArgs),
		Long: `Print the bootstrap file that makes an Envoy a gateway of this region. Gateways carry the
traffic between clusters in separate networks. The file contains no secrets. Further
setup steps are printed on standard error.

On Kubernetes, "federator install --network NAME" sets up the gateways instead.`,
		Example: `  federator svid issue federator-system/federator-gateway --renew --out /run/svid &
  federator gateway bootstrap --ip 10.0.0.9 --advertise 203.0.113.7:7445 > envoy.yaml`,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.printBootstrap(cmd.Context(), &flags) },
	}
	f := cmd.Flags()
	f.StringVar(&flags.address, "ip", "", "the IP address that the gateway listens on, and that its own network reaches")
	f.StringSliceVar(&flags.advertise, "advertise", nil, "HOST:PORT at which other networks reach its port 7445, repeatable (default: --ip, with port 7445)")
	f.StringVar(&flags.name, "name", "", "a name that is unique in the region (default: derived from --ip)")
	f.StringVar(&flags.svid, "svid", envoy.DefaultSVID, "the directory of the gateway's certificate")
	f.StringVar(&flags.secrets, "sds-dir", "", "directory for Envoy's two SDS files and its admin socket (default: that of the certificate)")
	f.StringVar(&flags.admin, "admin", "", adminUsage)
	f.Var(&flags.cpu, "cpu", acceptqueue.FlagUsage)
	flags.metricsFrom.add(f)
	usage.Required(cmd, "ip")
	return cmd
}

func (flags *bootstrapFlags) gateway() (eastwestxds.Gateway, error) {
	address, err := parseIP("ip", flags.address)
	if err != nil {
		return eastwestxds.Gateway{}, err
	}
	g := eastwestxds.Gateway{Name: flags.name, Address: address, Advertise: flags.advertise}
	switch {
	case g.Name != "": // --name was passed
	case g.Address.Is4():
		g.Name = "gateway-" + strings.ReplaceAll(g.Address.String(), ".", "-")
	default:
		g.Name = "gateway-" + hex.EncodeToString(g.Address.AsSlice())
	}
	if len(g.Advertise) == 0 {
		g.Advertise = []string{netip.AddrPortFrom(g.Address, catalog.GatewayTunnelPort).String()}
	}
	if err := g.Validate(); err != nil {
		return g, usage.Wrap(err)
	}
	return g, nil
}

func (a *app) printBootstrap(ctx context.Context, flags *bootstrapFlags) error {
	gateway, err := flags.gateway()
	if err != nil {
		return err
	}
	config := &bootstrap.Config{CPU: flags.cpu}
	if config.SVID, err = filepath.Abs(flags.svid); err != nil {
		return err
	}
	sdsDir, err := filepath.Abs(cmp.Or(flags.secrets, flags.svid))
	if err != nil {
		return err
	}
	admin, err := a.chooseAdmin(flags.admin, tunnel.AdminSocket(sdsDir, gateway.Address))
	if err != nil {
		return err
	}
	id, err := a.findReplicas(ctx, config)
	if err != nil {
		return err
	}
	readers, err := flags.metricsFrom.readers(gateway.Address, config.Addresses())
	if err != nil {
		return err
	}
	gateway.MetricsFrom = translate.Freeze(readers)
	if err := a.prepareDirs(config, sdsDir, id); err != nil {
		return err
	}
	a.Progress("Save the bootstrap as envoy.yaml, and start Envoy 1.40 or later with:\n  envoy -c envoy.yaml " +
		strings.Join(envoyprocess.GatewayFlags(), " "))
	a.Progress(fmt.Sprintf("Allow TCP from the gateways of other networks to %s, and from this network to ports %d, %d and %d-%d of %s.",
		strings.Join(gateway.Advertise, " and "), catalog.GatewayProbePort, catalog.GatewayStatusPort,
		catalog.FirstLanePort, catalog.LastLanePort, gateway.Address))
	if gateway.Address.IsLoopback() || slices.ContainsFunc(gateway.Advertise, isLoopback) {
		a.Progress("warning: other machines cannot reach a loopback address; check --ip and --advertise")
	}
	return a.printEnvoyConfig(config.Gateway(gateway, sdsDir, admin))
}

// printEnvoyConfig prints a bootstrap as YAML, unless the user asked for JSON.
func (a *app) printEnvoyConfig(config any) error {
	format := output.YAML
	if a.MachineReadable() {
		format = a.Format
	}
	text, err := output.Encode(config, format)
	if err == nil {
		_, err = a.Out.Write(text)
	}
	return err
}

func isLoopback(address string) bool {
	at, err := netip.ParseAddrPort(address)
	return err == nil && at.Addr().IsLoopback()
}

// findReplicas adds the xDS servers of the agent's region to b, and returns the identity that they require of a gateway.
func (a *app) findReplicas(ctx context.Context, b *bootstrap.Config) (identity.ID, error) {
	var servers *pb.ListXDSServersResponse
	err := a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) (err error) {
		servers, err = agent.ListXDSServers(ctx, &pb.ListXDSServersRequest{})
		return err
	})
	if err != nil {
		return identity.ID{}, err
	}
	if err := a.addServers(b, servers); err != nil {
		return identity.ID{}, err
	}
	id, err := identity.ParseIDString(b.Servers[0].GetGatewayIdentity())
	if err != nil {
		return id, fmt.Errorf("replica %s does not serve gateways", output.Sanitize(b.Servers[0].GetReplica()))
	}
	// Replicas in other clusters of the region can have another namespace, and would refuse the gateway.
	b.Servers = slices.DeleteFunc(b.Servers, func(s *pb.XDSServer) bool {
		wouldRefuse := s.GetGatewayIdentity() != id.String()
		if wouldRefuse {
			a.Progress(output.Sanitize("Left out: replica " + s.GetReplica() + " requires another identity of its gateways"))
		}
		return wouldRefuse
	})
	return id, nil
}

// addServers adds the trust domain to b, and the replicas that serve xDS.
func (a *app) addServers(b *bootstrap.Config, servers *pb.ListXDSServersResponse) error {
	b.TrustDomain = servers.GetTrustDomain()
	for _, s := range servers.GetServers() {
		if s.GetAddress() != "" && s.GetError() == "" {
			b.Servers = append(b.Servers, s)
		} else {
			a.Progress(output.Sanitize("Left out: replica " + s.GetReplica() + " " + cmp.Or(s.GetError(), "has xDS turned off")))
		}
	}
	if len(b.Servers) == 0 {
		return fmt.Errorf("a gateway gets its configuration by xDS, which no replica of region %s serves; "+
			"start the agents with --xds-port (listen.xdsPort), which defaults to 7444 only if the peer port is 7443",
			servers.GetRegion())
	}
	return nil
}

// prepareDirs creates the certificate's directory and writes the SDS files. It fails if it finds a certificate that is not for
// id. The certificate may be missing or unreadable, because Envoy can run on another machine or as another user.
func (a *app) prepareDirs(config *bootstrap.Config, sdsDir string, id identity.ID) error {
	issue := fmt.Sprintf("federator svid issue %s/%s --renew --out %s", id.Namespace, id.Name, output.ShellQuote(config.SVID))
	switch leaf, err := svid.Load(config.SVID, id); {
	case err != nil && !errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; give the gateway a directory of its own, and run: federator svid issue %s/%s --renew --out DIR", err, id.Namespace, id.Name)
	case leaf == nil:
		a.Progress("The gateway needs its certificate where it runs:\n  " + issue)
	}
	_ = files.MakePublicDir(config.SVID) // Envoy watches it, and exits with a clear error if it is missing
	return a.SaveEnvoySecrets(sdsDir, config.EnvoySecrets())
}
