package drill

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/outside"
)

func TestPlanWarnsOfAKeptNameThatItCannotMove(t *testing.T) {
	for form, want := range map[catalog.KeptName]bool{"": false, catalog.KeptOverflow: true, catalog.KeptFull: false} {
		s := serviceIn("web", "eu-central/a", "us-west/a")
		s.Backends[1].Set.Properties = &catalog.Properties{KeptName: form}
		if p := MakePlan(newWorld(s), evacuation("us-west")); hasFinding(p, keptName) != want || len(p.Unsafe()) > 0 {
			t.Errorf("the form %q: found %v", form, p.Findings)
		}
		if p := MakePlan(newWorld(s), evacuation("eu-central")); hasFinding(p, keptName) {
			t.Errorf("the form %q in another region: found %v", form, p.Findings)
		}
	}
}

func TestPlanSaysWhetherOutsideTrafficMoves(t *testing.T) {
	for _, c := range []struct {
		name, scope string
		settings    *catalog.OutsideTraffic
		polled      bool
		moves       bool
		finding     string
	}{
		{name: "no opt-in", scope: "us-west", polled: true},
		{name: "a fast provider", scope: "us-west", settings: &catalog.OutsideTraffic{ProviderDelay: new(seconds(60))}, polled: true, moves: true},
		{name: "a slow provider", scope: "us-west", settings: &catalog.OutsideTraffic{}, polled: true, moves: true, finding: shortHold},
		{name: "no polls", scope: "us-west", settings: &catalog.OutsideTraffic{}, finding: outsideStays},
		{name: "a zone", scope: "us-west/a", settings: &catalog.OutsideTraffic{}, polled: true, finding: outsideStays},
		{
			name: "the provider's last region", scope: "us-west", polled: true, finding: outsideStays,
			settings: &catalog.OutsideTraffic{Regions: []string{"asia-east", "us-west"}},
		},
		{name: "a region without users", scope: "us-west", settings: &catalog.OutsideTraffic{Regions: []string{"asia-east", "eu-central"}}},
	} {
		s := serviceIn("web", "eu-central/a", "us-west/a", "us-west/b")
		w := newWorld(s).policy("shop/web", catalog.Policy{OutsideTraffic: c.settings})
		w.Polls = outside.Polls{Complete: true}
		if c.polled {
			w.Polls.Last = map[catalog.ServiceName]time.Time{s.Name: noon}
		}
		p := MakePlan(w, evacuation(c.scope))
		codes := slices.DeleteFunc([]string{outsideStays, shortHold}, func(code string) bool { return !hasFinding(p, code) })
		if (len(p.OutsideMoves) > 0) != c.moves || strings.Join(codes, " ") != c.finding {
			t.Errorf("%s: found the moves %v, and %v", c.name, p.OutsideMoves, p.Findings)
		}
	}
}
