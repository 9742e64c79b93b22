package locality

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// A ramp admits rampFloor of an increase at once, and the rest in rampSteps steps that are at least minRampInterval apart.
const (
	rampFloor       = Unit / 10
	rampSteps       = 20
	minRampInterval = 100 * time.Millisecond
)

// maxRampEntries limits how many localities one ramp remembers. Further localities are admitted in full.
const maxRampEntries = 1024

// rampState is the state of one locality, in parts per million of its endpoints.
type rampState struct {
	at       catalog.Locality
	target   uint32    // the current availability
	admitted uint32    // the part of target that gets traffic so far
	from     uint32    // the value of admitted when the ramp began
	since    time.Time // zero when not ramping
}

func (c *rampState) step(now time.Time, duration time.Duration, target uint32) {
	rise := target > c.target
	c.target = target
	switch {
	case target <= c.admitted || duration <= 0: // there is no increase left to admit, or ramps are turned off
		c.admitted, c.since = target, time.Time{}
		return
	case rise || c.since.IsZero(): // a new ramp starts from the current level
		c.from, c.since = c.admitted, now
	}
	c.admitted = max(c.admitted, c.reached(now, duration))
	if c.admitted == target {
		c.since = time.Time{}
	}
}

// factor is the admitted part of a locality that is ramping up.
func (c *rampState) factor() uint32 { return uint32(uint64(c.admitted) * Unit / uint64(c.target)) }

// reached returns the availability that the ramp admits now. It grows linearly, starting at a tenth of the increase.
func (c *rampState) reached(now time.Time, duration time.Duration) uint32 {
	elapsed := min(max(now.Sub(c.since), 0), duration)
	part := rampFloor + mulDiv(Unit-rampFloor, uint64(elapsed), uint64(duration))
	return c.from + uint32(uint64(c.target-c.from)*part/Unit)
}

func (c *rampState) next(now time.Time, duration time.Duration) time.Time {
	pause := max(duration/rampSteps, minRampInterval)
	left := c.since.Add(duration).Sub(now)
	return now.Add(max(time.Millisecond, min(pause, left)))
}

// Availability returns the healthy fraction of each locality of the service, in parts per million,
// as input for a ramp. An excluded locality has 0, and so has one whose breaker is open or
// half-open for the replica's own region. Drills and partial evacuations are not considered: they have their own
// ramp, and an aborted drill returns all traffic at once. The result depends only on in.Service,
// in.Conditions and in.DirectOnly.
func Availability(in Input) map[catalog.Locality]uint32 {
	p := newPlan(Input{Service: in.Service, Conditions: in.Conditions, DirectOnly: in.DirectOnly})
	defer p.release(p.borrow()) // uses pooled memory
	p.apply(setOptions{minShare: Unit, ignoresDrills: true, ignoresDetours: true, trustsDoubted: true})
	p.gather()
	p.choose()
	out := make(map[catalog.Locality]uint32, len(p.zones))
	for i := range p.zones {
		zone := &p.zones[i]
		if zone.counted() == 0 { // its endpoints are all starting or stopping, so it has not failed
			continue
		}
		out[zone.Locality] = 0
		if p.isIncluded(zone) {
			out[zone.Locality] = uint32(zone.healthy * Unit / zone.counted())
		}
	}
	return out
}

// rampSuffix distinguishes the localities of a version from those of its parent in [Factors].
func rampSuffix(parent catalog.ServiceName, version traffic.Target) string {
	if version == (traffic.Target{Service: traffic.Name(parent)}) {
		return ""
	}
	return "@" + version.Service.String() + "@" + version.Cluster
}

// RampOf returns the duration of a ramp under a policy. By default a fixed order has none, because two regions would be active during it.
func RampOf(p catalog.Policy) time.Duration {
	switch {
	case p.Ramp != nil:
		return min(max(time.Duration(*p.Ramp), 0), MaxRamp)
	case p.HasFixedOrder():
		return 0
	}
	return DefaultRamp
}

// MaxRamp is the longest ramp that a policy can ask for.
const MaxRamp = 10 * time.Minute
