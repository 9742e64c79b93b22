package rotation

import (
	"slices"
	"time"
)

// Why is the reason of a [Wait].
type Why string

const (
	Unheard Why = "silent" // a region or replica does not answer
	Behind  Why = "behind" // a replica answers, but has not acknowledged yet
	Files   Why = "files"  // issued certificates, bundles or tokens have not expired yet
	Paused  Why = "paused"
	Window  Why = "window"  // scheduled rotations are blocked at this time
	Crowded Why = "crowded" // the trust list has no room for another key
	// Clock means that the clock of the authority region's leader is in doubt.
	Clock Why = "clock"
	// Caches means that clients may still have cached an older bundle.
	Caches Why = "caches"
	// Unsigned means that the upstream CA has not certified the next root. Until is when the current certificate expires.
	Unsigned Why = "unsigned"

	// These two do not delay a rotation. They list the clients that a taint affects.
	UnderTaint Why = "tainted"
	OldPin     Why = "old-pin" // the client identifies the federation by the hash (pin) of a tainted or older root
)

// Wait is one thing that a rotation waits for.
type Wait struct {
	Level Level
	Of    string // the region whose key is rotated; "" for the root
	// Region is the region of Who. If Who is empty, the wait is for the whole region.
	Region, Who string
	Why         Why
	Until       time.Time
}

// Rotation names the rotation that waits.
func (w Wait) Rotation() string { return name(w.Level, w.Of) }

func (w Wait) String() string {
	who := "region " + w.Region
	if w.Who != "" {
		who = w.Who + " in " + w.Region
	}
	switch w.Why {
	case Unheard:
		return who + " has not acknowledged, and does not answer"
	case Behind:
		return who + " has not acknowledged yet"
	case Paused:
		return "rotations are paused"
	case Window:
		return "rotations are blocked at this time"
	case Clock:
		return "the other replicas do not confirm the clock of the authority region's leader"
	case Crowded:
		return "too many old keys are still in use"
	case Caches:
		return "clients that cache the bundle, until " + w.Until.UTC().Format(time.RFC3339)
	case Unsigned:
		return "the upstream CA has not certified the next root yet; run federator ca csr in the authority region"
	}
	return who + ", until " + w.Until.UTC().Format(time.RFC3339)
}

// Unaware implements [Blockers]. It returns what must still happen before the published key k may sign: all replicas and
// all holders, which are the groups of clients that hold a certificate or a trust bundle, must trust k.
func (w World) Unaware(history *KeyHistory, k *Key) []Wait {
	waits := append(w.policyWaits(history, history.Ordered), w.waitForPartners(history, k)...)
	for _, m := range w.Members {
		waits = append(waits, m.Lagging(history, func(a Ack) bool { return a.Sequence < k.Listed })...) // their trust list lacks k
		// A spare root is ready only when every region stores its sealed key, without which the region could not take over.
		if history.Level == Spare && m.Report != nil && !slices.Contains(m.Report.Spares, k.ID) {
			waits = append(waits, Wait{Region: m.Name, Why: Behind})
		}
		if !history.WithoutWorkloads {
			waits = append(waits, m.holding(func(h Holder) bool { return h.refuses(history.Level, k) })...)
		}
	}
	return waits
}

// Relying implements [Blockers]. It returns what still depends on the old key k, and so delays its removal. It waits until every
// replica uses the active key, because a replica with a key that is even older than k may still switch to k.
//
// Workloads and operators send no acknowledgements, so the removal normally waits until their certificates have expired. It does
// not wait for those of a tainted CA, because the stolen key would stay trusted for as long. Certificates of replicas are waited
// for even then: a replica that is locked out could not fetch its next certificate or trust list.
func (w World) Relying(history *KeyHistory, k *Key) []Wait {
	if history.Level == Spare { // a spare root has signed nothing, so nothing relies on it
		return nil
	}
	waits := w.policyWaits(history, history.Ordered) // blocked windows do not delay a rotation that an operator ordered
	active := history.Active().ID
	for _, m := range w.Members {
		if history.Level == Intermediate && m.Name != history.Region {
			continue
		}
		waits = append(waits, m.Lagging(history, func(a Ack) bool {
			// A taint is not over before each replica has the list with its revocations.
			lacksRevocations := k.Tainted && a.Sequence < w.Sequence
			return lacksRevocations || slices.ContainsFunc(a.Uses, func(c Chain) bool { return c.CA != active && c.Root != active })
		})...)
		waits = append(waits, m.holding(func(h Holder) bool {
			underTaintedCA := w.Plan.IsTainted(h.CA) || (k.Tainted && history.Level == Intermediate)
			skipped := history.WithoutWorkloads || underTaintedCA
			return h.rely(k) && (h.Kind == Replicas || !skipped)
		})...)
	}
	return waits
}

// Lagging returns the replicas of a region that are behind or have not acknowledged. For a skipped region it
// still returns the replicas that answer, because they catch up quickly.
func (m *Member) Lagging(l *KeyHistory, behind func(Ack) bool) (waits []Wait) {
	if !slices.Contains(l.Without, m.Name) { // Without has the regions that the operator chose to skip
		waits = m.absent()
	}
	for i := 0; m.Report != nil && i < len(m.Report.Acks); i++ {
		if a := m.Report.Acks[i]; behind(a) {
			waits = append(waits, Wait{Region: m.Name, Who: "replica " + a.Replica, Why: Behind})
		}
	}
	return waits
}

// absent returns the replicas of a region that send no acknowledgements.
func (m *Member) absent() []Wait {
	if m == nil {
		return nil
	}
	if m.Report == nil {
		return []Wait{{Region: m.Name, Why: Unheard}}
	}
	var waits []Wait
	for _, name := range m.Report.Unheard {
		waits = append(waits, Wait{Region: m.Name, Who: "replica " + name, Why: Unheard})
	}
	return waits
}

// holding returns a wait for each kind of a region's matching holders, the clients whose certificates must expire first.
func (m *Member) holding(match func(Holder) bool) (waits []Wait) {
	var found Holders
	for i := 0; m.Report != nil && i < len(m.Report.Holders); i++ {
		// Expiry is judged at the time of the report, because the report cannot show certificates that were issued since.
		if h := m.Report.Holders[i]; match(h) {
			found = found.With(m.Report.Time, Holder{Kind: h.Kind, Until: h.Until, Names: h.Names})
		}
	}
	for _, h := range found {
		waits = append(waits, Wait{Region: m.Name, Who: h.String(), Why: Files, Until: h.Until})
	}
	return waits
}

// rekeying returns the replicas that answer and have yet to replace their own keys.
func (w World) rekeying(l *KeyHistory) []Wait {
	m := w.member(l.Region)
	if m == nil {
		return nil
	}
	// Replicas' keys have no history in the plan. This temporary one skips the region, so that Lagging ignores absent replicas.
	leaves := &KeyHistory{Level: Leaf, Region: l.Region, Without: []string{l.Region}}
	return leaves.label(m.Lagging(leaves, func(a Ack) bool { return a.Rekey < l.Rekey }))
}

// Affected returns the workloads and operators that a taint affects.
func (w World) Affected() (all []Wait) {
	for _, m := range w.Members {
		for _, hit := range m.holding(func(h Holder) bool { return h.Kind != Replicas && h.Kind != OldPins && w.Plan.IsTainted(h.CA) }) {
			hit.Why = UnderTaint
			all = append(all, hit)
		}
		for _, hit := range m.holding(func(h Holder) bool { return h.Kind == OldPins }) {
			hit.Why = OldPin
			all = append(all, hit)
		}
	}
	return all
}

// label assigns waits to this key history, and removes duplicates.
func (l *KeyHistory) label(waits []Wait) (marked []Wait) {
	seen := map[Wait]bool{}
	for _, w := range waits {
		w.Level, w.Of = l.Level, l.Region
		if !seen[w] {
			seen[w] = true
			marked = append(marked, w)
		}
	}
	return marked
}
