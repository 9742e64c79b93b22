package rescue

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// State says what may be done to the connections to an endpoint. The less an action costs, the sooner it is taken, and each state
// includes those before it. The numbers are those of the protocols of machines and nodes.
type State uint8

// The states.
const (
	// Serving endpoints are left alone, also during a drill or an evacuation.
	Serving State = iota + 1
	// Left endpoints have failed or are gone. A connection that one has not answered is balanced again, which harms nobody.
	Left
	// Detoured endpoints are in a region that has just fallen silent. The connections that retransmit are reset.
	Detoured
	// Lost endpoints have the verdict that their region, cluster or node is dead, or are a former primary. All their connections are reset.
	Lost
)

// statesOf returns the state of each endpoint of one of a service's backends.
func statesOf(s *catalog.Service, b *catalog.Backend, c *catalog.Conditions) []State {
	states := slices.Repeat([]State{Serving}, len(b.Set.Endpoints))
	isDetoured := c.Detours[b.Region].Moves(s.Name) && slices.ContainsFunc(locality.Resolve(locality.Input{Service: s, Conditions: c}).Omitted,
		func(o locality.Omission) bool { return o.Cause == locality.Detour && o.Region == b.Region })
	for i := range states {
		isListed := !b.IsPod(i) && b.Set.Endpoints[i].Origin == ""
		isDown := !b.HealthOf(i).Available()
		switch {
		case c.CutOff != "" && b.Region != c.Region: // a drill makes the other regions seem lost
		case c.Reach[b.Region] == catalog.Out, isDown && b.Stale && b.Reported(i).Available(): // only the probes know of its failure
			states[i] = Lost
		case isListed && s.Deposes(b.Region, c): // nothing on that server can close them
			states[i] = Lost
		case isDetoured:
			states[i] = Detoured
		case isDown:
			states[i] = Left
		}
	}
	return states
}
