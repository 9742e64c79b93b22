package inject

import (
	"strings"
	"testing"

	"github.com/federator/federator/dataplane/sidecar"
)

func TestSidecarUserIsTheLastOfOpenShiftsRange(t *testing.T) {
	for _, c := range []struct {
		capture, users string
		want           int64
	}{
		{CaptureCNI, "", sidecar.User},
		{CaptureCNI, "1000650000/10000", 1000659999},
		{CaptureCNI, "5000-5999", 5999},
		{CaptureCNI, "5000/0", sidecar.User},
		{CaptureCNI, "2147483647/2", sidecar.User},
		{CaptureCNI, "many", sidecar.User},
		{CaptureInit, "1000650000/10000", sidecar.User},
	} {
		pod := parsePod(t, "{metadata: {name: web}, spec: {containers: [{name: app}]}}")
		response := answer(t, reviewerOnOpenShift(c.capture, c.users), InjectPath, reviewOf(t, "shop", pod, nil))
		pod = patched(t, pod, response.Patch)
		if got := UserOf(pod); got != c.want {
			t.Errorf("%+v: Envoy runs as %d", c, got)
		}
		if got := *initContainer(pod, AgentContainer).SecurityContext.RunAsUser; c.capture == CaptureCNI && got != c.want {
			t.Errorf("%+v: the agent runs as %d", c, got)
		}
	}
}

func TestSidecarUserOfOpenShiftIsRefusedForTheProgram(t *testing.T) {
	pod := parsePod(t, "{metadata: {name: web}, spec: {containers: [{name: app, securityContext: {runAsUser: 5999}}]}}")
	response := answer(t, reviewerOnOpenShift(CaptureCNI, "5000/1000"), InjectPath, reviewOf(t, "shop", pod, nil))
	if response.Allowed || !strings.Contains(response.Result.Message, "runs as user 5999") {
		t.Errorf("got %+v", response)
	}
}

func reviewerOnOpenShift(capture, users string) Reviewer {
	settings := testSettings()
	settings.Capture = capture
	return Reviewer{
		Settings: func() (Settings, error) { return settings, nil },
		Sizing:   func(string) Sizing { return Sizing{Namespace: map[string]string{UserRangeAnnotation: users}} },
	}
}
