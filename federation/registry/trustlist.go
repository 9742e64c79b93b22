package registry

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/ca/superseded"
	"github.com/federator/federator/identity"
)

// DesiredList returns the trust list that follows from the registry and the plan. It lists the roots and the
// CAs of all member regions, and permanently revokes the CAs that are tainted or belong to a removed region.
// Earlier revocations are kept. A region that the registry lacks stays listed, because it joined after the
// backup that the registry was restored from. The sequence number is above the previous list's.
func DesiredList(trustDomain string, previous identity.List, regions []*catalog.Region, plan *rotation.Plan, now time.Time) identity.List {
	next := identity.List{
		TrustDomain: trustDomain,
		Sequence:    previous.Sequence + 1,
		Roots:       previous.Roots,
		Revoked:     slices.Clone(previous.Revoked),
		IssuedAt:    now.UTC(),
	}
	if plan.Version > 0 { // a rotation plan exists, and decides the roots
		next.Roots = nil
		for _, k := range plan.Roots() {
			next.Roots = append(next.Roots, k.Certificate)
		}
		slices.SortFunc(next.Roots, bytes.Compare)
		if len(plan.Root.Without) > 0 && !slices.EqualFunc(next.Roots, previous.Roots, bytes.Equal) {
			next.Sequence += rotation.SkipLead // the rotation skips the regions in Without, which may hold a higher sequence
		}
	}
	revoke := func(key identity.KeyID, region, why string) {
		next.Revoked = withRevocations(next.Revoked, identity.Revocation{KeyID: key, Region: region, Reason: fmt.Sprintf(why, region), At: now.UTC()})
	}
	for _, r := range regions {
		switch cert, err := identity.ParseCertificate(r.Intermediate); {
		case err != nil: // not certified yet
		case r.Removed:
			revoke(identity.CertKeyID(cert), r.Name, superseded.RemovalReason)
		default:
			next.Intermediates = append(next.Intermediates, listed(r.Name, cert, plan)...)
		}
	}
	for _, old := range previous.Intermediates {
		switch i := slices.IndexFunc(regions, func(r *catalog.Region) bool { return r.Name == old.Region }); {
		case i < 0, regions[i].Removed && regions[i].Epoch < old.Epoch: // it joined, or joined again, after the backup
			next.Intermediates = append(next.Intermediates, old)
		case regions[i].Removed:
			revoke(old.KeyID, old.Region, superseded.RemovalReason)
		case !next.Lists(old.KeyID) && plan.IsTainted(old.KeyID):
			revoke(old.KeyID, old.Region, "the CA of %s was tainted")
		}
	}
	// Omit revoked CAs, even if a restored registry does not know of the revocation.
	next.Intermediates = slices.DeleteFunc(next.Intermediates, func(in identity.ListedIntermediate) bool {
		return slices.ContainsFunc(next.Revoked, func(r identity.Revocation) bool { return r.KeyID == in.KeyID && r.Region == in.Region })
	})
	return next
}

// wasRemoved reports whether a trust list proves the removal of a registered region. It compares keys and not names, because a
// removed region's name can be used again.
func wasRemoved(list identity.List, region *catalog.Region, plan *rotation.Plan) bool {
	cert, err := identity.ParseCertificate(region.Intermediate)
	if err != nil {
		return false
	}
	cas := identity.List{Intermediates: listed(region.Name, cert, plan)}
	return slices.ContainsFunc(list.Revoked, func(r identity.Revocation) bool {
		isItsCA := r.KeyID == identity.CertKeyID(cert) || cas.Lists(r.KeyID)
		return isItsCA && r.Region == region.Name && r.Reason == fmt.Sprintf(superseded.RemovalReason, region.Name)
	})
}

// withRevocations adds the revocations that are missing.
func withRevocations(list []identity.Revocation, more ...identity.Revocation) []identity.Revocation {
	list = slices.Clone(list)
	target := func(r identity.Revocation) identity.Revocation {
		r.Reason, r.At = "", time.Time{}
		return r
	}
	for _, m := range more {
		if !slices.ContainsFunc(list, func(old identity.Revocation) bool { return target(old) == target(m) }) {
			list = append(list, m)
		}
	}
	return list
}

// withoutRemovalOf drops the revocations that remove a region, except those that its own list has, such as of an earlier epoch.
func withoutRemovalOf(region string, list, own identity.List) identity.List {
	list.Revoked = slices.DeleteFunc(slices.Clone(list.Revoked), func(r identity.Revocation) bool {
		isOwn := slices.ContainsFunc(own.Revoked, func(o identity.Revocation) bool { return o.KeyID == r.KeyID })
		return !isOwn && r.Region == region && r.Reason == fmt.Sprintf(superseded.RemovalReason, region)
	})
	return list
}

// newestList returns the base for the next list: the newer of two lists, with the revocations of both. A
// restored authority region has an older list than the current one.
func newestList(a, b identity.List) identity.List {
	if b.Sequence > a.Sequence {
		a, b = b, a
	}
	a.Revoked = withRevocations(a.Revoked, b.Revoked...)
	return a
}

// listed returns a region's entries from the plan, or from the registry until the plan has the region. All
// entries have the epoch in which the region was created, which a recovery does not change.
func listed(region string, registered *x509.Certificate, plan *rotation.Plan) (out []identity.ListedIntermediate) {
	_, epoch, _ := identity.RegionOf(registered) // the federation's root issued this certificate, so it names a region
	history := plan.Region(region)
	if history == nil || history.Epoch < epoch {
		return []identity.ListedIntermediate{{Region: region, Epoch: epoch, KeyID: identity.CertKeyID(registered)}}
	}
	for _, k := range history.Listed() {
		out = append(out, identity.ListedIntermediate{Region: region, Epoch: history.Epoch, KeyID: k.ID})
	}
	return out
}

// sameTrust reports whether two lists have the same content, ignoring their dates. Revocations are only added, so it counts them.
func sameTrust(a, b identity.List) bool {
	byKey := func(x, y identity.ListedIntermediate) int { return bytes.Compare(x.KeyID[:], y.KeyID[:]) }
	sorted := func(l []identity.ListedIntermediate) []identity.ListedIntermediate {
		return slices.SortedFunc(slices.Values(l), byKey)
	}
	return slices.Equal(sorted(a.Intermediates), sorted(b.Intermediates)) &&
		len(a.Revoked) == len(b.Revoked) && slices.EqualFunc(a.Roots, b.Roots, bytes.Equal)
}
