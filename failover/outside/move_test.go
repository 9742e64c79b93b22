package outside

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

func TestStrandedUnlessTheProviderPollsARegionThatTakesOver(t *testing.T) {
	type ages = map[string]time.Duration
	for name, c := range map[string]struct {
		polled     ages
		failed     string
		incomplete bool
		want       bool
	}{
		"one other region is polled":             {polled: ages{"us": 0, "eu": time.Minute}},
		"no other region is polled":              {polled: ages{"us": 0}, want: true},
		"its polls have stopped":                 {polled: ages{"us": 0, "eu": defaultProviderDelay + time.Second}, want: true},
		"the polled region cannot serve":         {polled: ages{"us": 0, "eu": 0}, failed: "eu", want: true},
		"no provider would move the users":       {polled: ages{}},
		"it is unknown whether a provider polls": {polled: ages{}, incomplete: true, want: true},
	} {
		f, now := newFixture(), time.Now()
		f.evacuate("us")
		f.fail(10, c.failed)
		polls := map[string]Polls{"us": {Complete: !c.incomplete}}
		for region, age := range c.polled {
			polls[region] = Polls{Complete: true, Last: map[catalog.ServiceName]time.Time{web: now.Add(-age)}}
		}
		if got := Stranded(f.service, f.conditions, catalog.Scope{Region: "us"}, polls, now); (got != nil) != c.want {
			t.Errorf("%s: found the obstacle %v", name, got)
		}
	}
}
