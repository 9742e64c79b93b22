package leases

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/machine/lease"
)

// turnedAwayFor is how long a machine that has given up is reported, and maxTurnedAway limits those machines.
const turnedAwayFor, maxTurnedAway = 10 * time.Minute, 1000

// TurnedAway is the last refusal of a machine with a valid token that does not try again, such as one outside the token's scope.
type TurnedAway struct {
	Machine netip.Addr
	Service catalog.ServiceName
	Reason  string
	At      time.Time
}

func (t *table) turnAway(c *client, service catalog.ServiceName, reason string, now time.Time) {
	maps.DeleteFunc(t.turnedAway, func(_ netip.Addr, a TurnedAway) bool { return now.Sub(a.At) >= turnedAwayFor })
	if len(t.turnedAway) < maxTurnedAway {
		t.turnedAway[c.from] = TurnedAway{c.from, service, brief.Clip(reason, 300, "..."), now}
	}
}

// noteGivingUp takes the refusals after which a client exits. One that registers everything has been repaired.
func (t *table) noteGivingUp(c *client, now time.Time) {
	if len(c.refused) == 0 && len(c.update.Registrations) > 0 {
		delete(t.turnedAway, c.from)
	}
	for _, r := range c.refused {
		if r.Permanent {
			t.turnAway(c, r.Key.Service, r.Reason, now)
		}
	}
	for _, f := range c.update.Failures {
		if f.NotAllowed {
			t.turnAway(c, f.Service, f.Reason, now)
		}
	}
}

// turnedAway returns one problem for each service, unless a connected machine has one for it.
func (s Snapshot) turnedAway(now time.Time) (problems []feature.Problem) {
	byService := map[catalog.ServiceName][]TurnedAway{}
	for _, a := range s.TurnedAway {
		isConnected := slices.ContainsFunc(s.Refused, func(r lease.Refusal) bool { return r.Key.Service == a.Service })
		if now.Sub(a.At) < turnedAwayFor && !isConnected {
			byService[a.Service] = append(byService[a.Service], a)
		}
	}
	for _, name := range slices.SortedFunc(maps.Keys(byService), catalog.ServiceName.Compare) {
		last := slices.MaxFunc(byService[name], func(a, b TurnedAway) int { return cmp.Or(a.At.Compare(b.At), a.Machine.Compare(b.Machine)) })
		problems = append(problems, feature.Problem{
			Code:     codeRegistrationRefused,
			Subject:  fmt.Sprintf("service %s in cluster %s", name, s.Cluster),
			Affects:  feature.OfService(name),
			Expected: "every machine with a valid token can register its service",
			Found:    fmt.Sprintf("%s gave up, the last at %s: %q", brief.Count(len(byService[name]), "machine"), last.Machine, last.Reason),
			Action: "correct the registration, or create a token that allows it, and start the program again; " +
				"this report ends then, or after 10 minutes",
			Since: last.At,
		})
	}
	return problems
}
