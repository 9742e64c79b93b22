package rollout

import (
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
)

func TestARolloutPausesWhileTheNewVersionHasNoPath(t *testing.T) {
	for name, tt := range map[string]struct {
		regions, without []string
		path             catalog.PathState
		pauses           bool
	}{
		"the path is up":               {[]string{"eu"}, nil, catalog.PathUp, false},
		"the path is down":             {[]string{"eu"}, nil, catalog.PathDown, true},
		"the version also runs nearby": {[]string{"eu", "us"}, nil, catalog.PathDown, false},
		"the region was left out":      {[]string{"eu"}, []string{"eu"}, catalog.PathDown, false},
	} {
		topology := &catalog.Topology{Region: "us", Paths: map[string]catalog.Path{"eu": {State: tt.path}}}
		w := World{Conditions: &catalog.Conditions{Region: "us", Topology: topology}, Next: &catalog.Service{}}
		for _, region := range tt.regions {
			w.Next.Backends = append(w.Next.Backends, catalog.Backend{Region: region, Health: []catalog.Health{catalog.Healthy}})
		}
		if got := w.Disruption(&canary.Rollout{}, tt.without); strings.Contains(got, "no path") != tt.pauses {
			t.Errorf("%s: got %q, want a pause: %v", name, got, tt.pauses)
		}
	}
}
