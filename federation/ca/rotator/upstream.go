package rotator

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/identity/upstreamca"
	"github.com/federator/federator/internal/api/pb"
)

// rootCSR returns the request with which an upstream CA, such as a company's PKI, certifies the next root. Its key stays the same
// until a certificate is imported, which may take weeks.
func (r *Rotator) rootCSR(ctx context.Context, req *pb.ForwardCAChangeRequest, rev *revision) (*pb.ChangeCAResponse, error) {
	answer := &pb.ChangeCAResponse{}
	key, err := identity.ParseKey(rev.rootSecret.Requested)
	if err != nil { // no request is open
		if key, err = identity.NewKey(); err == nil {
			rev.rootSecret.Requested, err = identity.MarshalKey(key)
		}
		if err == nil {
			answer.Plan = []string{"The key " + identity.PublicKeyID(key.Public()).Short() + " was created for the next root."}
			rev.entries = entriesOf(req, answer.GetPlan())
			err = r.commit(ctx, rev)
		}
		if err != nil {
			return nil, err
		}
	}
	answer.Request, err = identity.NewRootRequest(r.Members.TrustDomain, key)
	return answer, err
}

// importRoot makes the requested key the next root. Because it is a new root, the upstream CA may have changed its subject.
func (d *draft) importRoot(certificates [][]byte) ([]string, error) {
	key, err := identity.ParseKey(d.rootSecret.Requested)
	if err != nil {
		return nil, errors.New("expected an open request, found none: it was imported already, or cancelled by a taint or a takeover; see federator ca status, and federator ca csr for the next")
	}
	checked, err := upstreamca.Check(d.root.TrustDomain(), key, certificates, d.plan.Root.Active().Upstream, d.plan.Policy.Lifetimes().Root, d.now)
	if err != nil {
		return nil, err
	}
	step := rotation.Step{Action: rotation.Prepare, Level: rotation.Root}
	if err := d.nameSuccessor(&step, checked.Root); err != nil {
		return nil, err
	}
	step.Key.Upstream, step.Key.UpstreamWarning = checked.Upstream, checked.Warning
	d.rootSecret.Requested = nil
	effects, err := d.plan.Import(step, d.now)
	if err == nil && checked.Warning != "" {
		effects = append(effects, constraintsNote(checked.Warning))
	}
	return effects, err
}

// upstreamWarning describes the name constraints above a root that make verifiers reject workloads.
// A root that release 0.2 imported has no stored warning, so its chain is examined.
func (r *Rotator) upstreamWarning(k *rotation.Key) string {
	if k == nil || k.Upstream == nil {
		return ""
	}
	return cmp.Or(k.UpstreamWarning, upstreamca.Warning(r.Members.TrustDomain, k.Upstream))
}

func constraintsNote(warning string) string {
	return "Warning: OpenSSL or Java programs that trust only the upstream CA may reject workloads: " + warning + "."
}

// AskSigner asks the signer at a socket to certify the next root, when one is needed. It runs on each replica
// that has a signer, so the leader needs none, and a hanging HSM blocks nothing else.
func (r *Rotator) AskSigner(ctx context.Context, socket string) error {
	plan := r.Certs.Plan()
	// The first upstream certificate is needed at once, and later ones only when a rotation of the root waits for one.
	needsCertificate := !plan.HasUpstream || plan.AwaitsUpstream()
	if plan.Authority != r.Members.Self.Region || !needsCertificate || !r.Region.IsCurrent() {
		return nil
	}
	ca, err := upstreamca.Dial(ctx, socket)
	if err != nil {
		return err
	}
	actor, origin := r.Region.Meta().Actor, "the signer at "+socket
	asked, err := r.Change(ctx, &pb.ChangeCARequest{Action: csr}, actor, origin)
	if err != nil {
		return err
	}
	request, err := x509.ParseCertificateRequest(asked.GetRequest())
	if err != nil {
		return err
	}
	chain, err := ca.Sign(request, plan.Policy.Lifetimes().Root, r.Certs.Clock.Now())
	if err == nil {
		_, err = r.Change(ctx, &pb.ChangeCARequest{Action: importRoot, Certificates: chain}, actor, origin)
	}
	return err
}
