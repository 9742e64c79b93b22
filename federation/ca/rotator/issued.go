package rotator

import (
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
)

const maxOperatorTTL = 30 * brief.Day

// HandOutSVID records a workload's certificate in the ledger, so that rotations keep its CA trusted until it expires.
func (r *Rotator) HandOutSVID(name string, chain [][]byte) {
	r.Certs.RecordIssued(rotation.Workloads, name, chain)
}

// Bundle returns what workloads trust.
func (r *Rotator) Bundle() [][]byte { return identity.DER(r.Certs.Verifier.Bundle()) }

// HandOutOperator records the certificate of an operator.
func (r *Rotator) HandOutOperator(name string, chain [][]byte) {
	r.Certs.RecordIssued(rotation.Operators, name, chain)
}

// awaitKubelets makes rotations wait while pods of the local cluster may have an older bundle.
func (r *Rotator) awaitKubelets() {
	holders, _ := r.Certs.Ledger.Holders()
	if r.Delivered != nil && slices.ContainsFunc(holders, func(h rotation.Holder) bool { return h.Kind == rotation.Pods }) {
		r.Certs.Ledger.Merge(rotation.Holder{Kind: rotation.Kubelets, Until: r.Delivered(), Names: []string{r.Members.Self.Cluster}})
	}
}

// completeLedger replaces a lost ledger of issued certificates with the worst case: every operator, and workloads if the region
// may have any, hold certificates of the longest lifetime. It does nothing until the Raft state is current, unless the region was
// just restored or recovered (NeedsEpoch).
func (r *Rotator) completeLedger() {
	if _, complete := r.Certs.Ledger.Holders(); complete || !r.Region.IsCurrent() && !r.Region.About().NeedsEpoch {
		return
	}
	var worst rotation.Holders
	hasWorkloads := r.Delivered != nil // set only in Kubernetes
	r.Region.Read(func(s *state.State) {
		signedSVID := func(e state.AuditEntry) bool { return strings.HasPrefix(e.Detail, "sign-svid:") }
		hasWorkloads = hasWorkloads || slices.ContainsFunc(s.Audit(0), signedSVID) // 0 selects all entries
		for _, o := range s.Objects() {
			if o.Kind == catalog.KindOperator && !o.Deleted {
				worst = append(worst, rotation.Holder{Kind: rotation.Operators, Until: time.Unix(0, o.Version.HLC).Add(maxOperatorTTL), Names: []string{o.Name}})
			}
		}
	})
	if hasWorkloads {
		worst = append(worst, rotation.Holder{Kind: rotation.Workloads, Until: r.Certs.Clock.Now().Add(identity.MaxWorkloadTTL)})
	}
	r.Certs.Ledger.Assume(worst...)
}
