package loadreport

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals"
)

var (
	codeRequestsHanging = problem.Traffic.Declare("requests-hanging", problem.Warning, "Requests are hanging",
		problem.See("signals.md#hanging-servers"), problem.Has(problem.HurtsAsWarning), problem.Follows(problem.FailedCalls...))
	codeBreakerSaturated = problem.Traffic.Declare("breaker-saturated", problem.Warning, "Circuit breaker is nearly full",
		problem.See("signals.md#saturation"), problem.Follows(problem.FailedCalls...))
	codeBreakerOverflowing = problem.Traffic.Declare("breaker-overflowing", problem.Warning, "Circuit breaker refuses requests",
		problem.See("signals.md#saturation"), problem.Has(problem.HurtsAsWarning), problem.Follows(problem.FailedCalls...))
)

const (
	minOverflows = 3
	// steadily is the part of the time for which a client must be saturated, so that one burst is not reported.
	steadily = 0.7
)

// Strain is the saturation of a destination that may be a problem.
type Strain struct {
	Destination
	// Recent is that of the last [SummaryWindow]. Saturated is the mean number of clients that were saturated then.
	Recent    signals.Saturation
	Saturated float64
	// Overflows are those of this region's last [TotalsWindow] unless they have ended, and of the summaries of the others.
	Overflows uint64
	// HangingIn has the clusters of the endpoints that have stopped answering.
	HangingIn []string
}

// Strains returns the strained destinations of the clients of all regions. The result is shared, and must not be changed.
func (s *Store) Strains() []Strain {
	return s.strained.get(time.Second, func() (strains []Strain) {
		all := map[Destination]*Strain{}
		of := func(k Key) *Strain {
			d := Destination{k.Kind.destination(), k.Service}
			if all[d] == nil {
				all[d] = &Strain{Destination: d}
			}
			return all[d]
		}
		each := func(service catalog.ServiceName, window time.Duration, visit func(Key, signals.Saturation)) {
			from, to, _, _ := s.period(s.settled(service, window))
			s.eachSaturation(service, from, to, visit)
		}
		each(allServices, SummaryWindow, func(k Key, one signals.Saturation) { of(k).addRecent(k, one) })
		overflowing := map[*Strain]bool{}
		each(allServices, problemWindow, func(k Key, one signals.Saturation) {
			if one.Overflows > 0 {
				overflowing[of(k)] = true
			}
		})
		for strain := range overflowing {
			each(strain.Service, TotalsWindow, func(k Key, one signals.Saturation) {
				if k.Kind.destination() == strain.Kind {
					strain.Overflows += one.Overflows
				}
			})
		}
		for _, summary := range s.golden.otherRegions() {
			for _, row := range summary.saturation {
				one := row.counts.saturation()
				of(row.key).addRecent(row.key, one)
				of(row.key).Overflows += one.Overflows
			}
		}
		for _, strain := range all {
			if strain.Recent.MostHanging+strain.Recent.Saturated+strain.Overflows > 0 {
				slices.Sort(strain.HangingIn)
				strains = append(strains, *strain)
			}
		}
		return strains
	})
}

func (s *Strain) addRecent(k Key, one signals.Saturation) {
	s.Recent.Add(one)
	s.Saturated += meanOf(one.Saturated, SummaryWindow)
	if one.MostHanging > 0 && k.Kind != External && !slices.Contains(s.HangingIn, k.Cluster) {
		s.HangingIn = append(s.HangingIn, k.Cluster)
	}
}

// Strains are those of all destinations.
type Strains []Strain

// Examine implements [feature.Snapshot]. No problem is an error, because any workload can lie in its reports.
func (strains Strains) Examine(*feature.Facts) (out []feature.Problem) {
	for _, strain := range strains {
		if strain.Recent.MostHanging > 0 {
			out = append(out, strain.about(strain.hanging()))
		}
		if strain.Overflows >= minOverflows {
			out = append(out, strain.about(strain.overflowing()))
		} else if strain.Saturated >= steadily {
			out = append(out, strain.about(strain.saturated()))
		}
	}
	return out
}

// about completes a problem of the destination.
func (s *Strain) about(p feature.Problem) feature.Problem {
	p.Subject = "service " + s.Service.String()
	p.Affects = feature.OfService(s.Service)
	if s.Kind == signals.External {
		p.Subject = "external " + p.Subject
		p.Affects = feature.Scope{Objects: []string{feature.ExternalName(s.Service)}}
	}
	p.Action += "; to see the callers, run: federator top " + s.Service.String() + " --saturation"
	return p
}

func (s *Strain) hanging() feature.Problem {
	where := ""
	if len(s.HangingIn) > 0 {
		where = " in cluster " + brief.List(s.HangingIn, feature.MaxListed)
	}
	wait := time.Duration(min(s.Recent.LongestWait/1000, 1<<30)) * time.Second
	return feature.Problem{
		Code:     codeRequestsHanging,
		Expected: "its servers answer the requests that they accept",
		Found: fmt.Sprintf("its servers%s hang: they accept requests and have stopped answering; "+
			"requests have been waiting for at least %s, %d of them from one client", where, wait, s.Recent.MostHanging),
		Action: "restart the servers, or repair what they wait for, and set timeouts.request in its " + s.policy() +
			" so that callers do not wait for ever",
	}
}

func (s *Strain) overflowing() feature.Problem {
	found := fmt.Sprintf("its circuit breaker overflows, and has recently refused %d requests or connections", s.Overflows)
	if s.Recent.Fullest.Share() >= signals.NearlyFull {
		found += "; " + s.fullest()
	}
	return feature.Problem{
		Code:     codeBreakerOverflowing,
		Expected: "its callers stay within the limits of its circuit breaker",
		Found:    found,
		Action:   s.relief(),
	}
}

func (s *Strain) saturated() feature.Problem {
	return feature.Problem{
		Code:     codeBreakerSaturated,
		Expected: "each caller uses less than 80% of the limits of its circuit breaker",
		Found:    "its circuit breaker is nearly full: " + s.fullest(),
		Action:   s.relief(),
	}
}

func (s *Strain) fullest() string {
	use := s.Recent.Fullest
	return fmt.Sprintf("one client uses %d of the %d that circuitBreaker.%s allows", use.Used, use.Allowed, use.Limit)
}

func (s *Strain) relief() string {
	return "if its servers have become slow, repair them or add some; otherwise raise the limits of circuitBreaker in its " + s.policy()
}

func (s *Strain) policy() string {
	if s.Kind == signals.External {
		return "ExternalService"
	}
	return "TrafficPolicy"
}
