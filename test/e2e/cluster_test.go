//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/fleet"
)

// The region west has the clusters west-1 with one replica, and west-2 with two. Losing west-2 therefore loses the quorum too.
func TestARegionOutlivesACluster(t *testing.T) {
	f := newFleet(t)
	kept, lost := f.Endpoints(1), f.Endpoints(2)
	first := f.Place("west", "west-a")
	f.Serve("west", fleet.ServicesFile(checkout, kept...))
	first.Init()
	east := f.Join(first, "east", "east-0")
	file := f.Write("west-2.yaml", fleet.ServicesFile(checkout, lost...))
	var second []*fleet.Replica
	for _, name := range []string{"west-b", "west-c"} {
		r := f.Place("west", name)
		r.Cluster = "west-2"
		if err := r.JoinBy(first.Token()); err != nil {
			t.Fatal(err)
		}
		r.Start("--services", file)
		r.Ready()
		second = append(second, r)
	}
	f.Voters("west")
	survivors := []*fleet.Replica{first, east}
	f.AnswersAll(20*time.Second, survivors, checkout, "west", slices.Concat(kept, lost)...)

	t.Log("what-if names the cluster that holds the quorum, also in another region")
	for _, r := range survivors {
		f.Until(20*time.Second, "what-if to name west-2", func() error {
			out := r.CLI("what-if").Out
			if !strings.Contains(out, "west loses its quorum: cluster west-2 holds 2 of the region's 3 voters") {
				return fmt.Errorf("found %s", out)
			}
			return nil
		})
	}
	if out := east.CLI("what-if", "--cluster", "west-1").Done(f).Out; strings.Contains(out, "quorum") || strings.Contains(out, "failed") {
		t.Errorf("west-1 holds no quorum:\n%s", out)
	}
	if both := east.CLI("what-if", "east", "west"); both.Code != 3 || !strings.Contains(both.Out, "it runs only in east and west") {
		t.Errorf("the loss of both regions exits with %d:\n%s%s", both.Code, both.Out, both.Err)
	}

	t.Log("west-2 loses its replicas and one machine; the other machine keeps its traffic")
	for _, r := range second {
		r.Kill()
	}
	lost[0].Kill()
	f.AnswersAll(15*time.Second, survivors, checkout, "west", kept[0], lost[1])
	f.Until(15*time.Second, "check names the cluster", func() error {
		problems, err := east.Problems()
		if p := problems["cluster-unreachable"]; err == nil && !strings.Contains(p.GetFound(), "1 of its 2 endpoints answer") {
			err = fmt.Errorf("found %v", problems)
		}
		return err
	})

	t.Log("west-2 comes back")
	if err := lost[0].Revive(); err != nil {
		t.Fatal(err)
	}
	for _, r := range second {
		r.Start("--services", file)
	}
	f.AnswersAll(30*time.Second, survivors, checkout, "west", slices.Concat(kept, lost)...)
	f.Voters("west")

	t.Log("west-2 is closed")
	first.CLI("cluster", "delete", "--yes", "west-2").Fails(t, 1, "still has replicas (west-b, west-c)")
	first.CLI("cluster", "delete", "--yes", "west-3").Fails(t, 1, "west-3")
	east.CLI("cluster", "delete", "--yes", "west-2").Fails(t, 1, "belongs to region west")
	second[0].CLI("leave", "--yes").OK(f)
	if left := second[1].CLI("leave", "--yes").OK(f); !strings.Contains(left.Out+left.Err, "federator cluster delete west-2") {
		t.Errorf("the last replica of a cluster left without a warning: %s%s", left.Out, left.Err)
	}
	lost[0].Kill()
	f.AnswersAll(15*time.Second, survivors, checkout, "west", kept[0], lost[1])
	first.CLI("cluster", "delete", "west-2", "--dry-run").OK(f)
	f.AnswersAll(5*time.Second, survivors, checkout, "west", kept[0], lost[1])
	first.CLI("cluster", "delete", "--yes", "west-2").OK(f)
	f.AnswersAll(15*time.Second, survivors, checkout, "west", kept...)
}
