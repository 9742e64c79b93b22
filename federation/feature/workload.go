package feature

import (
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/problem"
)

var codeWorkloadCertificateExpiring = problem.Trust.Declare("workload-certificate-expiring", problem.Warning,
	"Workload's certificate was not renewed",
	problem.See("../operate/recover-replica.md#a-certificate-has-expired-or-expires-soon"))

// HowToRenew is the advice for a workload that needs another certificate.
const HowToRenew = "give it a new certificate: restart its pod, or on a machine the command that writes its certificate, with --renew; " +
	"to see why a renewal fails, read that log, or run: federator svid check --svid DIR"

// RenewalOverdueAt is when a workload has had a quarter of its certificate's lifetime to renew and load it.
func RenewalOverdueAt(leaf *x509.Certificate) time.Time {
	return leaf.NotAfter.Add(-identity.Life(leaf) / 4)
}

// OverdueCertificate returns the problem of a certificate that was not renewed, without a subject and a scope.
func OverdueCertificate(holder string, expires time.Time) Problem {
	return Problem{
		Code:     codeWorkloadCertificateExpiring,
		Expected: "a certificate is renewed after half of its lifetime",
		Found:    fmt.Sprintf("the certificate of %s has not been renewed, and expires at %s", holder, expires.UTC().Format(time.RFC3339)),
		Action:   HowToRenew,
	}
}

// Workloads finds the services that workloads serve. It reads the catalog at its first use.
type Workloads struct {
	Facts *Facts
	at    map[netip.Addr][]*catalog.EndpointSet
}

// SetsAt returns the region's sets that have an endpoint at an address.
func (w *Workloads) SetsAt(address netip.Addr) []*catalog.EndpointSet {
	if w.at != nil {
		return w.at[address]
	}
	w.at = map[netip.Addr][]*catalog.EndpointSet{}
	for _, s := range w.Facts.Services {
		for _, b := range s.Backends {
			for i := 0; b.Region == w.Facts.Region && i < len(b.Set.Endpoints); i++ {
				at := b.Set.Endpoints[i].Address
				w.at[at] = append(w.at[at], b.Set)
			}
		}
	}
	return w.at[address]
}

// Scope returns that of a problem of a workload: its identity, and the services that it serves at its address.
func (w *Workloads) Scope(spiffeID string, address netip.Addr) (s Scope) {
	if id, err := identity.ParseIDString(spiffeID); err == nil {
		s.Objects = []string{"workload/" + id.Namespace + "/" + id.Name}
	}
	for _, set := range w.SetsAt(address) {
		if slices.Contains(set.SPIFFEIDs(w.Facts.TrustDomain), spiffeID) && !slices.Contains(s.Services, set.Service) {
			s.Services = append(s.Services, set.Service)
		}
	}
	return s
}

var codeSidecarOutOfMemory = problem.Clients.Declare("sidecar-out-of-memory", problem.Warning, "Sidecar ran out of memory",
	problem.EndsAfter(time.Hour))

// OutOfMemory returns the problem of a sidecar that was killed at a time, without a subject, an action and a scope.
func OutOfMemory(killed time.Time) Problem {
	return Problem{
		Code:     codeSidecarOutOfMemory,
		Expected: "a sidecar has enough memory",
		Found:    "it was killed for lack of memory, which closed all connections of its program; this report ends after an hour",
		Since:    killed,
	}
}
