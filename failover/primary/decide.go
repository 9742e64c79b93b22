package primary

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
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
		isDue = p.To == c.Region && p.Command == ""
	case p.Term() == 0:
		isDue = mayFollow && p.Serving == c.Region
	default:
		isDue = mayFollow && len(writers) == 1 && slices.Contains(p.Standbys, c.Region)
	}
	return succeed(p, c.Region, now), isDue
}

// succeed returns the record that gives a region the traffic.
func succeed(p *catalog.Primary, region string, now time.Time) catalog.PrimaryRecord {
	next := catalog.PrimaryRecord{Region: region, Elected: p.Elected, Rehearsed: p.Rehearsed}
	if p.Region != region {
		next.Previous = p.Region
		next.Elected = p.Term() + 1
	}
	if p.To == region && next.Previous != "" {
		next.Rehearsed = now.UTC()
	}
	return next
}

// promotion is an operator's wish that a region be the primary.
type promotion struct {
	to string
	// command is the state of the operator's command, and ownsSwitch is true if the present record is the operator's own.
	command           catalog.CommandState
	ownsSwitch, force bool
}

// decide returns the next record. It is nil if the region is the primary already.
func (r promotion) decide(s *catalog.Service, c *catalog.Conditions, now time.Time) (*catalog.PrimaryRecord, error) {
	p := s.Primary
	isBack := r.to == p.Region
	takesWrites := slices.Contains(s.Writers(c), r.to)
	switch risk := r.risk(s, c); {
	case isBack && p.To != "" && r.command != "":
		return nil, errors.New("that would undo the switch, which runs no command; start the old primary yourself if it has stopped")
	case !isBack && !takesWrites && !r.ownsSwitch && c.Reach[r.to] != catalog.Reachable:
		return nil, fmt.Errorf("region %s is unreachable from here; run the command on one of its replicas", r.to)
	case risk != "" && !r.force:
		return nil, fmt.Errorf("%s; to go on, pass --force", risk)
	case isBack && p.To == "":
		return nil, nil
	case isBack || takesWrites && r.command == "":
		return new(succeed(p, r.to, now)), nil
	}
	next := p.PrimaryRecord
	next.Region = cmp.Or(p.Region, p.Serving)
	next.Previous = ""
	next.To = r.to
	next.Stopped = cmp.Or(p.Stopped, now.UTC())
	next.Command = r.command
	return &next, nil
}

// risk says how the promotion could make two writers or lose writes, or returns "".
func (r promotion) risk(s *catalog.Service, c *catalog.Conditions) string {
	p, writers := s.Primary, s.Writers(c)
	takesWrites := slices.Contains(writers, r.to)
	switch {
	case r.ownsSwitch:
		return ""
	case p.Command == catalog.CommandRuns:
		return fmt.Sprintf("the command that %s has started in %s may still be running, so make sure that it has ended", p.Actor, p.Version.Region)
	case p.To == r.to: // the switch was judged when it began
		return ""
	case p.To != "" && (r.to != p.Region || slices.Contains(writers, p.To) || c.Reach[p.To] != catalog.Reachable):
		return fmt.Sprintf("a switch may have promoted the database in %s already, so make sure that it takes no writes", p.To)
	case p.Unconfirmed:
		return "no other region has answered since this one started, so make sure that none has been promoted meanwhile"
	case r.to == cmp.Or(p.Region, p.Serving):
		return ""
	case takesWrites && len(writers) > 1:
		return fmt.Sprintf("several regions take writes, and those that only the others have would be missing in %s", r.to)
	case !slices.Contains(p.Standbys, r.to):
		return fmt.Sprintf("%s has not had a running standby for %s, so make sure that its server has the latest data", r.to, steadyFor)
	case !takesWrites && c.Reach[p.Region] != catalog.Reachable:
		return fmt.Sprintf("region %s is unreachable and cannot be told to stop, so make sure that its database takes no writes", p.Region)
	}
	return ""
}
