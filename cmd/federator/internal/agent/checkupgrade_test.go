package agent

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
)

func TestUpgradeStepsNameWhatMustChange(t *testing.T) {
	at := func(protocol uint32) []*pb.Member {
		return []*pb.Member{{Replica: &pb.Replica{Region: "west", Name: "a", MaxProtocol: protocol}}}
	}
	for name, c := range map[string]struct {
		members []*pb.Member
		want    []string
	}{
		"the last release":                  {members: at(raftprotocol.OldestPeer)},
		"a replica before the last release": {members: at(raftprotocol.OldestPeer - 1), want: []string{"error: replica west/a"}},
	} {
		got := lists.Map(findUpgradeSteps(c.members), func(p *pb.Problem) string { return p.GetSeverity() + ": " + p.GetSubject() })
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
