package rotator

import (
	"crypto/x509"
	"maps"
	"slices"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/identity"
)

// noteUnregistered remembers a region that is not in the registry, although a root has certified its CA.
func (r *Rotator) noteUnregistered(report *rotation.Report) {
	ca, err := identity.ParseCertificate(report.Signer)
	if err != nil || r.Region.Record(report.Region) != nil {
		return
	}
	region, _, _ := identity.RegionOf(ca)
	certifies := func(root *x509.Certificate) bool { return ca.CheckSignatureFrom(root) == nil }
	if region != report.Region || !slices.ContainsFunc(r.Certs.Verifier.Roots(), certifies) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unregistered.put(region, true)
}

// UnregisteredRegions returns the regions that send reports to this leader and are not in its registry. They joined
// after the backup from which the authority region was restored.
func (r *Rotator) UnregisteredRegions() []string {
	if !r.Region.About().Authority { // the successor in a handover gets reports before it has the registry
		return nil
	}
	r.mu.Lock()
	regions := slices.DeleteFunc(slices.Sorted(maps.Keys(r.unregistered)), func(region string) bool {
		_, recent := r.unregistered.get(region)
		return !recent
	})
	r.mu.Unlock()
	return slices.DeleteFunc(regions, func(region string) bool { return r.Region.Record(region) != nil })
}
