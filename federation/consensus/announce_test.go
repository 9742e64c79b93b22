package consensus

import (
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
)

func TestAReplicaSeesThatItsRegionGoesOnWithoutIt(t *testing.T) {
	type step struct {
		second             int
		applied, committed uint64
		lost               bool
	}
	for name, steps := range map[string][]step{
		"in step":                  {{0, 7, 7, false}, {9, 7, 7, false}},
		"catching up":              {{0, 7, 90, false}, {4, 30, 90, false}, {8, 60, 90, false}, {12, 90, 90, false}},
		"nothing arrives":          {{0, 7, 8, false}, {3, 7, 8, false}, {9, 7, 9, true}, {10, 9, 9, false}},
		"then nobody answers":      {{0, 7, 8, false}, {3, 7, 8, false}, {9, 7, 8, true}, {20, 7, 0, true}},
		"said once, then nothing":  {{0, 7, 8, false}, {1, 7, 8, false}, {9, 7, 0, false}},
		"elected meanwhile":        {{0, 7, 8, false}, {1, 7, 8, false}, {2, 9, 0, false}, {9, 9, 0, false}},
		"elected when it was lost": {{0, 7, 8, false}, {1, 7, 8, false}, {9, 7, 8, true}, {10, 9, 0, false}},
		"nobody ever answered":     {{0, 7, 0, false}, {99, 7, 0, false}},
		"an old sibling is behind": {{0, 7, 3, false}, {9, 7, 3, false}},
	} {
		l := lag{}
		for _, s := range steps {
			if got := l.lost(s.applied, s.committed, time.Unix(int64(s.second), 0)); got != s.lost {
				t.Errorf("%s: after %d s expected %v, found %v", name, s.second, s.lost, got)
			}
		}
	}
}

func TestOnlyTheLeaderOverrulesAFollowerThatDoesNotKnowAReplica(t *testing.T) {
	says := func(unknown bool) *pb.AnnounceResponse { return &pb.AnnounceResponse{Leader: "a", Unknown: unknown} }
	for _, c := range []struct {
		name    string
		answers map[string]*pb.AnnounceResponse
		want    bool
	}{
		{"a follower lacks the entry that admitted it", map[string]*pb.AnnounceResponse{"a": says(false), "b": says(true)}, false},
		{"a follower lacks the entry that removed it", map[string]*pb.AnnounceResponse{"a": says(true), "b": says(false)}, true},
		{"the leader does not answer", map[string]*pb.AnnounceResponse{"b": says(true), "c": says(false)}, true},
		{"all know it", map[string]*pb.AnnounceResponse{"a": says(false), "b": says(false)}, false},
	} {
		if got := isUnknown(c.answers); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
