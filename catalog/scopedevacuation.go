package catalog

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// The kinds whose spec is a [ScopedEvacuation].
const (
	// KindScopedEvacuation is written by operators. See [Scope.Key] for its name.
	KindScopedEvacuation ObjectKind = "scoped-evacuation"
	// KindClusterEvacuation comes from Kubernetes, and is named CLUSTER/NAMESPACE/NAME.
	KindClusterEvacuation ObjectKind = "cluster-evacuation"
)

var evacuationKinds = []ObjectKind{KindEvacuation, KindScopedEvacuation, KindClusterEvacuation}

const (
	wholeShare = 1_000_000 // 100 % in parts per million
	// maxClusterEvacuations is how many evacuations from Kubernetes take effect for one service.
	maxClusterEvacuations = 8
	// maxEvacuationPhase limits the ramp and the hold together, and the return.
	maxEvacuationPhase = 24 * time.Hour
	// rampCheck is how often the share of an evacuation is computed.
	rampCheck = 100 * time.Millisecond
)

// ScopedEvacuation takes some or all traffic away from a [Scope]. It has a drill's phases (ramp, hold and return), but unlike
// a drill it needs no vote of the regions.
type ScopedEvacuation struct {
	Scope Scope `json:"scope"`
	// Target is the part of its traffic that the scope loses during the hold, and From the part at the start of the
	// ramp. Both are in parts per million.
	Target uint32 `json:"target"`
	From   uint32 `json:"from,omitempty"`
	Shape  Shape  `json:"shape"`
	// Started is when the shape begins. Since orders evacuations, and is earlier if this one continues another.
	Started time.Time `json:"started"`
	Since   time.Time `json:"since"`
	Reason  string    `json:"reason,omitempty"`
	// Forced means that safety rules do not limit the evacuation, but it still never leaves a service without endpoints.
	Forced bool `json:"forced,omitempty"`
	// CloseConnections makes machines close their kept connections, as the field of [Policy] does.
	CloseConnections bool `json:"closeConnections,omitempty"`
	// CloseAllAfter is as in [Drill].
	CloseAllAfter Duration `json:"closeAllAfter,omitempty"`
}

// Until is when all traffic has returned, by the wall clock of the writer.
func (e ScopedEvacuation) Until() time.Time { return e.Started.Add(e.Shape.Length()) }

// TakesRegionAtOnce reports whether the evacuation takes all traffic from a whole region, with neither a ramp nor a return.
func (e ScopedEvacuation) TakesRegionAtOnce() bool {
	return e.Scope == Scope{Region: e.Scope.Region} && e.Target == wholeShare && e.Shape.Ramp == 0 && e.Shape.Return == 0
}

// Validate returns everything that is wrong with the evacuation.
func (e ScopedEvacuation) Validate() error {
	errs := e.Scope.fieldErrors()
	if e.Target == 0 || e.Target > wholeShare || e.From > wholeShare {
		errs = append(errs, errors.New("expected a share of 1 to 100 %"))
	}
	ramp, hold, back := time.Duration(e.Shape.Ramp), time.Duration(e.Shape.Hold), time.Duration(e.Shape.Return)
	if min(ramp, hold, back) < 0 || max(ramp, hold, ramp+hold, back) > maxEvacuationPhase {
		errs = append(errs, fmt.Errorf("ramp %s, hold %s and return %s: expected 0s to 24h for the ramp and the hold together, and for the return",
			ramp, hold, back))
	}
	return errors.Join(errs...)
}

// share returns the part of its traffic that the scope has lost after some time. It changes in 20 steps.
// The ramp leads from From to Target, and the return from Target to 0. Shape.Share is 100 % at Target, and 0 at the other end.
func (e ScopedEvacuation) share(elapsed time.Duration) uint32 {
	from := int64(0)
	if e.Shape.Phase(elapsed) == PhaseRamp {
		from = int64(e.From)
	}
	return uint32(from + (int64(e.Target)-from)*int64(e.Shape.Share(elapsed))/wholeShare)
}

// Key returns the key of an object that is about the scope. Its name is REGION[/ZONE][@CLUSTER][:NAMESPACE/NAME].
func (s Scope) Key(kind ObjectKind) ObjectKey {
	name := Locality{Region: s.Region, Zone: s.Zone}.String()
	if s.Cluster != "" {
		name += "@" + s.Cluster
	}
	if s.Service != (ServiceName{}) {
		name += ":" + s.Service.String()
	}
	return ObjectKey{kind, name}
}

// ActiveEvacuation is a [ScopedEvacuation] that has not ended.
type ActiveEvacuation struct {
	ScopedEvacuation
	// Object is the object that stores the evacuation. Its key is unique among the active evacuations.
	Object *Object
	Phase  DrillPhase
	// Share is the part of its traffic that the scope has lost now, in parts per million.
	Share uint32
}

// FromCluster reports whether a namespace of a Kubernetes cluster has asked for the evacuation.
func (e *ActiveEvacuation) FromCluster() bool { return e.Object.Kind == KindClusterEvacuation }

// ScopedEvacuations returns the active evacuations: those of operators first, and otherwise the oldest first. The caller must not
// change the result.
func (c *Catalog) ScopedEvacuations() []*ActiveEvacuation {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.composer.evacuations.active
}

// evacuationIndex times the scoped evacuations.
type evacuationIndex struct {
	stored map[objectVersionKey]*storedEvacuation
	active []*ActiveEvacuation
	// byService indexes the active evacuations by the service of their scope. Those for all services are under the zero name.
	byService map[ServiceName][]*ActiveEvacuation
	// due is when the next share may change. It is zero if none will.
	due time.Time
}

type storedEvacuation struct {
	// state is replaced when its phase or share changes, so that readers can compare pointers.
	state *ActiveEvacuation
	// seen is when this replica first saw the object. The evacuation counts from Started, or from seen if that was earlier. So a replica
	// that starts later continues the ramp, and a writer whose clock is ahead cannot prolong the evacuation.
	seen time.Time
}

// updateEvacuations reports whether the active evacuations have changed.
func (m *composer) updateEvacuations(d *dirty) bool {
	index := &m.evacuations
	if d.affectsKinds(evacuationKinds...) {
		m.readEvacuations()
	} else if index.due.IsZero() || m.now.Before(index.due) {
		return false
	}
	var active []*ActiveEvacuation
	index.due = time.Time{}
	for _, e := range index.stored {
		next := *e.state
		if m.now.Sub(e.seen) < next.Shape.Length() { // until then, a change of the wall clock can change the phase
			index.due = m.now.Add(rampCheck)
		}
		elapsed := max(0, m.now.Sub(e.seen), m.wall.Sub(next.Started))
		next.Phase, next.Share = next.Shape.Phase(elapsed), next.share(elapsed)
		if next.Phase == PhaseOver {
			continue
		}
		if next != *e.state {
			e.state = &next
		}
		active = append(active, e.state)
	}
	slices.SortFunc(active, compareEvacuations)
	before := index.active
	index.active, index.byService = nil, map[ServiceName][]*ActiveEvacuation{}
	fromClusters := map[ServiceName]int{}
	for _, e := range active {
		if e.FromCluster() {
			fromClusters[e.Scope.Service]++
			if fromClusters[e.Scope.Service] > maxClusterEvacuations {
				continue
			}
		}
		index.active = append(index.active, e)
		index.byService[e.Scope.Service] = append(index.byService[e.Scope.Service], e)
	}
	return !slices.Equal(before, index.active)
}

func compareEvacuations(a, b *ActiveEvacuation) int {
	if a.FromCluster() != b.FromCluster() {
		if a.FromCluster() {
			return 1
		}
		return -1
	}
	return cmp.Or(a.Since.Compare(b.Since), strings.Compare(a.Object.Name, b.Object.Name))
}

func (m *composer) readEvacuations() {
	stored := map[objectVersionKey]*storedEvacuation{}
	for _, o := range slices.Concat(lists.Map(evacuationKinds, m.objects.ofKind)...) {
		e, valid := m.readEvacuation(o)
		if !valid {
			continue
		}
		id := objectVersionKey{o.ObjectKey, o.Version}
		stored[id] = m.evacuations.stored[id]
		if stored[id] == nil {
			stored[id] = &storedEvacuation{state: &ActiveEvacuation{ScopedEvacuation: e, Object: o}, seen: m.now}
		}
	}
	m.evacuations.stored = stored
}

// readEvacuation decodes an object. A cluster can evacuate only a service that it may export, and cannot force that.
func (m *composer) readEvacuation(o *Object) (e ScopedEvacuation, valid bool) {
	if o.Deleted {
		return e, false
	}
	if o.Kind == KindEvacuation {
		var old RegionEvacuation
		err := json.Unmarshal(o.Spec, &old)
		return old.scoped(), err == nil
	}
	if o.Kind == KindScopedEvacuation {
		err := json.Unmarshal(o.Spec, &e)
		return e, err == nil && e.Validate() == nil && e.Scope.Key(o.Kind) == o.ObjectKey
	}
	var copied traffic.FromCluster[ScopedEvacuation]
	err := json.Unmarshal(o.Spec, &copied)
	e = copied.Spec
	cluster, path, _ := strings.Cut(o.Name, "/")
	namespace, _, _ := strings.Cut(path, "/")
	service, region := e.Scope.Service, o.Version.Region
	inOwnNamespace := service != (ServiceName{}) && service.Namespace == namespace
	mayExport := m.records.mayWrite(region, cluster) && len(m.rules.refusing(m.rules.matching(service), region, cluster)) == 0
	return e, err == nil && e.Validate() == nil && !e.Forced && inOwnNamespace && mayExport
}

// RegionEvacuation is the form in which releases up to 0.8 store the evacuation of a whole region. It is only read.
type RegionEvacuation struct {
	Region           string    `json:"region"`
	Started          time.Time `json:"started"`
	Duration         Duration  `json:"duration"`
	Reason           string    `json:"reason,omitempty"`
	Forced           bool      `json:"forced,omitempty"`
	CloseConnections bool      `json:"closeConnections,omitempty"`
	CloseAllAfter    Duration  `json:"closeAllAfter,omitempty"`
}

func (e RegionEvacuation) scoped() ScopedEvacuation {
	return ScopedEvacuation{
		Scope:            Scope{Region: e.Region},
		Target:           wholeShare,
		Shape:            Shape{Hold: e.Duration},
		Started:          e.Started,
		Since:            e.Started,
		Reason:           e.Reason,
		Forced:           e.Forced,
		CloseConnections: e.CloseConnections,
		CloseAllAfter:    e.CloseAllAfter,
	}
}

// of returns the evacuations of the regions in which a service has endpoints, in their order. Every service has that of a whole region,
// which also takes its callers away.
func (index *evacuationIndex) of(s *Service) (evacuations []*ActiveEvacuation) {
	if len(index.active) == 0 {
		return nil
	}
	for _, name := range []ServiceName{{}, s.Name} {
		for _, e := range index.byService[name] {
			if e.Share > 0 && (s.runsIn(e.Scope.Region) || e.TakesRegionAtOnce()) {
				evacuations = append(evacuations, e)
			}
		}
	}
	slices.SortFunc(evacuations, compareEvacuations)
	return evacuations
}

// runsIn reports whether a cluster of the region has the service, or one of its versions.
func (s *Service) runsIn(region string) bool {
	for _, version := range s.Versions {
		if version != nil && version.runsIn(region) {
			return true
		}
	}
	return slices.ContainsFunc(s.Backends, func(b Backend) bool { return b.Region == region })
}
