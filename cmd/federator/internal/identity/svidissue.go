package identity

import (
	"context"
	"crypto"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/svid"
)

func (a *app) svidIssueCmd() *cobra.Command {
	var files svidFiles
	var ttl time.Duration
	cmd := &cobra.Command{
		Use: "issue NAMESPACE/ACCOUNT", Short: "Issue a certificate to a workload on a machine", Args: usage.Args(cobra.ExactArgs(1)),
		Long: `Generate a key locally, and have a voter sign a certificate for
spiffe://TRUST-DOMAIN/ns/NAMESPACE/sa/ACCOUNT. The command writes the same files as
"svid fetch". It requires the admin role, and is recorded in the audit trail.`,
		Example: `  federator svid issue shop/frontend --out /run/svid --renew
  federator svid issue shop/db --renew --owner postgres --reload 'systemctl reload postgresql'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			keeper, err := a.svidKeeper(files)
			if err != nil {
				return err
			}
			if keeper.ID, err = a.workloadID(cmd.Context(), args[0], startup{log: keeper.Log, longRunning: files.renew}); err != nil {
				return ignoreStop(cmd.Context(), files.renew, err)
			}
			keeper.Fetch = func(ctx context.Context, key crypto.Signer) (svid.Fetched, error) {
				return a.signSVID(ctx, keeper.ID, key, ttl)
			}
			return a.keepSVID(cmd.Context(), keeper, files.renew)
		},
	}
	files.flags(cmd, envoyprocess.DefaultSVID)
	cmd.Flags().DurationVar(&ttl, "ttl", identity.MaxWorkloadTTL, "the certificate's lifetime")
	usage.Within(cmd, "ttl", &ttl, identity.MinWorkloadTTL, identity.MaxWorkloadTTL)
	return cmd
}

// workloadID turns NAMESPACE/ACCOUNT into a SPIFFE ID. It asks the agent for the trust domain.
func (a *app) workloadID(ctx context.Context, name string, start startup) (id identity.ID, err error) {
	if err := catalog.ValidateIdentities(name); err != nil {
		return id, usage.Wrap(err)
	}
	trust, err := a.awaitTrust(ctx, start)
	if err != nil {
		return id, err
	}
	spiffeID, inTrustDomain := catalog.SPIFFEID(trust.GetTrustDomain(), name)
	if !inTrustDomain {
		return id, usage.Errorf("identity %s does not belong to the trust domain %s", name, trust.GetTrustDomain())
	}
	return identity.ParseIDString(spiffeID)
}

func (a *app) awaitTrust(ctx context.Context, start startup) (trust *pb.GetTrustResponse, err error) {
	err = start.await(ctx, "reach the agent", func() (err error) {
		trust, err = a.getTrust(ctx)
		return err
	})
	return trust, err
}

func (a *app) getTrust(ctx context.Context) (trust *pb.GetTrustResponse, err error) {
	err = a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) error {
		trust, err = agent.GetTrust(ctx, &pb.GetTrustRequest{})
		return markPermanent(err)
	})
	return trust, err
}

func (a *app) signSVID(ctx context.Context, id identity.ID, key crypto.Signer, ttl time.Duration) (got svid.Fetched, err error) {
	csr, err := identity.NewRequest(key, id, nil, nil)
	if err != nil {
		return got, err
	}
	err = a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) error {
		r, err := agent.SignSVID(ctx, &pb.SignSVIDRequest{Csr: csr, Ttl: durationpb.New(ttl)})
		if err != nil {
			return markPermanent(err)
		}
		got.Chain = r.GetChain()
		got.From = a.Connection.String()
		if len(got.Chain) == 0 {
			return errors.New("the agent's response contains no certificate; this is a bug in the agent")
		}
		got.Upstream = r.GetUpstream()
		if got.Leaf, err = identity.ParseCertificate(got.Chain[0]); err == nil {
			got.Roots, err = identity.ParseCertificates(r.GetRoots())
		}
		return err
	})
	return got, err
}
