package catalog

import (
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// KindBreaker is the kind of a [BreakerDecision]. See [BreakerKey] for its name.
const KindBreaker ObjectKind = "breaker"

// The limits of a [BreakerDecision]. Readers shorten a longer duration, and ignore further breakers.
const (
	MaxBreakerDuration = 10 * time.Minute
	MaxBreakers        = 64
)

// BreakerKey returns the key of the decision of a client region for a service. The name is
// REGION/NAMESPACE/NAME.
func BreakerKey(clientRegion string, service ServiceName) ObjectKey {
	return ObjectKey{KindBreaker, clientRegion + "/" + service.String()}
}

// BreakerDecision lists the localities that the clients in one region avoid, because too many of
// their requests to a service fail there. The region's leader writes it, and renews it while the
// reports support it. A locality that is not listed has a closed breaker.
//
// The decision always expires: at [BreakerDecision.Until] by the wall clock, or Duration after a
// replica first saw this version, whichever comes first. It has an effect only while the service's
// traffic policy enables errorFailover.
type BreakerDecision struct {
	DecidedAt time.Time `json:"decidedAt"`
	Duration  Duration  `json:"duration"`
	Breakers  []Breaker `json:"breakers"`
}

// Until is when the decision expires by the wall clock of its region.
func (d *BreakerDecision) Until() time.Time { return d.DecidedAt.Add(time.Duration(d.Duration)) }

// BreakerState says how much traffic a failing locality gets.
type BreakerState string

// The states of a breaker that is not closed. Readers ignore a breaker in any other state.
const (
	// BreakerProbing moves TrialPercent of the locality's traffic to the next locality, to find out
	// whether requests succeed there.
	BreakerProbing BreakerState = "probing"
	// BreakerOpen moves all of the locality's traffic.
	BreakerOpen BreakerState = "open"
	// BreakerHalfOpen lets clients that send load reports use the locality for TrialPercent of
	// its usual traffic. For other clients the breaker is still open.
	BreakerHalfOpen BreakerState = "half-open"
)

// Breaker is the state of one locality. Without a zone it applies to the whole region.
type Breaker struct {
	Locality
	State BreakerState `json:"state"`
	// TrialPercent is from 1 to 50. It is not used while the breaker is open.
	TrialPercent uint32 `json:"trialPercent,omitempty"`
	// Since is when the breaker entered this state, and RetryAt when an open one becomes half-open.
	Since   time.Time `json:"since"`
	RetryAt time.Time `json:"retryAt,omitzero"`
	// Failures counts how often in a row the breaker has opened.
	Failures uint32 `json:"failures,omitempty"`
	// Observed is the evidence against the locality. Elsewhere is what it was compared with, and is
	// zero if there were no reports about other localities.
	Observed  ErrorRate `json:"observed"`
	Elsewhere ErrorRate `json:"elsewhere,omitzero"`
}

// ErrorRate summarizes load reports.
type ErrorRate struct {
	Requests uint64 `json:"requests"`
	Errors   uint64 `json:"errors"`
	// Callers is the number of identities that reported.
	Callers uint32 `json:"callers,omitempty"`
	// PerMillion is the error rate with all callers weighted equally, so it can differ from
	// Errors/Requests.
	PerMillion uint32 `json:"perMillion"`
}

// ReadBreakerDecision decodes an object, whether or not it has expired. The decision is nil unless
// the object is a valid one that the client region wrote itself.
func ReadBreakerDecision(o *Object) (clientRegion string, service ServiceName, decision *BreakerDecision) {
	if o == nil || o.Kind != KindBreaker || o.Deleted {
		return "", ServiceName{}, nil
	}
	clientRegion, serviceName, _ := strings.Cut(o.Name, "/")
	service, err := ParseServiceName(serviceName)
	decision = new(BreakerDecision)
	validName := err == nil && o.ObjectKey == BreakerKey(clientRegion, service)
	if !validName || o.Version.Region != clientRegion || json.Unmarshal(o.Spec, decision) != nil {
		return "", ServiceName{}, nil
	}
	decision.Duration = min(decision.Duration, Duration(MaxBreakerDuration))
	decision.Breakers = slices.DeleteFunc(decision.Breakers[:min(len(decision.Breakers), MaxBreakers)], func(b Breaker) bool {
		return b.State != BreakerProbing && b.State != BreakerOpen && b.State != BreakerHalfOpen
	})
	for i := range decision.Breakers {
		b := &decision.Breakers[i]
		b.TrialPercent = min(max(b.TrialPercent, 1), 50)
	}
	return clientRegion, service, decision
}

// breakerIndex holds the decisions by service and object. It keeps expired decisions, because their local timers would
// otherwise restart whenever the catalog rereads all objects.
type breakerIndex map[ServiceName]map[ObjectKey]*storedDecision

type storedDecision struct {
	*BreakerDecision
	region  string
	version ObjectVersion
	expires time.Time // the earlier of the wall-clock expiry and the local timer
	expired bool
}

// update reads the current version of an object, which is nil if there is none. It adds the
// service to affected if its decisions have changed.
func (x breakerIndex) update(k ObjectKey, o *Object, now, wall time.Time, affected map[ServiceName]struct{}) {
	if k.Kind != KindBreaker {
		return
	}
	_, serviceName, _ := strings.Cut(k.Name, "/")
	name, _ := ParseServiceName(serviceName)
	old := x[name][k]
	if old != nil && o != nil && !o.Deleted && old.version == o.Version {
		return
	}
	if old != nil {
		affected[name] = struct{}{}
		delete(x[name], k)
		if len(x[name]) == 0 {
			delete(x, name)
		}
	}
	region, _, decision := ReadBreakerDecision(o)
	if decision == nil {
		return
	}
	expires := now.Add(min(time.Duration(decision.Duration), decision.Until().Sub(wall)))
	if x[name] == nil {
		x[name] = map[ObjectKey]*storedDecision{}
	}
	expired := !now.Before(expires)
	x[name][k] = &storedDecision{BreakerDecision: decision, region: region, version: o.Version, expires: expires, expired: expired}
	affected[name] = struct{}{}
}

// expire ends the decisions whose time has come, and adds their services to affected.
func (x breakerIndex) expire(now, wall time.Time, affected map[ServiceName]struct{}) {
	for name, decisions := range x {
		for _, d := range decisions {
			if !d.expired && (!now.Before(d.expires) || !wall.Before(d.Until())) { // the two differ if the wall clock has jumped
				d.expired = true
				affected[name] = struct{}{}
			}
		}
	}
}

// inEffect returns the decisions for a service by client region, or nil if there are none.
func (x breakerIndex) inEffect(s *Service) (byRegion map[string]*BreakerDecision) {
	if s.Traffic.ServicePolicy().ErrorFailover == nil {
		return nil
	}
	for _, d := range x[s.Name] {
		if d.expired || len(d.Breakers) == 0 {
			continue
		}
		if byRegion == nil {
			byRegion = map[string]*BreakerDecision{}
		}
		byRegion[d.region] = d.BreakerDecision
	}
	return byRegion
}
