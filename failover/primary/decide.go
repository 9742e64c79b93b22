package primary

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
)

// The states of a service with one writer, as operators see them.
const (
	Serving     = "serving"
	Switching   = "switching"
	Failed      = "failed"      // no server of the primary region passes its check
	Unconfirmed = "unconfirmed" // see [catalog.Primary.Unconfirmed]
	Undecided   = "undecided"   // there is no record yet, and no region or several take writes
)

func stateOf(s *catalog.Service, c *catalog.Conditions) string {
	switch p := s.Primary; {
	case p.To != "":
		return Switching
	case p.Unconfirmed:
		return Unconfirmed
	case p.Serving == "":
		return Undecided
	case !slices.Contains(s.Writers(c), p.Serving):
		return Failed
	}
	return Serving
}

// claim returns the record with which the local region becomes the primary, if it should now. mayFollow is false while the region may
// have missed a term. It then only finishes what an operator has begun.
func claim(s *catalog.Service, c *catalog.Conditions, mayFollow bool, now time.Time) (_ catalog.PrimaryRecord, isDue bool) {
	p, writers := s.Primary, s.Writers(c)
	switch {
	case !slices.Contains(writers, c.Region):
	case p.To != "":
		isDue = p.To == c.Region && !p.AwaitsCommand
	case p.Term() == 0:
		isDue = mayFollow && p.Serving == c.Region
	default:
		isDue = mayFollow && len(writers) == 1 && slices.Contains(p.Standbys, c.Region)
	}
	return succeed(p, c.Region, now), isDue
}

// succeed returns the record that gives a region the traffic.
func succeed(p *catalog.Primary, region string, now time.Time) catalog.PrimaryRecord {
	next := catalog.PrimaryRecord{Region: region, Rehearsed: p.Rehearsed}
	if p.Region != region {
		next.Previous = p.Region
	}
	if p.To == region && next.Previous != "" {
		next.Rehearsed = now.UTC()
	}
	return next
}

// standing is how the local region relates to a primary that works.
type standing uint8

const (
	unknown standing = iota // the primary is here, has failed or cannot be seen, or this region has no server that runs
	standby
	rival // it takes writes too, so it no longer has the primary's data
)

func standingOf(s *catalog.Service, c *catalog.Conditions) standing {
	p, writers := s.Primary, s.Writers(c)
	switch {
	case p.To != "" || p.Region == c.Region || c.Reach[p.Region] != catalog.Reachable || !slices.Contains(writers, p.Region):
		return unknown
	case slices.Contains(writers, c.Region):
		return rival
	case hasServerIn(s, c.Region):
		return standby
	}
	return unknown
}

// hasServerIn is true for any Kubernetes Service, because a selector that matches only the primary leaves a standby without endpoints.
func hasServerIn(s *catalog.Service, region string) bool {
	return slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool {
		found := b.Set.Source == kubenames.Origin
		for i := range b.Set.Endpoints {
			found = found || !b.IsUnreached(i)
		}
		return found && b.Region == region
	})
}

// promotion is an operator's wish that a region be the primary.
type promotion struct {
	to                 string
	runsCommand, force bool
}

// decide returns the next record. It is nil if the region is the primary already.
func (r promotion) decide(s *catalog.Service, c *catalog.Conditions, now time.Time) (*catalog.PrimaryRecord, error) {
	p := s.Primary
	takesWrites := slices.Contains(s.Writers(c), r.to)
	if c.Reach[r.to] != catalog.Reachable && !takesWrites {
		return nil, fmt.Errorf("region %s is unreachable from here; run the command on one of its replicas", r.to)
	}
	if risk := r.risk(s, c); risk != "" && !r.force {
		return nil, fmt.Errorf("%s; to go on, pass --force", risk)
	}
	switch {
	case p.To == "" && p.Region == r.to:
		return nil, nil
	case takesWrites && !r.runsCommand:
		return new(succeed(p, r.to, now)), nil
	}
	return &catalog.PrimaryRecord{
		Region:        cmp.Or(p.Region, p.Serving),
		To:            r.to,
		Stopped:       cmp.Or(p.Stopped, now.UTC()),
		AwaitsCommand: r.runsCommand,
		Rehearsed:     p.Rehearsed,
	}, nil
}

// risk says how the promotion could make two writers or lose writes, or returns "".
func (r promotion) risk(s *catalog.Service, c *catalog.Conditions) string {
	p, writers := s.Primary, s.Writers(c)
	takesWrites := slices.Contains(writers, r.to)
	switch {
	case p.To == r.to: // the switch was judged when it began
		return ""
	case p.To != "" && r.to != p.Region:
		return fmt.Sprintf("a switch to %s is under way", p.To)
	case p.To != "" && (slices.Contains(writers, p.To) || c.Reach[p.To] != catalog.Reachable):
		return fmt.Sprintf("the database in %s may have been promoted already, so make sure that it takes no writes", p.To)
	case p.Unconfirmed:
		return "no other region has answered since this one started, so make sure that none has been promoted meanwhile"
	case r.to == cmp.Or(p.Region, p.Serving):
		return ""
	case takesWrites && len(writers) > 1:
		return fmt.Sprintf("several regions take writes, and those that only the others have would be missing in %s", r.to)
	case takesWrites && !slices.Contains(p.Standbys, r.to):
		return fmt.Sprintf("%s takes writes, but was not seen as a standby before, so make sure that it has the latest data", r.to)
	case !takesWrites && p.Region != "" && c.Reach[p.Region] != catalog.Reachable:
		return fmt.Sprintf("region %s is unreachable and cannot be told to stop, so make sure that its database takes no writes", p.Region)
	}
	return ""
}
