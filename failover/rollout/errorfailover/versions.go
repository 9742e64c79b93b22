package errorfailover

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals/loadreport"
)

// A version that works keeps the breaker of its locality closed. This file leaves out the versions that get no
// requests any longer, whose old successes say nothing about the locality now.

// stoppedAfter is how many requests a version must have had in the three periods before one without any, to count as
// stopped. By chance that happens once in ten thousand times.
const stoppedAfter = 32

// versionsInUse returns the versions to which routes and rollouts send the requests of this region's clients.
func (r *Runner) versionsInUse(s *catalog.Service) map[catalog.ServiceName]bool {
	used := map[catalog.ServiceName]bool{s.Name: len(s.Traffic.Splits) == 0}
	for _, rule := range s.Traffic.Rules {
		for _, b := range rule.Backends {
			if b.Weight > 0 {
				used[catalog.ServiceName(b.Service)] = true
			}
		}
	}
	for _, p := range s.Ports {
		if p.Protocol != catalog.TCP || len(s.Traffic.Splits) == 0 {
			continue
		}
		resolution := locality.Resolve(locality.Input{Service: s, Conditions: r.Catalog.Conditions(), Port: p.Number, Reporting: true})
		for _, priority := range resolution.Priorities {
			for _, l := range priority.Localities {
				if l.Version == nil {
					used[s.Name] = true
				} else {
					used[catalog.ServiceName(l.Version.Service)] = true
				}
			}
		}
	}
	return used
}

// ofVersions limits reports to some versions.
func ofVersions(used map[catalog.ServiceName]bool, reports func(time.Time) loadreport.Rows) func(time.Time) loadreport.Rows {
	return func(since time.Time) loadreport.Rows {
		return reports(since).Where(func(k loadreport.Key) bool { return used[k.Version] })
	}
}

// withoutStopped removes the versions whose requests to a locality have stopped while those of others go on, such as
// a canary behind a header that its testers no longer send.
func (e *evidence) withoutStopped(scope catalog.Locality, rows loadreport.Rows) loadreport.Rows {
	versions := loadreport.GroupBy(rows, func(k loadreport.Key) catalog.ServiceName { return k.Version })
	if len(versions) < 2 || e.Recovering {
		return rows
	}
	stopped := map[catalog.ServiceName]bool{}
	for version := range versions {
		within := func(length time.Duration) uint64 {
			own := func(k loadreport.Key) bool { return k.Version == version && covers(scope, k.Locality) }
			return e.since(wait.Latest(e.Now.Add(-length), e.windowStart())).Where(own).Total().Requests
		}
		for length := 2 * loadreport.RecentWindow; length < e.Rule.Window && within(length) == 0; length *= 2 {
			stopped[version] = stopped[version] || within(4*length) >= stoppedAfter
		}
	}
	if current := rows.Where(func(k loadreport.Key) bool { return !stopped[k.Version] }); len(current) > 0 {
		return current
	}
	return rows
}
