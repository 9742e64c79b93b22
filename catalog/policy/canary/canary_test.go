package canary

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
)

var checkout = traffic.Name{Namespace: "shop", Name: "checkout"}

func rolloutOf(sequence uint64, region string) *Rollout {
	r := &Rollout{Service: checkout, From: checkout, Sequence: sequence, Members: []string{"a", "b"}, Region: region, Created: time.Unix(int64(region[0]), 0)}
	r.Spec = Spec{Strategy: Strategy{Service: "checkout", To: "v2", Regions: r.Members}}.WithDefaults()
	r.ID = r.DeriveID()
	return r
}

func TestValidate(t *testing.T) {
	for spec, want := range map[string]string{
		`"steps": [100], "analysis": {"maxErrorPercent": 0.25}`: "",
		`"to": "shop/v2"`:                      "to: expected the name of a service",
		`"steps": [5, 50]`:                     "end with 100",
		`"steps": [50, 50, 100]`:               "ascending",
		`"steps": [0, 100]`:                    "ascending",
		`"interval": "10ms"`:                   "interval: expected 1s",
		`"stepTimeout": "1m"`:                  "more than the interval",
		`"regions": ["a", "a"]`:                "listed twice",
		`"analysis": {"minRequests": -1}`:      "analysis.minRequests",
		`"analysis": {"maxErrorPercent": 0}`:   "from 0.01 to 100",
		`"analysis": {"maxErrorPercent": 101}`: "from 0.01 to 100",
		`"latency": {"query": "up"}`:           "$version",
	} {
		var s Spec
		err := json.Unmarshal([]byte(`{"service": "checkout", "to": "v2", `+spec+`}`), &s)
		if err = errors.Join(append(s.Validate(), err)...); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: expected %q, found %v", spec, want, err)
		}
	}
}

func TestRegionsThatStartTheSameRolloutStartOne(t *testing.T) {
	h := Merge("a", Active{}, []*Rollout{rolloutOf(1, "b"), rolloutOf(1, "a")}, nil)
	if len(h.Rollouts) != 1 || h.Rollouts[0].Region != "a" {
		t.Errorf("expected the earlier of two copies, found %+v", h.Summaries())
	}
}

func TestARolloutWhoseBallotsAreDeletedDoesNotResume(t *testing.T) {
	latest := rolloutOf(1+Retained, "a")
	aborted := &Ballot{Rollout: latest.ID, Region: "a", Abort: &Abort{State: Aborted}}
	if h := Merge("a", Active{}, []*Rollout{rolloutOf(1, "b"), latest}, []*Ballot{aborted}); h.Open("a") != nil || len(h.Rollouts) != 1 {
		t.Errorf("found %+v", h.Summaries())
	}
}

func TestTheCostLeavesOutTheUsualErrors(t *testing.T) {
	r := rolloutOf(1, "a")
	steps := []Step{{Evidence: Evidence{Canary: Measurement{Requests: 100, Errors: 30}, Stable: Measurement{Requests: 1000, Errors: 200}}}}
	h := Merge("a", Active{}, []*Rollout{r}, []*Ballot{{Rollout: r.ID, Region: "a", Steps: steps}, {Rollout: r.ID, Region: "b", Steps: steps}})
	if got, want := h.Rollouts[0].Status().Cost, (Cost{Requests: 200, Errors: 60, ExtraErrors: 20}); got != want {
		t.Errorf("expected %+v, found %+v", want, got)
	}
}
