package outside

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
)

// pollWindow is how recent a poll must be to show that a provider is watching.
const pollWindow = 5 * time.Minute

// Move is a service whose provider would be told to leave the region of a drill or an evacuation.
type Move struct {
	Service       string           `json:"service"`
	ProviderDelay catalog.Duration `json:"providerDelay"`
}

// Obstacle says why the outside traffic of a service would stay in a scope, and what to do.
type Obstacle struct{ Why, Do string }

// Concerns reports whether a service has opted in, and its provider can send users to the scope's region.
func Concerns(c *catalog.Conditions, name catalog.ServiceName, scope catalog.Scope) bool {
	settings := SettingsOf(c, name)
	return settings != nil && scope.Concerns(name) && slices.Contains(Regions(c, settings), scope.Region)
}

// Forecast returns nil if a service's provider would be told to leave the scope's region. during are the conditions in which
// the scope gets no traffic, and polls are those of its region.
func Forecast(s *catalog.Service, during *catalog.Conditions, scope catalog.Scope, polls Polls, now time.Time) *Obstacle {
	switch decision := Decide(s, during, scope.Region); {
	case decision.Leave:
	case decision.Why != "":
		return &Obstacle{fmt.Sprintf("%s would not be told to leave, because %s", scope.Region, decision.Why),
			"check outsideTraffic.regions, and the other regions: federator resolve " + s.Name.String()}
	case scope.Zone != "" || scope.Cluster != "":
		return &Obstacle{fmt.Sprintf("the provider is told to leave only whole regions, and the rest of %s would serve", scope.Region),
			"if the scope has an ingress of its own, take that out at your provider or load balancer"}
	default:
		return &Obstacle{scope.Region + " would keep its traffic, and so would not be told to leave", "see the other findings"}
	}
	route := fmt.Sprintf("let the provider poll /federator/serve/%s in %s, as in docs/failover/outside-traffic.md", s.Name, scope.Region)
	switch last := polls.Last[s.Name]; {
	case !last.IsZero() && now.Sub(last) <= pollWindow:
		return nil
	case !polls.Complete:
		return &Obstacle{fmt.Sprintf("it is unknown whether a provider polls %s, because not all of its replicas answered", scope.Region),
			"see federator check"}
	}
	return &Obstacle{fmt.Sprintf("no provider has polled %s in the last %s", scope.Region, brief.Span(pollWindow)), route}
}

// Stranded returns an obstacle if a service's provider would be told to leave the scope's region, and has not been seen to poll a
// region that takes over. A poll passes the load balancer and the ingress, as the users do. polls has those of each of [Regions].
func Stranded(s *catalog.Service, during *catalog.Conditions, scope catalog.Scope, polls map[string]Polls, now time.Time) *Obstacle {
	own := polls[scope.Region]
	if isUnwatched := own.Complete && now.Sub(own.Last[s.Name]) > pollWindow; isUnwatched || !Decide(s, during, scope.Region).Leave {
		return nil
	}
	settings := SettingsOf(during, s.Name)
	var others []string
	for _, region := range Regions(during, settings) {
		if !standingOf(s, during, region).keepsTraffic {
			continue
		}
		if now.Sub(polls[region].Last[s.Name]) <= ProviderDelay(settings) {
			return nil
		}
		others = append(others, region)
	}
	return &Obstacle{
		Why: fmt.Sprintf("its provider would leave %s, but has not been seen to poll %s in the last %s, so the ingress there may be down",
			scope.Region, cmp.Or(brief.List(others, 5), "a region that can serve"), brief.Span(ProviderDelay(settings))),
		Do: "repair that ingress or the provider's check, as in docs/failover/outside-traffic.md, or correct outsideTraffic.providerDelay",
	}
}
