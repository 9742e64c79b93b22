package state

import (
	"fmt"
	"maps"
	"testing"

	"pgregory.net/rapid"
)

// placed returns live replicas. Each place is a cluster and a zone, such as "1a". The first replicas vote, and the very first leads.
func placed(voters int, places ...string) (out []Candidate) {
	for i, place := range places {
		c := readyStandby // a voter has caught up too, so it can be promoted again after a demotion
		c.Voter = i < voters
		c.Leader = i == 0
		c.ID = fmt.Sprintf("r%02d", i)
		c.Name = c.ID
		c.Cluster = place[:1]
		c.Zone = place[1:]
		out = append(out, c)
	}
	return out
}

func TestVotersSpreadOverClustersAndThenZones(t *testing.T) {
	for name, tc := range map[string]struct {
		replicas []Candidate
		want     map[string]int // the voters in each place
	}{
		"a second cluster gets two of five":  {placed(5, "1a", "1a", "1a", "1a", "1a", "2a", "2a", "2a"), map[string]int{"1a": 3, "2a": 2}},
		"a single replica gets one of three": {placed(3, "1a", "1a", "1a", "2a"), map[string]int{"1a": 2, "2a": 1}},
		"five voters stay five":              {placed(5, "1a", "1a", "1a", "1a", "1a", "2a"), map[string]int{"1a": 4, "2a": 1}},
		"three clusters":                     {placed(5, "1a", "1a", "1a", "2a", "2a", "2a", "3a"), map[string]int{"1a": 2, "2a": 2, "3a": 1}},
		"zones within one cluster":           {placed(3, "1a", "1a", "1b", "1c"), map[string]int{"1a": 1, "1b": 1, "1c": 1}},
		"clusters come before zones":         {placed(3, "1a", "1b", "1c", "2a"), map[string]int{"1a": 1, "1b": 1, "2a": 1}},
		"a demoted voter returns":            {placed(4, "1a", "3a", "3b", "3a", "2a"), map[string]int{"1a": 1, "2a": 1, "3b": 1}},
		"zones across clusters":              {placed(3, "1a", "2a", "3c", "2b"), map[string]int{"1a": 1, "2b": 1, "3c": 1}},
	} {
		got := map[string]int{}
		for _, c := range settle(t, tc.replicas) {
			if c.Voter {
				got[c.Cluster+c.Zone]++
			}
		}
		if !maps.Equal(got, tc.want) {
			t.Errorf("%s: got the voters %v, want %v", name, got, tc.want)
		}
	}
}

// The exchanges end without a loss of the quorum or of the leader, and then no standby would do better than a follower.
func TestVotersSettleWhereNoExchangeSpreadsThemBetter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		places := rapid.SliceOfN(rapid.StringMatching(`[1-4][a-c]`), 1, 12).Draw(t, "places")
		settled := settle(t, placed(rapid.IntRange(1, min(len(places), maxVoters)).Draw(t, "voters"), places...))
		checkSettled(t, settled)
		if !settled[0].Leader {
			t.Fatalf("the leadership has moved: %+v", settled)
		}
		shared := func(without, with string) (clusters, zones int) { // sums of squares, which grow with the concentration
			inCluster, inZone := map[string]int{}, map[string]int{}
			for _, c := range settled {
				if (c.Voter && c.ID != without) || c.ID == with {
					clusters += 2*inCluster[c.Cluster] + 1
					zones += 2*inZone[c.Zone] + 1
					inCluster[c.Cluster]++
					inZone[c.Zone]++
				}
			}
			return clusters, zones
		}
		clusters, zones := shared("", "")
		for _, voter := range settled[1:] {
			for _, other := range settled {
				if c, z := shared(voter.ID, other.ID); voter.Voter && !other.Voter && (c < clusters || c == clusters && z < zones) {
					t.Fatalf("%s should replace %s: %+v", other.ID, voter.ID, settled)
				}
			}
		}
	})
}
