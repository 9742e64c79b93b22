package diagnose

import (
	"errors"
	"fmt"
	"slices"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/feature"
)

// Problem trust-list (warning, error): The trust list is outdated or missing, or does not list this region.
//
// Problem secret-locked (warning, error): A replica cannot unseal a secret.

// checkTrust compares this replica's trust list with the one that the authority region publishes.
func (v *View) checkTrust() []feature.Problem {
	p := feature.Problem{Severity: severe, Code: "trust-list", Subject: "trust list of " + v.Self.Name}
	revokesRegion := func(r identity.Revocation) bool { return r.Region == v.Self.Region && r.ID == "" && r.Serial == "" }
	switch {
	case v.Trust.Sequence == 0:
		p.Expected, p.Found = "a signed trust list", "none, so this replica cannot verify any peer"
		p.Action = "check whether identity/trust.list in the data directory is readable, and put back a copy from a backup or from another replica. Only if there is no copy, join again with an empty data directory"
	case v.PublishedTrustSequence > v.Trust.Sequence:
		p.Severity = warning
		p.Expected, p.Found = fmt.Sprintf("list %d, which the authority region publishes", v.PublishedTrustSequence), fmt.Sprintf("list %d", v.Trust.Sequence)
		p.Action = "read the agent's log to see why it rejected the newer list"
	case !slices.ContainsFunc(v.Trust.Intermediates, func(i identity.ListedIntermediate) bool { return i.Region == v.Self.Region }):
		p.Expected, p.Found = "the trust list contains this region's CA", "the CA is not listed, so other regions reject this region's replicas"
		p.Action = "run federator status to see whether the region is a member; the authority region adds the CA to the list when the region registers it"
		if slices.ContainsFunc(v.Trust.Revoked, revokesRegion) {
			p.Code, p.Subject = "region-removed", v.regionSubject()
			p.Expected, p.Found = "a member of the federation", "the trust list revokes its CA, because the region was removed"
			p.Action = v.rejoinRemedy() + ". Until then the region serves only its own clients"
		}
	default:
		return nil
	}
	return []feature.Problem{p}
}

// checkSecrets reports secrets that this replica should be able to open and
// cannot. The certificate authorities are for voters only.
func (v *View) checkSecrets() []feature.Problem {
	votes := false
	if self := v.regionReplica(v.Self.Name); self != nil {
		votes = self.Role == "voter" || self.Role == "leader"
	}
	var out []feature.Problem
	for _, secret := range v.Secrets {
		err := v.LockedSecrets[secret.Name]
		if err == nil || errors.Is(err, identity.ErrNotRecipient) && !votes {
			continue
		}
		p := feature.Problem{Severity: severe, Code: "secret-locked", Subject: "secret " + secret.Name, Expected: "this replica's key can unseal the secret", Found: err.Error(),
			Action: "check whether the replica uses the data directory that it joined with, and put back a copy of identity/seal.key; " +
				"see its state: federator status. Only if that key is lost, run federator leave " + v.Self.Name + ", and join again"}
		if errors.Is(err, identity.ErrNotRecipient) { // a voter that is new, most likely
			p.Severity, p.Action = warning, "the leader seals the secret for a new voter within seconds; if the problem persists, read the leader's log"
		}
		out = append(out, p)
	}
	return out
}
