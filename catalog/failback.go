package catalog

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/federator/federator/internal/wait"
)

// Failback is the return of traffic to a locality that has recovered. [Policy.Failback] can delay it, or leave it to an operator.
// These kinds store the failures, and the operators' releases. Version 0.5 and older ignore them.
const (
	// KindFailures holds a [FailureRecord]. It has the name of the region whose leader writes it.
	KindFailures ObjectKind = "failures"
	// KindFailbackRelease holds a [FailbackRelease]. See [Scope.Key] for its name.
	KindFailbackRelease ObjectKind = "failback-release"
)

// MaxFailures limits a [FailureRecord]. Readers ignore further failures.
const MaxFailures = 256

// FailureRecord lists the failures that one region has seen, and that may still delay a failback.
type FailureRecord struct {
	Failures []Failure `json:"failures"`
	// Incomplete is true if further failures did not fit.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Failure is the latest failure of a locality. Its times are by the clock of the region that has seen it.
type Failure struct {
	Locality
	// Service is zero if the whole region was out, which concerns all of its services.
	Service ServiceName `json:"service,omitzero"`
	Failed  time.Time   `json:"failed"`
	// Recovered is zero while the failure lasts.
	Recovered time.Time `json:"recovered,omitzero"`
	// Replaced is true if a later region of the service's order has been available since; see [Policy.FailsOverOneWay].
	Replaced bool `json:"replaced,omitempty"`
}

// FailbackRelease is an operator's decision to end each [Hold] within a scope. The scope has no cluster.
type FailbackRelease struct {
	Scope Scope `json:"scope"`
	// Through maps each observing region to the start of the latest failure that is released. Later failures are held again.
	// The times are copies of that region's [Failure.Failed], so no two clocks are compared.
	Through map[string]time.Time `json:"through"`
}

// Covers reports whether the release applies to a service's hold for a failure that a region has seen.
func (r *FailbackRelease) Covers(service ServiceName, seenBy string, f Failure) bool {
	inScope := r.Scope.Region == f.Region && (r.Scope.Zone == "" || r.Scope.Zone == f.Zone) && r.Scope.Concerns(service)
	return inScope && !f.Failed.After(r.Through[seenBy])
}

// Hold keeps a service's traffic from returning to a locality that has failed, because of [Policy.Failback].
type Hold struct {
	Failure
	// SeenBy is the region that has seen the failure. The hold applies to its clients, or to all if Everywhere is true.
	SeenBy     string
	Everywhere bool
	// Until is when the hold ends. It is zero while the failure lasts, and if the failback is manual.
	Until time.Time
}

// AppliesTo reports whether the clients in a region follow the hold.
func (h *Hold) AppliesTo(clientRegion string) bool { return h.Everywhere || h.SeenBy == clientRegion }

// ReadFailures decodes an object. The record is empty unless the object is a valid one that its region wrote itself.
func ReadFailures(o *Object) FailureRecord {
	var record FailureRecord
	if o == nil || o.Deleted || o.Name != o.Version.Region || json.Unmarshal(o.Spec, &record) != nil {
		return FailureRecord{}
	}
	record.Failures = record.Failures[:min(len(record.Failures), MaxFailures)]
	return record
}

// failbackIndex holds the failures that the regions have seen, and the releases.
type failbackIndex struct {
	// failures holds the failures by service, with those of whole regions under the zero name. Until and Everywhere are not set.
	failures map[ServiceName][]Hold
	releases []FailbackRelease
	// due is when the next hold ends. It is zero if none will.
	due time.Time
}

// updateFailback marks the services whose own policy may have changed their holds. It reports whether the holds of any
// service may have changed. before are the previous conditions.
func (m *composer) updateFailback(d *dirty, before *Conditions) bool {
	index := &m.failback
	hadFailures := len(index.failures) > 0
	holdExpired := !index.due.IsZero() && !m.wall.Before(index.due)
	defaultChanged := false
	if hadFailures {
		for written := range m.cond.Policies.Changed(before.Policies) {
			defaultChanged = defaultChanged || written == DefaultPolicy
			if name, err := ParseServiceName(written); err == nil {
				d.services[name] = struct{}{}
			}
		}
	}
	if d.affectsKinds(KindFailures, KindFailbackRelease) {
		m.readFailback()
	} else if !defaultChanged && !holdExpired {
		return false
	}
	index.due = time.Time{} // holdsOf sets it again
	return hadFailures || len(index.failures) > 0
}

func (m *composer) readFailback() {
	index := &m.failback
	index.failures, index.releases = map[ServiceName][]Hold{}, nil
	for _, o := range m.objects.ofKind(KindFailures) {
		if _, isMember := m.cond.Reach[o.Name]; isMember {
			for _, f := range ReadFailures(o).Failures {
				index.failures[f.Service] = append(index.failures[f.Service], Hold{Failure: f, SeenBy: o.Name})
			}
		}
	}
	for _, o := range m.objects.ofKind(KindFailbackRelease) {
		var r FailbackRelease
		if !o.Deleted && json.Unmarshal(o.Spec, &r) == nil {
			index.releases = append(index.releases, r)
		}
	}
}

// holdsOf returns the holds of a service, and notes when the first of them ends.
func (m *composer) holdsOf(s *Service) (holds []Hold) {
	index := &m.failback
	if len(index.failures[ServiceName{}])+len(index.failures[s.Name]) == 0 {
		return nil
	}
	policy, _ := m.cond.Policy(s.Name)
	delaysFailback := policy.Failback != nil && (policy.Failback.After != nil || policy.Failback.Manual)
	if !delaysFailback {
		return nil
	}
	for _, h := range slices.Concat(index.failures[ServiceName{}], index.failures[s.Name]) {
		released := func(r FailbackRelease) bool { return r.Covers(s.Name, h.SeenBy, h.Failure) }
		if !s.runsIn(h.Region) || slices.ContainsFunc(index.releases, released) {
			continue
		}
		if !h.Recovered.IsZero() && policy.Failback.After != nil {
			h.Until = h.Recovered.Add(time.Duration(*policy.Failback.After))
			if !m.wall.Before(h.Until) {
				continue
			}
			index.due = wait.Earliest(index.due, h.Until)
		}
		holds = append(holds, h)
	}
	if policy.HasFixedOrder() {
		shareHolds(holds, len(m.cond.Reach))
	}
	return holds
}

// shareHolds applies a hold to all clients if most of the other regions hold the same locality. With Policy.FixedOrder, all clients
// must use the same region. Suppose that west fails and recovers. The other regions saw the outage and stay away, but west did not
// see it. Without a shared hold, west's clients alone would return to west.
func shareHolds(holds []Hold, regions int) {
	for i := range holds {
		h := &holds[i]
		witnesses := map[string]bool{}
		for _, other := range holds {
			coversLocality := other.Region == h.Region && (other.Zone == "" || other.Zone == h.Zone)
			if coversLocality && other.SeenBy != h.Region {
				witnesses[other.SeenBy] = true
			}
		}
		h.Everywhere = 2*len(witnesses) > regions-1 // a majority of the regions other than the failed one
	}
}
