package lookups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns/counter"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/lookupspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals/health"
)

var codeLookupsFailing = problem.Traffic.Declare("lookups-failing", problem.Warning, "DNS clients keep getting no address",
	problem.See("../operate/troubleshoot.md#a-name-does-not-resolve"), problem.Has(problem.HurtsAsWarning),
	problem.Follows(problem.FailedCalls...))

const (
	// Clients keep asking if minFailures lookups have failed over at least minSpan, the last of them within maxPause.
	minFailures       = 5
	minSpan, maxPause = 9 * time.Second, 30 * time.Second
	// maxJudged limits the names that are compared with all services. The most frequent ones are taken.
	maxJudged = 100
)

// Snapshot has the lookups that check judges. Its functions are called only then, because status does not need them.
type Snapshot struct {
	Zone string
	// Own returns the current lookups of this replica. Failed, if set, has the failed ones of the whole region.
	Own        func() *Summary
	Failed     *Summary
	Withdrawal func(catalog.ServiceName) (how string, at time.Time)

	callers map[catalog.ServiceName][]string
	service *Service
}

func (x *Service) snapshot() *Snapshot {
	own := sync.OnceValue(func() *Summary { return x.ofReplica(&lookupspb.CollectRequest{OnlyCurrent: true}) })
	return &Snapshot{Zone: x.Zone, Own: own, Withdrawal: x.Withdrawal, service: x}
}

// Investigate implements [health.Investigator]. A caching resolver asks each replica too rarely for one of them to notice.
func (s *Snapshot) Investigate(ctx context.Context, _ map[health.Destination]health.Traffic) feature.Snapshot {
	if s.service != nil {
		s.Failed = s.service.ofRegions(ctx, &lookupspb.CollectRequest{OnlyFailed: true}, nil)
	}
	return s
}

// IsLookedUp reports whether a client has asked this replica for a service in the last minute.
func (s *Snapshot) IsLookedUp(name catalog.ServiceName) bool {
	if s.callers == nil {
		s.callers = s.Own().Callers(time.Time{})
	}
	return len(s.callers[name]) > 0
}

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(facts *feature.Facts) []feature.Problem {
	own := s.Own()
	j := judge{Facts: facts, Snapshot: s, answered: map[catalog.ServiceName]uint64{}}
	for _, row := range own.Rows {
		j.answered[row.Service] += row.Counts[counter.Answered]
	}
	failed := own
	if s.Failed != nil {
		failed = s.Failed
	}
	byName := newSummary(0) // without the zones
	for _, row := range failed.Rows {
		row.Client.Zone = ""
		byName.add(row)
	}
	rows := slices.DeleteFunc(byName.sorted(), func(r counter.Row) bool {
		return r.Counts.Failed() < minFailures || r.LastFailure.Sub(r.FirstFailure) < minSpan || facts.Now.Sub(r.LastFailure) > maxPause
	})
	problems := map[string]feature.Problem{}
	for _, row := range slices.Backward(rows[:min(len(rows), maxJudged)]) { // of several with one subject, the most frequent stays
		if p := j.explain(row); p.Found != "" {
			p.Code = codeLookupsFailing
			p.Expected = "the names that clients keep looking up have addresses"
			p.Found = fmt.Sprintf("%d lookups from %s got no address in the last minute: %s", row.Counts.Failed(), row.Client.Region, p.Found)
			problems[p.Subject] = p
		}
	}
	return slices.Collect(maps.Values(problems))
}

type judge struct {
	*feature.Facts
	*Snapshot
	// answered counts this replica's successful lookups.
	answered map[catalog.ServiceName]uint64
}

func (j *judge) service(name catalog.ServiceName) *catalog.Service {
	i, found := slices.BinarySearchFunc(j.Services, name, func(s *catalog.Service, name catalog.ServiceName) int { return s.Name.Compare(name) })
	if !found {
		return nil
	}
	return j.Services[i]
}

// explain returns the zero value for lookups that would succeed by now, and for names that have nothing to do with a service.
func (j *judge) explain(row counter.Row) feature.Problem {
	if row.Name == "" {
		return j.withoutAddress(j.service(row.Service), row.Client)
	}
	q := parseName(row.Name)
	s := j.service(q.service)
	region, isPinned := strings.CutSuffix(strings.Replace(q.suffix, ".active.", ".", 1), ".region."+j.Zone)
	isInZone := isPinned || q.suffix == j.Zone || q.suffix == "active."+j.Zone
	isOfPort := strings.HasPrefix(q.prefix, "_")
	switch {
	case q == queried{}:
		return j.withoutSvc(row)
	case q.prefix != "" && !isOfPort: // endpoints come and go, and search domains are appended to any name
	case !isInZone:
		if s != nil && !strings.Contains(q.suffix, j.Zone) && !j.mayBeFallback(row, s.Name) {
			return j.misnamed(row, "it is outside the zone "+j.Zone, s.Name)
		}
	case s == nil:
		return j.missing(row, q.service)
	case isPinned && !slices.Contains(j.Members, region):
		return j.misnamed(row, "the federation has no region "+region, s.Name)
	case isOfPort && !hasPort(s, q.prefix) && !j.mayBeFallback(row, s.Name):
		p := j.misnamed(row, "the service has no port of that name and protocol", s.Name)
		p.Action = "correct the name in the clients' configuration, or give the service's port that name; see its ports: federator services"
		return p
	}
	return feature.Problem{}
}

func hasPort(s *catalog.Service, prefix string) bool {
	return slices.ContainsFunc(s.Ports, func(p catalog.Port) bool { return prefix == "_"+p.Name+"._"+strings.ToLower(string(p.Protocol)) })
}

// mayBeFallback reports whether the clients may go on to the right name, as they do with search domains or an optional SRV record.
// One success can follow a failed A and a failed AAAA query.
func (j *judge) mayBeFallback(row counter.Row, meant catalog.ServiceName) bool {
	return 3*j.answered[meant] >= j.Own().Rows[row.Key].Counts.Failed()
}

func (j *judge) misnamed(row counter.Row, why string, meant catalog.ServiceName) feature.Problem {
	return feature.Problem{
		Subject: "name " + row.Name,
		Found:   why + "; did you mean " + hostName(meant, j.Zone) + "?",
		Action:  "correct the name in the clients' configuration; see the lookups: federator top --lookups",
	}
}

// withoutSvc explains NAME.NAMESPACE.ZONE.
func (j *judge) withoutSvc(row counter.Row) feature.Problem {
	q := parseName(strings.TrimSuffix(row.Name, "."+j.Zone) + ".svc." + j.Zone)
	if q.prefix != "" || j.service(q.service) == nil || j.mayBeFallback(row, q.service) {
		return feature.Problem{}
	}
	return j.misnamed(row, `it lacks the label "svc"`, q.service)
}

// missing explains the name of a service that is not in the catalog.
func (j *judge) missing(row counter.Row, name catalog.ServiceName) feature.Problem {
	if how, at := j.Withdrawal(name); how != "" {
		if row.LastFailure.Sub(at) < minSpan { // the earlier failures were those of another gap, such as a deploy before its rollback
			return feature.Problem{}
		}
		return feature.Problem{
			Affects: feature.OfService(name),
			Found:   "it " + how,
			Action:  "if that was not intended, publish the service again; otherwise stop its clients, or give them another name",
		}
	}
	for _, s := range j.Services {
		written, other := name.String(), s.Name.String()
		edits := min(2, max(1, len(written)/6))
		isTypo := max(len(written)-len(other), len(other)-len(written)) <= edits && brief.EditDistance(written, other) <= edits
		isElsewhere := s.Name.Name == name.Name
		if (isTypo || isElsewhere) && !(isElsewhere && j.mayBeFallback(row, s.Name)) {
			p := j.misnamed(row, "the federation has no service "+written, s.Name)
			p.Action = "correct the name in the clients' configuration, or publish " + written + "; see the lookups: federator top --lookups"
			return p
		}
	}
	return feature.Problem{}
}

// withoutAddress explains the empty answers for a service, which may be nil.
func (j *judge) withoutAddress(s *catalog.Service, client catalog.Locality) feature.Problem {
	hasAddress := func(directOnly bool) bool {
		res := locality.Resolve(locality.Input{Service: s, Conditions: j.Conditions, Client: client, DirectOnly: directOnly})
		return slices.ContainsFunc(res.Priorities, func(p locality.Priority) bool { return p.Load > 0 })
	}
	if s == nil || hasAddress(true) {
		return feature.Problem{}
	}
	p := feature.Problem{
		Affects: feature.OfService(s.Name),
		Found:   "none of its endpoints may serve them",
		Action:  fmt.Sprintf("see why each is left out: federator resolve %s --from %s", s.Name, client.Region),
	}
	switch {
	case !slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return len(b.Health)+len(b.Withheld) > 0 }):
		p.Found = "it has no endpoints"
		p.Action = "start a server, or add its address to the service; otherwise stop its clients"
	case hasAddress(false):
		p.Found = "it runs only in other networks, whose addresses DNS clients cannot reach"
		p.Action = "run the service in this network too, or give its clients a sidecar"
	}
	return p
}
