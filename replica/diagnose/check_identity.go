package diagnose

import (
	"errors"
	"fmt"
	"slices"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/problem"
)

var (
	codeTrustList      = problem.Trust.Declare("trust-list", problem.Error|problem.Warning, "Trust list is outdated or missing")
	codeReplicaRevoked = problem.Trust.Declare("replica-revoked", problem.Error, "Revoked replica is still a member",
		problem.See("security.md#respond-to-a-compromised-machine"))
	codeSecretLocked = problem.Trust.Declare("secret-locked", problem.Error|problem.Warning, "Secret cannot be unsealed")
)

// checkTrust compares this replica's trust list with the one that the authority region publishes.
func (v *View) checkTrust() []feature.Problem {
	p := feature.Problem{Code: codeTrustList, Subject: "trust list of " + v.Self.Name}
	switch {
	case v.Trust.Sequence == 0:
		p.Expected, p.Found = "a signed trust list", "none, so this replica cannot verify any peer"
		p.Action = "check whether identity/trust.list in the data directory is readable, and put back a copy from a backup or from another replica. Only if there is no copy, join again with an empty data directory"
	case v.PublishedTrustSequence > v.Trust.Sequence:
		p.Severity = warning
		p.Expected, p.Found = fmt.Sprintf("list %d, which the authority region publishes", v.PublishedTrustSequence), fmt.Sprintf("list %d", v.Trust.Sequence)
		p.Action = "read the agent's log to see why it rejected the newer list"
	case !v.isListed():
		p.Expected, p.Found = "the trust list contains this region's CA", "the CA is not listed, so other regions reject this region's replicas"
		p.Action = "wait a minute, because the authority region lists a CA when it registers the region. If this lasts, it was restored or has " +
			"taken over without knowing this region, which then counts as removed; " + v.rejoinRemedy()
		if v.isRevoked() {
			p.Code = feature.CodeRegionRemoved
			p.Subject = v.regionSubject()
			p.Expected, p.Found = "a member of the federation", "the trust list revokes its CA, because the region was removed"
			p.Action = v.rejoinRemedy() + ". Until then the region serves only its own clients"
		}
	case !v.OwnCA.IsZero() && !v.Trust.Lists(v.OwnCA):
		p.Expected = "the trust list contains the CA of this replica's certificate"
		p.Found = "it lists another CA for this region than " + v.OwnCA.Short() + ", so other replicas reject this one"
		p.Action = "wait for a minute after a restore or a partition, and check whether federator ca status lists that CA. If the region was restored, " +
			"restore a newer backup. Only if all of its replicas keep reporting this, stop them, run federator region delete " +
			v.Self.Region + " in another region, and join it again with empty data directories"
	default:
		return nil
	}
	return []feature.Problem{p}
}

// isListed reports whether the trust list has a CA of this region.
func (v *View) isListed() bool {
	return slices.ContainsFunc(v.Trust.Intermediates, func(i identity.ListedIntermediate) bool { return i.Region == v.Self.Region })
}

// isRevoked reports whether the trust list says that this region was removed. A revocation with an ID or a serial number affects
// only one identity or certificate.
func (v *View) isRevoked() bool {
	revokesRegion := func(r identity.Revocation) bool { return r.Region == v.Self.Region && r.ID == "" && r.Serial == "" }
	return !v.isListed() && slices.ContainsFunc(v.Trust.Revoked, revokesRegion)
}

// checkRevokedReplicas reports the region's members whose key is revoked. They cannot take part in Raft, and the region still
// uses the secrets that they knew.
func (v *View) checkRevokedReplicas() (out []feature.Problem) {
	for _, m := range v.Members {
		if m.Replica.Region != v.Self.Region || len(m.Replica.PublicKey) == 0 {
			continue
		}
		key := identity.SPKIKeyID(m.Replica.PublicKey)
		i := slices.IndexFunc(v.Trust.Revoked, func(r identity.Revocation) bool { return r.KeyID == key && r.Region == v.Self.Region })
		if i < 0 {
			continue
		}
		out = append(out, feature.Problem{
			Code:     codeReplicaRevoked,
			Subject:  "replica " + m.Replica.Name,
			Expected: "a member with a trusted key",
			Found:    "its key is revoked, so the other replicas reject it, but it is still listed as a member",
			Action: "check whether it has been removed, with federator members on another replica. Only if it is still listed there, " +
				"run federator leave " + m.Replica.Name + " --compromised again, which also replaces the keys that it knew",
			Since: v.Trust.Revoked[i].At,
		})
	}
	return out
}

// checkSecrets reports secrets that this replica cannot unseal. CA keys are sealed only for voters, so a non-voter may lack
// them.
func (v *View) checkSecrets() []feature.Problem {
	isVoter := false
	if self := v.regionReplica(v.Self.Name); self != nil {
		isVoter = self.Role == "voter" || self.Role == "leader"
	}
	var out []feature.Problem
	for _, secret := range v.Secrets {
		err := v.LockedSecrets[secret.Name]
		onlyForVoters := errors.Is(err, identity.ErrNotRecipient) && !isVoter
		if err == nil || onlyForVoters {
			continue
		}
		p := feature.Problem{Code: codeSecretLocked, Subject: "secret " + secret.Name,
			Expected: "this replica's key can unseal the secret", Found: err.Error(),
			Action: "check whether the replica uses the data directory that it joined with, and put back a copy of identity/seal.key; " +
				"see its state: federator status. Only if that key is lost, run federator leave " + v.Self.Name + ", and join again"}
		if errors.Is(err, identity.ErrNotRecipient) { // most likely a newly promoted voter
			p.Severity, p.Action = warning, "the leader seals the secret for a new voter within seconds; if the problem persists, read the leader's log"
		}
		out = append(out, p)
	}
	return out
}
