package drill

import (
	"fmt"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/brief"
)

// The codes of the findings about traffic that does not follow resolution directly.
const (
	keptName     = "kept-name"     // calls to a Service's own name stay with the pods of their cluster
	outsideStays = "outside-stays" // the DNS provider would not move the service's users
	shortHold    = "short-hold"    // the DNS provider needs longer than the hold
)

// The codes of the findings about the place to which the traffic would go.
const (
	StandbyFails    = "standby-fails"    // a test request fails there
	StandbyUntested = "standby-untested" // the region that made the plan cannot send it
	OutsideStranded = "outside-stranded" // the DNS provider does not reach its ingress
)

// keptNames warns of the calls that the drill cannot move, although a real loss would.
func (ev *evaluator) keptNames() (out []Finding) {
	for _, s := range ev.world.Services {
		clusters := whatif.Immovable(s, ev.drill.Scope)
		if len(clusters) == 0 {
			continue
		}
		why := whatif.WhyImmovable(s, clusters)
		cannot := "cannot"
		if why == catalog.KeyRemoved { // each new move adds the key again, but it may be removed again too
			cannot = "may fail to"
		}
		out = append(out, Finding{
			Code:     keptName,
			Severity: Warns,
			Subject:  "service " + s.Name.String(),
			Count:    1,
			Found: fmt.Sprintf("the drill %s move the calls to %s in cluster %s, because %s",
				cannot, whatif.OwnName(s.Name), brief.List(clusters, 5), why),
			Do: fmt.Sprintf("see the form in effect, or change it, with: federator export %s -n %s --keep-name=full --context CLUSTER",
				s.Name.Name, s.Name.Namespace),
		})
	}
	return limitFindings(out)
}

// outsideTraffic returns the services whose DNS provider would be told to leave, and warns of the others that have one.
func (ev *evaluator) outsideTraffic() (moves []outside.Move, findings []Finding) {
	var stays, short []Finding
	for _, s := range ev.world.Services {
		if !outside.Concerns(ev.before, s.Name, ev.drill.Scope) || !ev.concerns(s) {
			continue
		}
		f := Finding{Severity: Warns, Subject: "service " + s.Name.String(), Count: 1}
		if obstacle := outside.Forecast(s, ev.during, ev.drill.Scope, ev.world.Polls, ev.world.Now); obstacle != nil {
			f.Code = outsideStays
			f.Found = "expect its outside traffic to stay: " + obstacle.Why
			f.Do = obstacle.Do
			stays = append(stays, f)
			continue
		}
		delay := outside.ProviderDelay(outside.SettingsOf(ev.before, s.Name))
		if len(moves) < MaxListed {
			moves = append(moves, outside.Move{Service: s.Name.String(), ProviderDelay: catalog.Duration(delay)})
		}
		if hold := time.Duration(ev.drill.Shape.Hold); hold < delay {
			f.Code = shortHold
			f.Found = fmt.Sprintf("its provider needs %s to move the outside traffic, but the drill keeps the traffic away for only %s", delay, hold)
			f.Do = "choose a longer time, or correct outsideTraffic.providerDelay in the service's ResolutionPolicy"
			short = append(short, f)
		}
	}
	return moves, append(limitFindings(stays), limitFindings(short)...)
}
