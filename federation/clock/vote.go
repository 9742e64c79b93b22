package clock

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/internal/brief"
)

var (
	errUnconfirmed = errors.New("no other replica has confirmed the clock yet")
	errNoMajority  = errors.New("the clocks of the replicas disagree, and there is no majority for one time")
)

// offsetsByRegion returns how far the clocks of the replicas that answer are ahead of wall.
func offsetsByRegion(peers []Peer, wall time.Time) map[string][]time.Duration {
	offsets := map[string][]time.Duration{}
	for _, p := range peers {
		if !p.Time.IsZero() {
			// The bound keeps the differences between offsets from overflowing.
			const century = 100 * 365 * brief.Day
			offsets[p.Region] = append(offsets[p.Region], max(-century, min(p.Time.Sub(wall), century)))
		}
	}
	return offsets
}

// vote compares the local clock with the others. It returns the offset of the majority if that contradicts the local clock, and an
// error unless the majority confirms it.
//
// Each region has one vote, which is that of most of its replicas. So a single region cannot move the time of another one, however
// many replicas it has.
func vote(ownRegion string, offsets map[string][]time.Duration) (time.Duration, error) {
	ownRegionOffset, ownRegionAgrees := majority(append(offsets[ownRegion], 0)) // 0 is this replica's own offset
	votes := []time.Duration{ownRegionOffset}
	for region, replicas := range offsets {
		if offset, ok := majority(replicas); ok && region != ownRegion {
			votes = append(votes, offset)
		}
	}
	agreed, regionsAgree := majority(votes)
	if !regionsAgree {
		agreed = ownRegionOffset
	}
	switch {
	case agreed > tolerance:
		return agreed, fmt.Errorf("the clock is %s behind those of the other replicas", brief.About(agreed))
	case agreed < -tolerance:
		return agreed, fmt.Errorf("the clock is %s ahead of those of the other replicas", brief.About(-agreed))
	// The regions have no majority, or the local region is the only voter and its replicas have none.
	case !regionsAgree, !ownRegionAgrees && len(votes) == 1:
		return 0, errNoMajority
	}
	return 0, nil
}

// majority returns an offset with which more than half of all agree. Without one it returns 0 and false.
func majority(offsets []time.Duration) (time.Duration, bool) {
	sorted := slices.Sorted(slices.Values(offsets))
	median, agreeing := sorted[len(sorted)/2], 0
	for _, offset := range sorted {
		if (offset - median).Abs() <= tolerance {
			agreeing++
		}
	}
	if 2*agreeing <= len(sorted) {
		return 0, false
	}
	return median, true
}
