package diagnose

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
)

// Problems certificate-missing, certificate-expired (error): A replica has no valid
// [certificate](operations.md#a-certificate-has-expired-or-expires-soon).
//
// Problems certificate-expiring, renewal-failing (warning): A replica has not renewed its
// [certificate](operations.md#a-certificate-has-expired-or-expires-soon).
//
// Problems intermediate-expiring, root-expiring (warning, error): A [CA
// certificate](operations.md#a-certificate-has-expired-or-expires-soon) expires soon (warning) or has expired (error).
//
// Problem trust-list (warning, error): The trust list is outdated or missing, or does not list this region.
//
// Problem secret-locked (warning, error): A replica cannot unseal a secret.
//
// Problem pods-unattested (warning): The API server does not review the tokens of [pods](identity.md#in-a-pod), so they get no
// certificates.
//
// Problem pods-unsigned (warning): A [pod certificate](identity.md#from-the-kubelet) or the trust bundle cannot be written, or the
// region's CA expires within an hour. New pods wait.

// caNotice is how long before a CA certificate expires check warns. CAs with a short lifetime get a
// shorter notice.
const caNotice = 30 * 24 * time.Hour

// checkCertificates reports expiring certificates and failing renewals.
func (v *View) checkCertificates() []problem {
	var out []problem
	renewal := v.Renewal
	left := renewal.NotAfter.Sub(v.Now)
	p := problem{subject: "certificate of " + v.Self.Name, expected: "the certificate is renewed after half of its lifetime",
		action: "make sure that a voter of the region is running and can unseal the CA; read the other problems and the agent's log. The replica retries automatically"}
	switch {
	case renewal.NotAfter.IsZero():
		p.severity, p.code, p.found = severe, "certificate-missing", "the replica has none"
	case left <= 0:
		p.severity, p.code, p.found, p.since = severe, "certificate-expired", "expired "+brief.About(-left).String()+" ago", renewal.NotAfter
	case left < renewal.Life/4:
		p.severity, p.code, p.found = warning, "certificate-expiring", brief.About(left).String()+" left"
	case renewal.Failures > 0:
		p.severity, p.code, p.found = warning, "renewal-failing", fmt.Sprintf("%d attempts failed, %s left", renewal.Failures, brief.About(left))
	}
	if p.code != "" {
		if renewal.LastError != nil {
			p.found += ": " + renewal.LastError.Error()
		}
		out = append(out, p)
	}
	if len(v.Chain) == 3 { // leaf, intermediate, root
		out = append(out, v.checkCA("intermediate", v.Chain[1].NotAfter, v.CA.GetSettings().GetIntermediate().AsDuration()*2/5)...)
		out = append(out, v.checkCA("root", v.Chain[2].NotAfter, v.CA.GetSettings().GetRoot().AsDuration()/5)...)
	}
	return out
}

// checkPods reports why the pods of this replica's cluster get no certificates.
func (v *View) checkPods() (out []problem) {
	if v.PodSigningError != nil {
		out = append(out, problem{severity: warning, code: "pods-unsigned", subject: "pods of cluster " + v.Self.Cluster, since: v.PodSigningSince,
			expected: "pod certificates and their trust bundle", found: v.PodSigningError.Error(),
			action: v.unsignedRemedy()})
	}
	if v.AttestError == nil {
		return out
	}
	return append(out, problem{severity: warning, code: "pods-unattested", subject: "pods of cluster " + v.Self.Cluster, since: v.AttestSince,
		expected: "the API server reviews the service account tokens of pods", found: v.AttestError.Error(),
		action: "check the API server, and that federator's service account may create TokenReviews; pods retry automatically, and keep their certificates until these expire"})
}

func (v *View) checkCA(name string, until time.Time, unusual time.Duration) []problem {
	left, notice := until.Sub(v.Now), min(caNotice, cmp.Or(unusual, caNotice))
	if left > notice {
		return nil
	}
	p := problem{severity: warning, code: name + "-expiring", subject: "the " + name + " certificate of " + v.regionSubject(),
		expected: "more than " + brief.Span(notice) + " left", found: brief.About(left).String() + " left",
		action: "run federator ca status, and make sure that the authority region, which renews this certificate, is running this release. Only if that region is permanently lost, run federator ca takeover --key-file RECOVERY-KEY"}
	if left <= 0 {
		p.severity, p.found, p.since = severe, "expired "+brief.About(-left).String()+" ago", until
	}
	return []problem{p}
}

// checkTrust compares this replica's trust list with the one that the authority region publishes.
func (v *View) checkTrust() []problem {
	p := problem{severity: severe, code: "trust-list", subject: "trust list of " + v.Self.Name}
	switch {
	case v.Trust.Sequence == 0:
		p.expected, p.found = "a signed trust list", "none, so this replica cannot verify any peer"
		p.action = "check whether identity/trust.list in the data directory is readable, and put back a copy from a backup or from another replica. Only if there is no copy, join again with an empty data directory"
	case v.PublishedTrustSequence > v.Trust.Sequence:
		p.severity = warning
		p.expected, p.found = fmt.Sprintf("list %d, which the authority region publishes", v.PublishedTrustSequence), fmt.Sprintf("list %d", v.Trust.Sequence)
		p.action = "read the agent's log to see why it rejected the newer list"
	case !slices.ContainsFunc(v.Trust.Intermediates, func(i identity.ListedIntermediate) bool { return i.Region == v.Self.Region }):
		p.expected, p.found = "the trust list contains this region's CA", "the CA is not listed, so other regions reject this region's replicas"
		p.action = "run federator status to see whether the region is a member; the authority region adds the CA to the list when the region registers it"
		if v.trustRevokes(v.Self.Region) {
			p.code, p.subject = "region-removed", v.regionSubject()
			p.expected, p.found = "a member of the federation", "the trust list revokes its CA, because the region was removed"
			p.action = v.rejoinRemedy() + ". Until then the region serves only its own clients"
		}
	default:
		return nil
	}
	return []problem{p}
}

// trustRevokes reports whether the whole region was revoked.
func (v *View) trustRevokes(region string) bool {
	return slices.ContainsFunc(v.Trust.Revoked, func(r identity.Revocation) bool {
		return r.Region == region && r.ID == "" && r.Serial == ""
	})
}

// checkSecrets reports secrets that this replica should be able to open and
// cannot. The certificate authorities are for voters only.
func (v *View) checkSecrets() []problem {
	votes := false
	if self := v.regionReplica(v.Self.Name); self != nil {
		votes = self.Role == "voter" || self.Role == "leader"
	}
	var out []problem
	for _, secret := range v.Secrets {
		err := v.LockedSecrets[secret.Name]
		if err == nil || errors.Is(err, identity.ErrNotRecipient) && !votes {
			continue
		}
		p := problem{severity: severe, code: "secret-locked", subject: "secret " + secret.Name, expected: "this replica's key can unseal the secret", found: err.Error(),
			action: "check whether the replica uses the data directory that it joined with, and put back a copy of identity/seal.key; " +
				"see its state: federator status. Only if that key is lost, run federator leave " + v.Self.Name + ", and join again"}
		if errors.Is(err, identity.ErrNotRecipient) { // a voter that is new, most likely
			p.severity, p.action = warning, "the leader seals the secret for a new voter within seconds; if the problem persists, read the leader's log"
		}
		out = append(out, p)
	}
	return out
}
