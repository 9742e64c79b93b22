package registry

import (
	"fmt"
	"slices"
	"strings"
)

// notAgreed is the reason of a removal that too few regions agree to.
const notAgreed = "NOT_AGREED"

// vote is one region's answer to the removal of another.
type vote uint8

const (
	unanswered vote = iota
	agrees
	declines
	silent // the authority region cannot reach the region, and does not ask it
)

// ballot counts the votes on removing the region target from the federation. A majority of the other regions must agree.
type ballot struct {
	target, authority string
	votes             map[string]vote
	// withoutSilent is true if an operator of the authority region passed --force, which excludes unreachable
	// regions from the vote. Otherwise no region could be removed once half of the regions are lost.
	withoutSilent bool
}

func (b ballot) with(votes ...vote) (regions []string) {
	for region, v := range b.votes {
		if slices.Contains(votes, v) {
			regions = append(regions, region)
		}
	}
	slices.Sort(regions)
	return regions
}

func (b ballot) voters() int {
	n := len(b.with(unanswered, agrees, declines))
	if !b.withoutSilent {
		n += len(b.with(silent))
	}
	return n
}

func (b ballot) hasMajority() bool { return 2*len(b.with(agrees)) > b.voters() }

// refusal explains which votes are missing, and what to do.
func (b ballot) refusal() string {
	message := fmt.Sprintf("expected %d of %d other regions to agree that %s is removed, found %d", b.voters()/2+1, b.voters(), b.target, len(b.with(agrees)))
	if declining := b.with(declines); len(declining) > 0 {
		message += fmt.Sprintf("; it is still reachable from %s: stop its replicas, or run this with --force there within an hour", strings.Join(declining, ", "))
	}
	if slow := b.with(unanswered); len(slow) > 0 {
		message += fmt.Sprintf("; no vote came from %s: try again, and see federator check", strings.Join(slow, ", "))
	}
	if lost := b.with(silent); len(lost) > 0 && !b.withoutSilent {
		message += fmt.Sprintf("; %s cannot be reached: fix that, or pass --force in the authority region %s to continue anyway", strings.Join(lost, ", "), b.authority)
	}
	return message
}
