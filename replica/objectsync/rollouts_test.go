package objectsync

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/replica/v1alpha1"
)

func (h *harness) rolloutStatus() v1alpha1.RolloutStatus {
	return readStatus[v1alpha1.RolloutStatus](h.get("Rollout", "shop/r"))
}

func TestEachGenerationOfARolloutStartsOnce(t *testing.T) {
	scenario(t, conditions{raftDown: errors.New("no leader")}, func(h *harness) {
		h.apply("Rollout", "shop/r", `{service: checkout, to: v2, steps: [10, 100]}`)
		h.settle()
		h.expectStatus("Rollout", "shop/r", "1 Ready=False Waiting: no leader", "Stalled=False")
		h.inject(conditions{})
		h.settle()
		h.expectEvents("start v2")
		steps := []canary.Step{{Number: 1, Percent: 10}}
		h.vote("", h.rolloutStatus().ID, canary.Ballot{Steps: steps, Hold: canary.Hold{Code: canary.HoldFewRequests, Message: "too few requests"}})
		h.settle()
		if s := h.rolloutStatus(); s.Phase != "Running" || s.Step != 1 || s.Percent != 10 || s.Message != "west: too few requests" {
			h.Fatalf("got %+v", s)
		}

		h.apply("Rollout", "shop/r", `{service: checkout, to: v1, steps: [50]}`)
		h.settle()
		h.expectStatus("Rollout", "shop/r", "2 Ready=False Invalid: steps:", "Stalled=True")
		h.expectEvents()
		h.apply("Rollout", "shop/r", `{service: checkout, to: v1}`)
		h.settle()
		h.expectEvents("abort", "start v1")

		h.vote("", h.rolloutStatus().ID, canary.Ballot{Steps: steps, Final: &canary.Final{At: time.Now()}})
		h.settle()
		h.expectStatus("Rollout", "shop/r", "3 Ready=True Finished: shop/v1 answers for shop/checkout")
		writes := h.statusWrites
		h.pass(time.Minute)
		h.remove("Rollout", "shop/r")
		h.settle()
		h.expectEvents()
		if h.statusWrites != writes {
			h.Error("the final status was written again")
		}
		events := strings.Join(h.takeKubernetesEvents("Rollout", "shop/r"), "\n") + "\n"
		for _, want := range []string{"Warning Waiting: no leader", "is at step 1 (10 %)", "Warning Invalid: steps:", "Normal Finished: shop/v1 answers"} {
			if n := strings.Count(events, want); n != 1 {
				h.Errorf("expected one Event with %q, found\n%s", want, events)
			}
		}
	})
}

func TestAClusterRollsOutOnlyWhatItExports(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.apply("Rollout", "shop/r", `{service: payments, to: payments-v2}`)
		h.settle()
		h.expectEvents()
		h.expectStatus("Rollout", "shop/r", "Waiting: cluster west-1 exports neither payments nor payments-v2")
	})
}
