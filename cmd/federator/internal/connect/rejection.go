package connect

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/enroll"
)

const diagnosisTimeout = 5 * time.Second

// certificateRejection returns why a running agent does not accept the operator's certificate. It returns nil
// if no agent answers, or if the certificate is not the cause. A TLS alert carries no reason, so the
// function asks the agent for its trust list and verifies the certificate as the agent does.
// failure is gRPC's error message. Only --address uses a certificate, and a failed dial never got as far as presenting it.
func (r *Flags) certificateRejection(failure string) error {
	if r.address == "" || len(r.Contexts) > 0 || strings.Contains(failure, "Error while dialing") {
		return nil
	}
	source, err := identity.OpenSource(r.identity)
	if err != nil {
		return nil
	}
	id, err := source.ID()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), diagnosisTimeout)
	defer cancel()
	verifier, err := verifierOfAgent(ctx, r.address, id.TrustDomain)
	if err != nil {
		return nil
	}
	_, err = verifier.VerifyTrust(source.Chain())
	if err == nil || !knowsRoot(verifier, source.Chain()) {
		return nil
	}
	return fmt.Errorf("the agent at %s is running, but rejects the certificate of operator %q in %s: %s. "+
		"An admin must issue a new certificate on the local socket of a replica or as another operator: "+
		"federator operator create %[2]s --role ROLE --out DIR",
		r.address, id.Name, r.identity, whyUntrusted(verifier.List(), source.Chain(), err))
}

// verifierOfAgent returns a verifier with the trust list (the current CAs) that an agent presents. The operator may know only a
// root that is no longer trusted, so the list is not authenticated. It must be used only to word an error.
func verifierOfAgent(ctx context.Context, address, trustDomain string) (*identity.Verifier, error) {
	claims, err := (&enroll.Joiner{Now: time.Now}).Trust(ctx, address, trustDomain, "")
	if err != nil {
		return nil, err
	}
	list, err := identity.ReadList(claims.List)
	if err != nil {
		return nil, err
	}
	roots, err := identity.ParseCertificates(list.Roots)
	if err != nil {
		return nil, err
	}
	verifier := identity.NewVerifier(trustDomain, roots...)
	_, err = verifier.Learn(claims.List, claims.Lineage)
	return verifier, err
}

// knowsRoot reports whether a chain's root is or was one of the agent's federation. If not, the
// address belongs to another federation, and a new certificate would not help.
func knowsRoot(v *identity.Verifier, chain [][]byte) bool {
	root, err := identity.ParseCertificate(chain[len(chain)-1])
	return err == nil &&
		slices.Contains(slices.Concat(identity.KeyIDs(v.Roots()), v.Lineage().Retired, v.Lineage().Withdrawn), identity.CertKeyID(root))
}

// whyUntrusted explains why a chain failed verification against a trust list. chain is the leaf, its region's CA and the root.
func whyUntrusted(list identity.List, chain [][]byte, cause error) string {
	ca, err := identity.ParseCertificate(chain[1])
	if err != nil {
		return cause.Error()
	}
	key := identity.CertKeyID(ca)
	for _, r := range list.Revoked {
		if r.KeyID == key {
			return fmt.Sprintf("its CA was revoked at %s (%.200q)", r.At.Format(time.RFC3339), r.Reason)
		}
	}
	if !list.Lists(key) {
		return "its CA is no longer trusted, because it was replaced or tainted"
	}
	return "its root is no longer trusted, because it was replaced or tainted"
}
