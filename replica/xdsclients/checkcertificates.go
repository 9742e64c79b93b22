package xdsclients

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeXDSRootUntrusted = problem.Clients.Declare("xds-root-untrusted", problem.Error|problem.Info, "Client does not trust the replicas",
	problem.See("../operate/stolen-key.md#what-to-do-after-a-taint"), problem.Has(problem.HurtsAsError))

// Certificates lists, for "federator check", one replica's xDS clients whose certificate or trust bundle is outdated.
type Certificates struct {
	Overdue     []Overdue
	Distrusting []Distrusting
}

// Overdue is a workload that has connected with a certificate that it should have renewed.
type Overdue struct {
	Identity string
	Address  netip.Addr
	Expires  time.Time
}

// Distrusting is a client that keeps rejecting the replica's certificate.
type Distrusting struct {
	Address netip.Addr
	// Identity is the workload that last connected from the address, or "".
	Identity string
}

// Examine implements [feature.Snapshot].
func (c Certificates) Examine(facts *feature.Facts) (out []feature.Problem) {
	workloads := feature.Workloads{Facts: facts}
	overdue := slices.SortedFunc(slices.Values(c.Overdue), func(a, b Overdue) int {
		return cmp.Or(cmp.Compare(a.Identity, b.Identity), a.Address.Compare(b.Address), a.Expires.Compare(b.Expires))
	})
	for _, o := range slices.CompactFunc(overdue, func(a, b Overdue) bool { return a.Identity == b.Identity && a.Address == b.Address }) {
		p := feature.OverdueCertificate("this xDS client", o.Expires)
		p.Subject = workloadSubject(o.Identity, o.Address.String())
		p.Affects = workloads.Scope(o.Identity, o.Address)
		out = append(out, p)
	}
	for _, d := range c.Distrusting {
		out = append(out, distrusting(d, &workloads))
	}
	return out
}

func workloadSubject(identity, address string) string {
	return fmt.Sprintf("workload %s at %s", identity, address)
}

func distrusting(d Distrusting, workloads *feature.Workloads) feature.Problem {
	p := feature.Problem{
		Code:     codeXDSRootUntrusted,
		Subject:  "xDS client at " + d.Address.String(),
		Expected: "its trust bundle has the current root",
		Found: "it rejects the certificate of the replicas, probably because its trust bundle has only a root that is no longer trusted; " +
			"it keeps its last endpoints and policies, and its mTLS with renewed workloads fails",
		Action: feature.HowToRenew,
	}
	identity := d.Identity
	for _, set := range workloads.SetsAt(d.Address) {
		if ids := set.SPIFFEIDs(workloads.Facts.TrustDomain); identity == "" && len(ids) > 0 {
			identity = ids[0]
		}
	}
	if identity == "" {
		p.Severity = feature.Info
		p.Action = "ignore this if it is no workload of the mesh; otherwise " + p.Action
		return p
	}
	p.Found += "; the last known workload at that address is " + identity
	p.Affects = workloads.Scope(identity, d.Address)
	return p
}
