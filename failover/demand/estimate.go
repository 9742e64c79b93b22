package demand

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// estimate turns the load that a region's endpoints receive into the demand of the region's unreported clients.
//
// The two differ by what is known already: other demand that is served here, and own demand that overflows to other regions. Taking
// the load for the demand would be a feedback loop, because a failover moves the load, which would then move more traffic. So the
// difference that the current resolutions predict, the correction, is added to the load. Clients that keep their connections do
// not follow a resolution, so the moves of unreported clients count only as far as the loads of the other regions confirm them.
//
// A query is an average of the recent past, during which the correction may have changed. It is then only known that the demand
// lies between the load plus the lowest correction of that time, and the load plus the highest. The estimate moves no further
// than to the nearer of those bounds. So a failover does not change it, and with a steady correction it follows at once.
type estimate struct {
	rate float64
	// lag is how far back the query may look.
	lag         time.Duration
	corrections []correction
	// ceiling ends the rise of the estimate while an overloaded region's clients do not follow.
	ceiling float64
}

type correction struct {
	at time.Time
	// rate is the predicted correction, and unmoved takes back the part of it that has not happened.
	rate, unmoved float64
	// surelyUnmoved stands in for unmoved where that lowers the estimate.
	surelyUnmoved float64
}

// scrapeLag allows for the scrape interval, and for clients that follow a change of weights late.
const scrapeLag = 30 * time.Second

var rangePattern = regexp.MustCompile(`\[\s*(\d{1,4})([smh])`)

// windowOf returns the longest range in a query. A recording rule hides its range, and is assumed to have a minute.
func windowOf(query string) (longest time.Duration) {
	units := map[string]time.Duration{"s": time.Second, "m": time.Minute, "h": time.Hour}
	for _, match := range rangePattern.FindAllStringSubmatch(query, -1) {
		count, _ := strconv.Atoi(match[1]) // at most four digits
		longest = max(longest, time.Duration(count)*units[match[2]])
	}
	return min(cmp.Or(longest, time.Minute), time.Hour)
}

// lagOf returns how long a change may take to show fully in the result of a query.
func lagOf(query string) time.Duration { return max(windowOf(query), time.Minute) + scrapeLag }

// prediction is what the current resolutions say about a region, in requests per second.
type prediction struct {
	// correction is by how much the region's queried demand exceeds the load that all known demand puts on its endpoints.
	correction float64
	// moved is the part of it that depends on whether unreported clients follow: what its own send away, less what others send here.
	moved float64
	// surplusElsewhere is by how much the measured load of the other regions exceeds their predicted load.
	surplusElsewhere float64
	// utilization is the region's measured load as a share of its capacity.
	utilization float64
	// total is the measured load of all regions. It is infinite if that of one is unknown.
	total            float64
	servesOwnClients bool
}

// correct notes a prediction.
//
// Other regions also receive less than predicted when they overestimate their own demand, and they count a surplus as their own.
// So their loads are weak evidence that this region's clients do not follow, and believing it wrongly brings the overflow back.
// An overloaded region therefore ignores it, and the fuller a region is, the less it lowers its estimate on that evidence.
func (e *estimate) correct(now time.Time, p prediction) {
	if p.utilization > 1 {
		p.moved = min(p.moved, 0)
	}
	confirmed := min(max(p.moved+p.surplusElsewhere, min(p.moved, 0)), max(p.moved, 0))
	unmoved := confirmed - p.moved
	room := max(p.moved, 0) * (1 - p.utilization)
	e.corrections = slices.DeleteFunc(e.corrections, func(c correction) bool { return now.Sub(c.at) > e.lag })
	e.corrections = append(e.corrections, correction{now, p.correction, unmoved, max(unmoved, -room)})
	e.ceiling = p.total
}

// observe takes the result of the query. There must be a correction. Its two parts have bounds of their own, because the
// regions' queries run at different times.
func (e *estimate) observe(load float64) {
	lowest, highest := e.corrections[0], e.corrections[0]
	for _, c := range e.corrections {
		lowest = correction{rate: min(lowest.rate, c.rate), unmoved: min(lowest.unmoved, c.unmoved)}
		highest = correction{rate: max(highest.rate, c.rate), surelyUnmoved: max(highest.surelyUnmoved, c.surelyUnmoved)}
	}
	least := min(load+lowest.rate+lowest.unmoved, e.ceiling)
	e.rate = max(0, min(max(e.rate, least), load+highest.rate+highest.surelyUnmoved))
}
