package inject

import "testing"

func TestASavedPodGetsTheSidecarOfTheClusterThatCreatesIt(t *testing.T) {
	plain := parsePod(t, probedPod)
	for name, test := range map[string]struct {
		change   func(*Settings)
		replaced bool
	}{
		"another cluster":         {func(s *Settings) { s.Cluster = "elsewhere" }, true},
		"an earlier installation": {func(s *Settings) { s.XDS = "10.96.77.7:7444" }, true},
		"only another image":      {func(s *Settings) { s.Image = "mirror.example/other:1" }, false},
	} {
		t.Run(name, func(t *testing.T) {
			earlier := testSettings()
			test.change(&earlier)
			saved := injected(t, plain, earlier)
			response := answer(t, testReviewer(), GuardPath, reviewOf(t, "shop", saved, nil))
			if !response.Allowed || (response.Patch != nil) != test.replaced {
				t.Fatalf("got %s, %v", response.Patch, response.Result)
			}
			if test.replaced {
				expectSame(t, injected(t, plain, testSettings()), patched(t, saved, response.Patch))
			}
		})
	}
}
