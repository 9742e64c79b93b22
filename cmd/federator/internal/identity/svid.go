package identity

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/kube/podtoken"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/svid"
)

func (a *app) svidCmd() *cobra.Command {
	cmd := usage.Parent("svid", "Issue SPIFFE identities (SVIDs) to workloads")
	for _, local := range []*cobra.Command{a.svidFetchCmd(), a.svidServeCmd(), a.svidJWTCmd(), a.svidCheckCmd()} {
		local.Annotations = usage.WithLocal(local.Annotations)
		cmd.AddCommand(local)
	}
	cmd.AddCommand(a.svidIssueCmd(), a.svidTokenCmd(), a.svidTrustCmd())
	return cmd
}

// podTrust holds the settings with which a pod finds and verifies the replicas of its cluster.
type podTrust struct {
	trustDomain, region, cluster string
	pins, agents                 []string
	tokenFile                    string
	// audience replaces the token audience of the trust domain, if it is set.
	audience string
}

func (p *podTrust) flags(f *pflag.FlagSet, env func(string) string) {
	f.StringVar(&p.trustDomain, "trust-domain", env("FEDERATOR_TRUST_DOMAIN"), "the trust domain (env FEDERATOR_TRUST_DOMAIN)")
	f.StringVar(&p.region, "region", env("FEDERATOR_REGION"), "the region of the pod's cluster (env FEDERATOR_REGION)")
	f.StringVar(&p.cluster, "cluster", env("FEDERATOR_CLUSTER"), "the pod's cluster (env FEDERATOR_CLUSTER)")
	f.StringSliceVar(&p.pins, "pin", splitCommas(env("FEDERATOR_PINS")), "the SHA-256 hash of a root's public key, in hex, repeatable (env FEDERATOR_PINS, comma-separated)")
	f.StringSliceVar(&p.agents, "agent", splitCommas(cmp.Or(env("FEDERATOR_AGENTS"), "federator-peers.federator-system.svc:7443")), "HOST:PORT of replicas of the pod's cluster, repeatable (env FEDERATOR_AGENTS, comma-separated)")
	f.StringVar(&p.tokenFile, "token-file", "/var/run/secrets/federator/token", "the pod's projected token; it is read again for each request")
}

func splitCommas(text string) []string {
	return slices.DeleteFunc(strings.Split(text, ","), func(s string) bool { return s == "" })
}

func checkAgents(agents []string) error {
	for _, agent := range agents {
		if host, _, err := net.SplitHostPort(agent); err != nil || host == "" {
			return usage.Errorf("--agent %q: expected HOST:PORT, for example federator-peers.federator-system.svc:7443", agent)
		}
	}
	return nil
}

// check validates the settings and returns the parsed pins.
func (p *podTrust) check() (pins []identity.KeyID, err error) {
	errs := []error{identity.ValidateTrustDomain(p.trustDomain), catalog.ValidateLabel("--region", p.region), catalog.ValidateCluster(p.cluster)}
	for _, text := range p.pins {
		pin, err := identity.ParseKeyID(text)
		pins = append(pins, pin)
		errs = append(errs, err)
	}
	if err := checkAgents(p.agents); err != nil {
		return nil, err
	}
	if len(p.agents) == 0 {
		return nil, usage.Errorf("--agent: expected HOST:PORT of at least one replica")
	}
	if len(pins) == 0 {
		errs = append(errs, errors.New("--pin is required to verify the replicas' certificates"))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, usage.Errorf("the pod's trust settings are missing or invalid: %w; run \"federator svid trust\" against the pod's cluster, and set the environment from its output", err)
	}
	return pins, nil
}

// readToken reads the pod's token, checks that its claims make it safe to send, and returns it with the pod's identity.
func (p *podTrust) readToken(now time.Time) (string, identity.ID, error) {
	audience := cmp.Or(p.audience, podtoken.Audience(p.trustDomain))
	b, err := files.Read(p.tokenFile, podtoken.MaxToken+2) // allows for a final CR LF
	if err != nil {
		return "", identity.ID{}, fmt.Errorf("the pod's token: %w; mount a projected volume with a serviceAccountToken of audience %s, and pass its path with --token-file", err, audience)
	}
	token := strings.TrimSpace(string(b))
	claims, err := podtoken.Read(token)
	if err == nil {
		// The kubelet replaces a token that has expired, but not one with the wrong claims.
		if err = claims.Check(audience, now); err != nil && now.Before(claims.Expires) {
			err = permanentError{err}
		}
	}
	if err != nil {
		return "", identity.ID{}, fmt.Errorf("the pod's token %s: %w", p.tokenFile, err)
	}
	return token, identity.WorkloadID(p.trustDomain, claims.Namespace, claims.ServiceAccount), nil
}

func (a *app) svidFetchCmd() *cobra.Command {
	var auth authFlags
	var output svidFiles
	cmd := &cobra.Command{
		Use: "fetch", Short: "Fetch a pod's or machine's certificate into a directory", Args: usage.Args(cobra.NoArgs),
		Long: `Fetch a workload's certificate, and atomically write these files:

  svid.pem    the certificate and its intermediate
  key.pem     the private key, with mode 0600
  bundle.pem  the roots of the trust domain

In a pod, run the command as an init container, or with --renew as a sidecar. It
authenticates with the pod's projected service account token, which it sends only to
replicas of the same cluster. The private key never leaves the pod.

On a machine, pass --state, and --join with a token from "federator svid token create".`,
		Example: `  federator svid fetch --out /run/svid
  federator svid fetch --out /run/svid --renew
  federator svid fetch --out /run/svid --renew --join token --state /var/lib/federator-db`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			keeper, err := a.svidKeeper(output)
			if err != nil {
				return err
			}
			client, machine, err := a.authenticate(cmd.Context(), auth, startup{log: keeper.Log, longRunning: output.renew})
			if err != nil {
				return ignoreStop(cmd.Context(), output.renew, err)
			}
			if output.renew {
				defer followReplicas(cmd.Context(), machine, keeper.Log)()
			}
			keeper.ID, keeper.Fetch = client.id, client.fetch
			return a.keepSVID(cmd.Context(), keeper, output.renew)
		},
	}
	auth.flags(cmd, a.Env)
	output.flags(cmd, "")
	usage.Required(cmd, "out")
	return cmd
}

// fetcher requests certificates from the replicas of the pod's cluster.
type fetcher struct {
	podTrust
	// pins are the configured hashes of the root keys. learned holds those of the last response, which follow rotations.
	pins    []identity.KeyID
	learned atomic.Pointer[[]identity.KeyID]
	names   *lastAnswers
	// failures counts failed requests. The address list is rotated by this number, so that a retry starts elsewhere.
	failures atomic.Uint32
}

// fetcher returns a fetcher, and the identity for which it requests certificates.
func (p *podTrust) fetcher() (*fetcher, identity.ID, error) {
	pins, err := p.check()
	if err != nil {
		return nil, identity.ID{}, err
	}
	f := &fetcher{podTrust: *p, pins: pins, names: newLastAnswers(net.DefaultResolver.LookupHost)}
	f.learned.Store(&pins)
	_, id, err := p.readToken(time.Now())
	return f, id, err
}

func (f *fetcher) replicas(ctx context.Context) (enroll.Replicas, error) {
	addresses, err := svid.Agents(ctx, f.names.lookupHost, rand.Shuffle, f.agents)
	if err != nil {
		return enroll.Replicas{}, err
	}
	return enroll.Replicas{TrustDomain: f.trustDomain, Region: f.region, Pins: *f.learned.Load(), Addresses: rotated(addresses, f.failures.Load())}, nil
}

func (f *fetcher) certify(ctx context.Context, key crypto.Signer) (*enroll.SVID, error) {
	token, id, err := f.readToken(time.Now())
	if err != nil {
		return nil, err
	}
	replicas, err := f.replicas(ctx)
	if err != nil {
		return nil, err
	}
	got, err := newJoiner().FetchSVID(ctx, enroll.SVIDRequest{
		ID: id, Region: f.region, Cluster: f.cluster, Pins: f.pins, Learned: replicas.Pins, Addresses: replicas.Addresses, Token: token, Key: key,
	})
	if err == nil {
		f.learned.Store(&got.Pins)
	}
	return got, err
}

func (a *app) svidTrustCmd() *cobra.Command {
	var namespace string
	cmd := a.Ask("trust", "Print the ConfigMap that pods need to verify this cluster's replicas", cobra.NoArgs,
		func(ctx context.Context, agent pb.OperatorClient, _ []string) (proto.Message, output.Show, error) {
			r, err := agent.GetTrust(ctx, &pb.GetTrustRequest{})
			return r, func(p *output.Printer) {
				p.Line("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: federator-trust")
				if namespace != "" {
					p.Line("  namespace: %q", namespace)
				}
				p.Line("data:")
				p.Line("  FEDERATOR_TRUST_DOMAIN: %q", r.GetTrustDomain())
				p.Line("  FEDERATOR_REGION: %q", r.GetRegion())
				p.Line("  FEDERATOR_CLUSTER: %q", r.GetCluster())
				p.Line("  FEDERATOR_PINS: %q", strings.Join(r.GetPins(), ","))
			}, err
		})
	cmd.Long = `Print the ConfigMap federator-trust. Apply it to each namespace whose pods fetch certificates.

It contains the trust domain, the region, the cluster, and the SHA-256 hash of the root's
public key, which pods use to verify the replicas. It contains no secrets, but you must get
it over a trusted channel. Both --context and "kubectl exec" use the cluster's API server.`
	cmd.Example = `  federator svid trust --context us-west | kubectl --context us-west -n shop apply -f -`
	cmd.Flags().StringVar(&namespace, "namespace", "", "the namespace to set in the ConfigMap")
	return cmd
}
