package quorum

import (
	"slices"
	"strings"
	"testing"
)

func voter(cluster string) Replica   { return Replica{Cluster: cluster, Voter: true} }
func standby(cluster string) Replica { return Replica{Cluster: cluster} }

func TestCriticalNamesTheClustersThatTheQuorumDependsOn(t *testing.T) {
	for _, c := range []struct {
		name     string
		replicas []Replica
		want     []string
	}{
		{"no replicas", nil, nil},
		{"one cluster", []Replica{voter("a"), voter("a"), voter("a")}, nil},
		{"three clusters", []Replica{voter("a"), voter("b"), voter("c"), standby("a")}, nil},
		{"five voters in three clusters", []Replica{voter("a"), voter("a"), voter("b"), voter("b"), voter("c")}, nil},
		{"two clusters", []Replica{voter("b"), voter("a"), voter("b")}, []string{"cluster b holds 2 of the region's 3 voters"}},
		{"a voter and a standby", []Replica{voter("a"), standby("b")}, []string{"cluster a holds the region's only voter"}},
		{
			"half of the voters is no quorum", []Replica{voter("a"), voter("a"), voter("b"), voter("b")},
			[]string{"cluster a holds 2 of the region's 4 voters", "cluster b holds 2 of the region's 4 voters"},
		},
	} {
		var got []string
		for _, loss := range Critical(c.replicas) {
			got = append(got, loss.Cause())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: expected %q, found %q", c.name, c.want, got)
		}
	}
}

func TestWithoutLosesSeveralClustersTogether(t *testing.T) {
	replicas := []Replica{voter("c"), voter("b"), voter("a")}
	loss, lost := Without(replicas, func(i int) bool { return i < 2 })
	if want := "clusters b, c hold 2 of the region's 3 voters"; !lost || loss.Cause() != want {
		t.Errorf("expected %q, found %q", want, loss.Cause())
	}
	if _, lost := Without(replicas, func(int) bool { return true }); lost {
		t.Error("the loss of the whole region is reported as a loss of its quorum")
	}
}

func TestStopsNamesCertificatesOnlyIfNoVoterRemains(t *testing.T) {
	for lost, want := range map[int]bool{2: false, 3: true} {
		if text := (Loss{Lost: lost, Voters: 3}).Stops(); strings.Contains(text, "certificates") != want {
			t.Errorf("without %d of 3 voters: %s", lost, text)
		}
	}
}
