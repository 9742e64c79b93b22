package catalog

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
)

// The kinds of object that make up rollouts. Only the region that an object names writes it.
const (
	KindRolloutRun    ObjectKind = canary.KindRollout
	KindRolloutBallot ObjectKind = canary.KindBallot
	KindActiveBackend ObjectKind = canary.KindActive
)

// rolloutIndex holds the decoded rollouts, the regions' ballots (their votes and progress) and the active backends, by service.
// A service's active backend is the version that its last finished rollout moved its clients to.
type rolloutIndex struct {
	owners    map[ObjectKey]ServiceName // the service to which each object belongs
	byService map[ServiceName]*serviceRollouts
	// byBackend maps a backend, such as checkout-v2, to the set of services that use its endpoints, such as checkout.
	byBackend map[ServiceName]map[ServiceName]struct{}
}

type serviceRollouts struct {
	// objects are of the types *canary.Rollout, *canary.Ballot and *canary.Active.
	objects map[ObjectKey]any
	history canary.History
	// effect is a fingerprint of the parts of history that affect traffic. backends are the services whose endpoints it uses.
	effect   string
	backends []traffic.Name
}

func newRolloutIndex() rolloutIndex {
	return rolloutIndex{map[ObjectKey]ServiceName{}, map[ServiceName]*serviceRollouts{}, map[ServiceName]map[ServiceName]struct{}{}}
}

// decodeRollout returns what an object holds, or nil if it is invalid or from the wrong region.
func decodeRollout(o *Object) (value any, service traffic.Name) {
	if o == nil || o.Deleted {
		return nil, service
	}
	hasWritersName := func(name string) bool { return o.Name == canary.ObjectName(name, o.Version.Region) }
	switch o.Kind {
	case KindRolloutRun:
		var r canary.Rollout
		authentic := json.Unmarshal(o.Spec, &r) == nil && hasWritersName(r.ID) && r.Region == o.Version.Region
		if authentic && r.Valid() && len(ValidateRolloutSpec(r.Spec)) == 0 {
			return &r, r.Service
		}
	case KindRolloutBallot:
		var b canary.Ballot
		if json.Unmarshal(o.Spec, &b) != nil {
			return nil, service
		}
		// Reject a ballot whose abort names a state other than rolled back, aborted or refused.
		validAbort := b.Abort == nil || (b.Abort.State.Ended() && b.Abort.State != canary.Finished)
		if hasWritersName(b.Rollout) && b.Region == o.Version.Region && validAbort {
			return &b, b.Service
		}
	case KindActiveBackend:
		var a canary.Active
		authentic := json.Unmarshal(o.Spec, &a) == nil && hasWritersName(a.Service.String())
		if authentic && a.Backend.Namespace == a.Service.Namespace && ServiceName(a.Backend).Validate() == nil {
			return &a, a.Service
		}
	}
	return nil, service
}

// ValidateRolloutSpec returns everything that is wrong with the spec of a rollout.
func ValidateRolloutSpec(s canary.Spec) []error {
	errs := s.Validate()
	for i, a := range s.Alarms {
		if err := ValidateAlarm(a); err != nil {
			errs = append(errs, inField(err, "alarms", fmt.Sprint(i)))
		}
	}
	if q := s.Latency; q != nil {
		if err := validateURL(fmt.Errorf, "latency.prometheus", q.Prometheus); err != nil {
			errs = append(errs, inField(err, "latency", "prometheus"))
		}
		if len(q.Query) > canary.MaxText {
			errs = append(errs, inField(fmt.Errorf("latency.query: expected at most %d bytes, found %d", canary.MaxText, len(q.Query)), "latency", "query"))
		}
	}
	return errs
}

// updateRollouts reads the changed objects, and marks the services that they or a changed backend affect.
func (m *composer) updateRollouts(d *dirty) {
	index := &m.rollouts
	touched := map[ServiceName]struct{}{}
	if d.everyObject { // the trust in a region may have changed, so read all objects again
		for k := range index.owners {
			d.objects[k] = struct{}{}
		}
	}
	for k := range d.objects {
		if name, known := index.owners[k]; known {
			delete(index.byService[name].objects, k)
			delete(index.owners, k)
			touched[name] = struct{}{}
		}
		if value, service := decodeRollout(m.objects.find(k)); value != nil {
			name := ServiceName(service)
			if index.byService[name] == nil {
				index.byService[name] = &serviceRollouts{objects: map[ObjectKey]any{}}
			}
			index.byService[name].objects[k] = value
			index.owners[k] = name
			touched[name] = struct{}{}
		}
	}
	if len(index.byBackend) > 0 {
		// If checkout-v2 has changed and is a backend of checkout, then checkout must be rebuilt too. The keys are
		// collected first, because the loop adds to the map.
		for _, name := range slices.Collect(maps.Keys(d.services)) {
			maps.Copy(d.services, index.byBackend[name])
		}
	}
	for name := range touched {
		if index.merge(name, m.records.region) {
			d.services[name] = struct{}{}
		}
	}
	if d.ownership || d.rules { // the clusters' regions and the export rules decide which endpoints a backend has
		for name := range index.byService {
			d.services[name] = struct{}{}
		}
	}
}

// merge recomputes the history of a service, and reports whether that changes the service.
func (index *rolloutIndex) merge(name ServiceName, region string) bool {
	s := index.byService[name]
	active := canary.Active{Service: traffic.Name(name), Backend: traffic.Name(name)}
	var rollouts []*canary.Rollout
	var ballots []*canary.Ballot
	for _, value := range s.objects {
		switch value := value.(type) {
		case *canary.Rollout:
			rollouts = append(rollouts, value)
		case *canary.Ballot:
			ballots = append(ballots, value)
		case *canary.Active:
			if value.Compare(active) > 0 {
				active = *value
			}
		}
	}
	s.history = canary.Merge(region, active, rollouts, ballots)
	backends := []traffic.Name{s.history.Active.Backend}
	effect := s.history.Active.Backend.String()
	if v := s.history.Open(region); v != nil {
		backends = append(backends, v.To())
		// Traffic depends on which rollout is open, on whether this region has agreed to it, and on the percentage of each
		// member region. Other changes of a ballot, such as new evidence, do not rebuild the service.
		effect = fmt.Sprintln(effect, v.ID, v.Ballot(region).Granted.IsZero())
		for _, member := range v.Members {
			effect += fmt.Sprintln(v.Percent(member))
		}
	}
	if len(s.objects) == 0 {
		delete(index.byService, name)
		backends = nil
	}
	index.relink(name, s.backends, backends)
	changed := effect != s.effect
	s.effect, s.backends = effect, backends
	return changed
}

func (index *rolloutIndex) relink(name ServiceName, before, after []traffic.Name) {
	for _, b := range before {
		delete(index.byBackend[ServiceName(b)], name)
		if len(index.byBackend[ServiceName(b)]) == 0 {
			delete(index.byBackend, ServiceName(b))
		}
	}
	for _, b := range after {
		if index.byBackend[ServiceName(b)] == nil {
			index.byBackend[ServiceName(b)] = map[ServiceName]struct{}{}
		}
		index.byBackend[ServiceName(b)][name] = struct{}{}
	}
}

func (index *rolloutIndex) history(name ServiceName) canary.History {
	if s := index.byService[name]; s != nil {
		return s.history
	}
	return canary.History{Active: canary.Active{Service: traffic.Name(name), Backend: traffic.Name(name)}}
}

// RolloutsOf returns the rollouts and the active backend of a service.
func (c *Catalog) RolloutsOf(name ServiceName) canary.History {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.composer.rollouts.history(name)
}

// Rollouts returns the histories of all services that have one, ordered by service. To follow them, call it again whenever
// a watch reports that the conditions have changed, which it does for every changed object.
func (c *Catalog) Rollouts() (all []canary.History) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, name := range slices.SortedFunc(maps.Keys(c.composer.rollouts.byService), ServiceName.Compare) {
		all = append(all, c.composer.rollouts.history(name))
	}
	return all
}

// Rollout returns the rollout with an ID, or nil.
func (c *Catalog) Rollout(id string) *canary.View {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, s := range c.composer.rollouts.byService {
		if i := slices.IndexFunc(s.history.Rollouts, func(v *canary.View) bool { return v.ID == id }); i >= 0 {
			return s.history.Rollouts[i]
		}
	}
	return nil
}
