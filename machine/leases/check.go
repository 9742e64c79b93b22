package leases

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/machine/lease"
)

var (
	codeLeaseNotRenewed = problem.Services.Declare("lease-not-renewed", problem.Warning, "Machines do not renew their leases",
		problem.See("consistency.md#leases-of-machines"), problem.Follows(problem.PausedReplica))
	codeRegistrationNotPublished = problem.Services.Declare("registration-not-published", problem.Error, "Registration is not published",
		problem.Follows(problem.PausedReplica), problem.ShowsAfter(reportAfter))
	codeRegistrationRefused = problem.Services.Declare("registration-refused", problem.Warning, "Registration was refused",
		problem.See("consistency.md#several-sources-of-one-service"))
)

// reportAfter is how long a lease is held, or a change is unpublished, before check reports it. Machines need
// a few seconds to find a new owner.
const reportAfter = 30 * time.Second

// Feature serves the machines that connect to a listener.
func (k *Keeper) Feature(l net.Listener) feature.Feature {
	return feature.Feature{
		Run:      []func(context.Context) error{func(ctx context.Context) error { return k.Serve(ctx, l) }},
		Snapshot: func() feature.Snapshot { return lazySnapshot{k} },
	}
}

// lazySnapshot walks the leases only when it is examined, because the status does not need them.
type lazySnapshot struct{ keeper *Keeper }

func (l lazySnapshot) Examine(f *feature.Facts) []feature.Problem {
	var s Snapshot
	l.keeper.change(func(time.Time) {
		if t := l.keeper.table; t != nil {
			s = t.snapshot()
		}
	})
	return s.Examine(f)
}

// CheckErrors implements [feature.CheckErrorSource].
func (l lazySnapshot) CheckErrors() (all map[catalog.SetKey]string) {
	l.keeper.change(func(time.Time) {
		if t := l.keeper.table; t != nil {
			all = t.checkErrors()
		}
	})
	return all
}

// Snapshot is the state of the leases on a health owner.
type Snapshot struct {
	Cluster    string
	Services   []ServiceState
	Refused    []lease.Refusal
	Waiting    []Waiting
	TurnedAway []TurnedAway
}

// ServiceState is the state of the leases of one service.
type ServiceState struct {
	Name catalog.ServiceName
	Held []Held
	// WaitingSince is when a change was made that is not published yet, or zero.
	WaitingSince time.Time
}

// Held is a lease that is kept without renewals.
type Held struct {
	Endpoint string
	Since    time.Time
	Failing  bool
}

func (s *service) held() (held []*entry) {
	for _, e := range s.entries {
		if e.isHeld() && !e.ended {
			held = append(held, e)
		}
	}
	return held
}

func (t *table) snapshot() Snapshot {
	out := Snapshot{Cluster: t.cluster, TurnedAway: slices.Collect(maps.Values(t.turnedAway))}
	for _, name := range slices.SortedFunc(maps.Keys(t.services), catalog.ServiceName.Compare) {
		s := t.services[name]
		state := ServiceState{Name: name, WaitingSince: s.waitingSince}
		for _, e := range s.held() {
			state.Held = append(state.Held, Held{Endpoint: e.endpoint.String(), Since: e.heldSince, Failing: e.isFailing()})
		}
		out.Services = append(out.Services, state)
	}
	for c := range t.clients {
		out.Refused = append(out.Refused, c.refused...)
		out.Waiting = append(out.Waiting, c.waiting...)
	}
	return out
}

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(f *feature.Facts) (out []feature.Problem) {
	for _, service := range s.Services {
		subject := fmt.Sprintf("service %s in cluster %s", service.Name, s.Cluster)
		if p, found := notRenewed(subject, service.Held, f.Now); found {
			p.Affects = feature.OfService(service.Name)
			out = append(out, p)
		}
		if since := service.WaitingSince; !since.IsZero() {
			out = append(out, feature.Problem{
				Code:     codeRegistrationNotPublished,
				Subject:  subject,
				Affects:  feature.OfService(service.Name),
				Expected: "what machines register and withdraw is published within a second",
				Found:    "a change is still waiting",
				Action:   "resolve the problems of the region's leader and limits; the log of the cluster's health owner has the error",
				Since:    since,
			})
		}
	}
	return slices.Concat(out, s.refusals(), s.turnedAway(f.Now), s.neverPassed(f), lostServices(f))
}

func notRenewed(subject string, held []Held, now time.Time) (p feature.Problem, found bool) {
	var endpoints []string
	failing := 0
	for _, h := range held {
		if now.Sub(h.Since) < reportAfter {
			continue
		}
		endpoints = append(endpoints, h.Endpoint)
		if h.Failing {
			failing++
		}
		if p.Since.IsZero() || h.Since.Before(p.Since) {
			p.Since = h.Since
		}
	}
	slices.Sort(endpoints)
	p.Code = codeLeaseNotRenewed
	p.Subject = subject
	p.Expected = "every machine renews the leases of its endpoints"
	p.Found = fmt.Sprintf("no renewals for %s; the endpoints are kept and probed, and %d of %d fail",
		brief.List(endpoints, feature.MaxListed), failing, len(endpoints))
	p.Action = "check that federator runs on those machines, and that they reach the peer port of every replica of the cluster; " +
		"if all replicas have new addresses, as after a restore, restart it there with --agent HOST:PORT; " +
		"the endpoints of machines that are gone are removed automatically"
	return p, len(endpoints) > 0
}

// refusals returns one problem for each service with a refused registration.
func (s Snapshot) refusals() (problems []feature.Problem) {
	byService := map[catalog.ServiceName][]lease.Refusal{}
	for _, r := range s.Refused {
		byService[r.Key.Service] = append(byService[r.Key.Service], r)
	}
	for _, name := range slices.SortedFunc(maps.Keys(byService), catalog.ServiceName.Compare) {
		refused := byService[name]
		first := slices.MinFunc(refused, func(a, b lease.Refusal) int { return a.Key.Endpoint.Compare(b.Key.Endpoint) })
		found := first.Error()
		if len(refused) > 1 {
			found += fmt.Sprintf(" (and %d more)", len(refused)-1)
		}
		problems = append(problems, feature.Problem{
			Code:     codeRegistrationRefused,
			Subject:  fmt.Sprintf("service %s in cluster %s", name, s.Cluster),
			Affects:  feature.OfService(name),
			Expected: "every registration of a connected machine is accepted",
			Found:    found,
			Action:   "correct the machine's registration, its token or the service; the machine keeps trying",
		})
	}
	return problems
}
