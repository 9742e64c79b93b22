package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/failover/rollout/rolloutrun"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/replica/operator"
)

// This file has the rollouts of a simFederation, and their invariants. No client reports requests, so every step holds until an
// operator promotes or aborts the rollout.

var apiService = catalog.ServiceName{Namespace: "shop", Name: "api"}

// rolloutEnd is the end of a rollout, as the replicas of one region have seen it.
type rolloutEnd struct {
	receipt
	*canary.View
}

// startRollout moves shop/api to the one of its two versions that is not active.
func (f *simFederation) startRollout(n *simNode) {
	to := "api-v2"
	if n.catalog.RolloutsOf(apiService).Active.Backend.Name == to {
		to = "api"
	}
	request := rolloutrun.Request{Namespace: "shop", Spec: canary.Spec{Strategy: canary.Strategy{Service: "api", To: to}}}
	_, _ = f.command(n, "rollout start --to "+to, func(ctx context.Context, _ *operator.Server) error {
		_, err := n.rollouts.Start(ctx, state.Meta{Actor: "tester"}, request)
		return err
	})
}

func openRollouts(n *simNode) []*canary.View {
	return slices.DeleteFunc(slices.Clone(n.catalog.RolloutsOf(apiService).Rollouts), func(v *canary.View) bool { return v.State.Ended() })
}

// commandRollouts gives a command to the rollouts that are open at a replica.
func (f *simFederation) commandRollouts(n *simNode, c rollout.Command) {
	without := c.Without
	for _, v := range openRollouts(n) {
		c.Without = slices.DeleteFunc(slices.Clone(without), func(region string) bool { return !slices.Contains(v.Members, region) })
		f.ledger.leftOut[v.ID] = append(f.ledger.leftOut[v.ID], c.Without...)
		_, _ = f.command(n, fmt.Sprint("rollout ", c.Verb, " ", v.ID, " --without ", c.Without), func(ctx context.Context, _ *operator.Server) error {
			_, err := n.rollouts.Do(ctx, state.Meta{Actor: "tester"}, v.ID, c)
			return err
		})
	}
}

// finishRollouts promotes the rollouts that are still open after all faults, without the regions that are gone. It aborts those that
// an evacuation has paused, or that wait for endpoints which have failed permanently.
func (f *simFederation) finishRollouts() {
	authority, err := f.authority()
	if err != nil {
		return
	}
	members := f.members(authority)
	promote := rollout.Command{Verb: rollout.Promote, Full: true}
	for _, region := range f.regions {
		if !slices.Contains(members, region) {
			promote.Without = append(promote.Without, region.name)
		}
	}
	isPaused := func(v *canary.View) bool { return v.State == canary.Paused }
	needsPromotion := func(v *canary.View) bool {
		return v.Promoted == 0 || slices.ContainsFunc(promote.Without, func(gone string) bool {
			return slices.Contains(v.Members, gone) && !slices.Contains(v.Without, gone)
		})
	}
	for _, region := range members {
		leader := region.leader()
		lacksEndpoints := func(v *canary.View) bool {
			return len(region.failed) > 0 && v.Ballot(region.name).Hold.Code == canary.HoldUnhealthy
		}
		switch {
		case leader == nil:
		case len(leader.catalog.ScopedEvacuations()) > 0 && slices.ContainsFunc(openRollouts(leader), isPaused),
			slices.ContainsFunc(openRollouts(leader), lacksEndpoints):
			f.commandRollouts(leader, rollout.Command{Verb: rollout.Abort})
		case slices.ContainsFunc(openRollouts(leader), needsPromotion):
			f.commandRollouts(leader, promote)
		}
	}
}

// requireOneOutcome fails the test if a rollout has finished at one replica and was aborted at another, at any time. An end may be
// overruled only if an operator has left out the region that aborted, or has discarded the data of all regions that knew of it.
func (f *simFederation) requireOneOutcome(n *simNode) {
	for _, v := range n.catalog.RolloutsOf(apiService).Rollouts {
		end := rolloutEnd{receipt{n.home, n.home.rewinds}, v}
		isKnown := func(e rolloutEnd) bool { return e.receipt == end.receipt && e.ID == v.ID && e.State == v.State }
		if !v.State.Ended() || slices.ContainsFunc(f.rolloutEnds, isKnown) {
			continue
		}
		f.rolloutEnds = append(f.rolloutEnds, end)
		if v.State == canary.Finished {
			f.reach(rolloutFinished)
		} else {
			f.reach(rolloutAborted)
		}
		for _, other := range f.rolloutEnds {
			finished, aborted := other.View, v
			if v.State == canary.Finished {
				finished, aborted = v, other.View
			}
			switch {
			case other.ID != v.ID || !other.stillBinding() || finished.State != canary.Finished || aborted.State == canary.Finished:
			case slices.Contains(f.ledger.leftOut[v.ID], aborted.Abort.Region):
				f.reach(abortOverruled)
			default:
				f.violation("the rollout %s is %s at %s, and was %s in %s", v.ID, v.State, n, other.State, other.region.name)
			}
		}
	}
}

// sameRollouts requires that all rollouts have ended at a replica, with the same active version as at the authority.
func sameRollouts(n, authority *simNode) error {
	if open := openRollouts(n); len(open) > 0 {
		return fmt.Errorf("the rollout %s is still %s", open[0].ID, open[0].State)
	}
	if got, want := n.catalog.RolloutsOf(apiService).Active, authority.catalog.RolloutsOf(apiService).Active; got.Compare(want) != 0 {
		return fmt.Errorf("the active version is %+v, and at the authority %+v", got, want)
	}
	return nil
}
