package service

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/xds/translate/envoy"
)

// bootstrapFlags describe an xDS client, for "xds bootstrap" and "mesh".
type bootstrapFlags struct {
	svid, node, from string
	language, relay  string
	envoy            envoyFlags
}

func (a *app) xdsBootstrapCmd() *cobra.Command {
	var flags bootstrapFlags
	cmd := &cobra.Command{
		Use: "bootstrap", Short: "Print the xDS bootstrap file for gRPC or Envoy", Args: usage.Args(cobra.NoArgs),
		Long: `Print the xDS bootstrap file for a gRPC client or server, or for Envoy. The file contains
no secrets. It refers to the directory of the workload's certificate. Further setup steps
are printed on standard error.

gRPC for Java and Node cannot use the default bootstrap, and Java reports only a TLS
error. Python and C++ can, but then never connect if they start while no replica runs.
Pass --language for all of these.`,
		Example: `  federator xds bootstrap > bootstrap.json    # GRPC_XDS_BOOTSTRAP=bootstrap.json
  federator xds bootstrap --language java > bootstrap.json
  federator xds bootstrap --envoy --forward 5432=db.shop > envoy.yaml`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			b, err := a.bootstrap(cmd.Context(), &flags)
			switch {
			case err != nil:
				return err
			case flags.envoy.enabled:
				return a.printEnvoy(b, &flags.envoy)
			}
			return a.printGRPC(b, &flags)
		},
	}
	f := cmd.Flags()
	f.StringVar(&flags.svid, "svid", envoy.DefaultSVID, "the directory of the workload's certificate")
	f.StringVar(&flags.node, "node", "workload", "a name for the client in \"xds clients\"")
	f.StringVar(&flags.from, "from", "", "REGION[/ZONE] of the client, if its address is in no known client network (default: its replica's region)")
	f.StringVar(&flags.relay, "relay", "", "connect through \"xds relay\" at this [IP:]PORT (default: "+defaultRelay+" for Java and Node)")
	f.StringVar(&flags.envoy.secrets, "sds-dir", "", "directory for Envoy's two SDS files (default: that of the certificate)")
	flags.addClientKindFlags(cmd)
	usage.Exclusive(cmd, "envoy", "relay")
	return cmd
}

func (flags *bootstrapFlags) addClientKindFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&flags.language, "language", "go", "language of the gRPC library: go, cpp, python, java or node")
	flags.envoy.flags(cmd)
	usage.Exclusive(cmd, "envoy", "language")
	usage.Before(cmd, func() error {
		flags.language = strings.ToLower(flags.language)
		if !slices.Contains([]string{"go", "cpp", "c++", "python", "java", "node"}, flags.language) {
			return fmt.Errorf("--language %q: expected go, cpp, python, java or node", flags.language)
		}
		return nil
	})
}

func (flags *bootstrapFlags) needsRelay() bool {
	return flags.language == "java" || flags.language == "node"
}

// bootstrap asks an agent where its region serves xDS.
func (a *app) bootstrap(ctx context.Context, flags *bootstrapFlags) (*bootstrap.Config, error) {
	var r *pb.ListXDSServersResponse
	err := a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) (err error) {
		r, err = agent.ListXDSServers(ctx, &pb.ListXDSServersRequest{})
		return err
	})
	if err != nil {
		return nil, err
	}
	b := &bootstrap.Config{TrustDomain: r.GetTrustDomain(), Node: cmp.Or(flags.node, "workload"), Language: flags.language}
	b.Locality, err = catalog.ParseLocality(flags.from)
	if flags.from != "" && (err != nil || !slices.Contains(r.GetRegions(), b.Locality.Region)) {
		return nil, usage.Errorf("--from %q: expected REGION[/ZONE] with one of %s", flags.from, strings.Join(r.GetRegions(), ", "))
	}
	for _, s := range r.GetServers() {
		if s.GetAddress() != "" && s.GetError() == "" {
			b.Servers = append(b.Servers, s)
		} else {
			a.Progress(output.Sanitize("Left out: replica " + s.GetReplica() + " " + cmp.Or(s.GetError(), "has xDS turned off")))
		}
	}
	if len(b.Servers) == 0 {
		return nil, fmt.Errorf("expected a replica of region %s that serves xDS, found none; start the agents with --xds-port (listen.xdsPort), which defaults to 7444 only if the peer port is 7443", r.GetRegion())
	}
	if b.SVID, err = filepath.Abs(flags.svid); err != nil {
		return nil, err
	}
	onKubernetes := len(a.Connection.Contexts) > 0 // --context was passed
	if _, err := os.Stat(filepath.Join(b.SVID, svid.CertificateFile)); err != nil && !onKubernetes {
		a.Progress("The workload needs its certificate where it runs:\n  federator svid issue NAMESPACE/ACCOUNT --renew --out " + output.ShellQuote(b.SVID))
	}
	return b, nil
}

func (a *app) printGRPC(b *bootstrap.Config, flags *bootstrapFlags) error {
	if flags.relay == "" && !flags.needsRelay() {
		if !b.ReachesAllReplicas() {
			a.Progress("warning: this bootstrap depends on replica " + output.Sanitize(b.Servers[0].GetReplica()) +
				". It can lead to all replicas only if they have the same DNS zone. Otherwise, pass --relay.")
		}
		return a.PrintData(b.GRPC())
	}
	at, err := localAddress("--relay", cmp.Or(flags.relay, defaultRelay))
	if err != nil {
		return err
	}
	if !at.Addr().IsLoopback() {
		return usage.Errorf("--relay %s: expected a loopback address, because the connection to the relay is in plaintext", at)
	}
	a.Progress(fmt.Sprintf("Run beside the workload:\n  federator xds relay --listen %s --svid %s --server %s",
		output.ShellQuote(at.String()), output.ShellQuote(b.SVID), output.ShellQuote(strings.Join(b.Addresses(), ","))))
	if flags.language == "node" {
		a.Progress("A Node server accepts mTLS only with GRPC_XDS_EXPERIMENTAL_RBAC=true; without it, it cannot enforce who may call.")
	}
	return a.PrintData(b.GRPCByRelay(at))
}

// localAddress reads [IP:]PORT; without an IP it is on loopback.
func localAddress(flag, text string) (netip.AddrPort, error) {
	full := strings.TrimPrefix(text, "localhost:")
	if !strings.Contains(full, ":") {
		full = "127.0.0.1:" + full
	}
	at, err := netip.ParseAddrPort(full)
	if err != nil || at.Port() == 0 {
		return at, usage.Errorf("%s %q: expected PORT or IP:PORT, for example 127.0.0.1:15001", flag, text)
	}
	return at, nil
}
