package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// The states that a replica has in these tests.
var (
	liveLeader     = Candidate{Member: true, Voter: true, Leader: true, Alive: true}
	liveVoter      = Candidate{Member: true, Voter: true, Alive: true}
	deadVoter      = Candidate{Member: true, Voter: true}
	readyStandby   = Candidate{Member: true, Alive: true, Ready: true}
	laggingStandby = Candidate{Member: true, Alive: true}
	deadStandby    = Candidate{Member: true}
	newReplica     = Candidate{Alive: true, Ready: true}
	leavingVoter   = Candidate{Member: true, Voter: true, Alive: true, Gone: true}
	leavingLeader  = Candidate{Member: true, Voter: true, Leader: true, Alive: true, Gone: true}
	removedVoter   = Candidate{Member: true, Voter: true, Gone: true}
	removedStandby = Candidate{Member: true, Gone: true}
	expiredStandby = Candidate{Member: true, Expired: true}
	expiredVoter   = Candidate{Member: true, Voter: true, Expired: true}
)

// roster lists the replicas of a region.
type roster []rosterEntry

type rosterEntry struct {
	id      string
	cluster int
	state   Candidate
}

func (r roster) candidates() (out []Candidate) {
	for _, entry := range r {
		c := entry.state
		c.ID = entry.id
		c.Name = catalog.ReplicaName(entry.id)
		c.Cluster = fmt.Sprint(entry.cluster)
		out = append(out, c)
	}
	return out
}

// Each replica is {ID, cluster, state}, and a standby is a non-voter. The plan has the desired voters, and the one next step
// towards them. An ID such as c.old is replica c with the disk "old".
// The number of voters is the largest odd number up to five, so two replicas have one voter. With three or more live clusters, no
// cluster may hold a quorum. "3+1+1" counts the replicas in each cluster.
func TestVoters(t *testing.T) {
	for name, tc := range map[string]struct {
		replicas roster
		want     Plan
	}{
		"no replicas": {
			replicas: roster{},
			want:     Plan{Action: ActNone},
		},
		"one replica votes alone": {
			replicas: roster{{"a", 1, liveLeader}},
			want:     Plan{Target: []string{"a"}, Action: ActNone},
		},
		"two are a voter and a standby": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, readyStandby}},
			want:     Plan{Target: []string{"a"}, Action: ActNone},
		},
		"a registered replica is added first": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, newReplica}},
			want:     Plan{Target: []string{"a"}, Action: ActAdd, ID: "b"},
		},
		"three vote": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, readyStandby}, {"c", 3, readyStandby}},
			want:     Plan{Target: []string{"a", "b", "c"}, Action: ActPromote, ID: "b"},
		},
		"the third is not ready": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, readyStandby}, {"c", 3, laggingStandby}},
			want:     Plan{Target: []string{"a"}, Action: ActNone},
		},
		"four are three and a standby": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, liveVoter}, {"c", 3, liveVoter}, {"d", 1, readyStandby}},
			want:     Plan{Target: []string{"a", "b", "c"}, Action: ActNone},
		},
		"no more than five vote": {
			replicas: roster{
				{"a", 1, liveLeader}, {"b", 2, liveVoter}, {"c", 3, liveVoter},
				{"d", 1, liveVoter}, {"e", 2, liveVoter}, {"f", 3, readyStandby}, {"g", 1, readyStandby},
			},
			want: Plan{Target: []string{"a", "b", "c", "d", "e"}, Action: ActNone},
		},
		"a dead voter gives way to a standby": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, liveVoter}, {"c", 3, deadVoter}, {"d", 3, readyStandby}},
			want:     Plan{Target: []string{"a", "b", "d"}, Action: ActPromote, ID: "d"},
		},
		"a dead voter is demoted once the standby votes": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, liveVoter}, {"c", 3, deadVoter}, {"d", 3, liveVoter}},
			want:     Plan{Target: []string{"a", "b", "d"}, Action: ActDemote, ID: "c"},
		},
		"a dead voter without a standby stays": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, liveVoter}, {"c", 3, deadVoter}},
			want:     Plan{Target: []string{"a", "b", "c"}, Action: ActNone},
		},
		"a healthy voter stays when an older returns": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, liveVoter}, {"d", 3, liveVoter}, {"c", 3, readyStandby}},
			want:     Plan{Target: []string{"a", "b", "d"}, Action: ActNone},
		},
		"a third cluster gets a voter if one cluster has a quorum": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 1, liveVoter}, {"c", 2, liveVoter}, {"d", 3, readyStandby}},
			want:     Plan{Target: []string{"a", "c", "d"}, Action: ActPromote, ID: "d"},
		},
		"a cluster's surplus voter is demoted": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 1, liveVoter}, {"c", 2, liveVoter}, {"d", 3, liveVoter}},
			want:     Plan{Target: []string{"a", "c", "d"}, Action: ActDemote, ID: "b"},
		},
		"with two clusters one holds the quorum": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 1, liveVoter}, {"c", 2, liveVoter}},
			want:     Plan{Target: []string{"a", "b", "c"}, Action: ActNone},
		},
		"five in 3+1+1 are only three voters": {
			replicas: roster{
				{"a", 1, liveLeader}, {"b", 1, readyStandby}, {"c", 1, readyStandby},
				{"d", 2, liveVoter}, {"e", 3, liveVoter},
			},
			want: Plan{Target: []string{"a", "d", "e"}, Action: ActNone},
		},
		"five in 2+2+1 all vote": {
			replicas: roster{
				{"a", 1, liveLeader}, {"b", 1, readyStandby}, {"c", 2, liveVoter},
				{"d", 2, readyStandby}, {"e", 3, liveVoter},
			},
			want: Plan{Target: []string{"a", "b", "c", "d", "e"}, Action: ActPromote, ID: "b"},
		},
		"six in 2+2+2 are five": {
			replicas: roster{
				{"a", 1, liveLeader}, {"b", 1, liveVoter}, {"c", 2, liveVoter},
				{"d", 2, liveVoter}, {"e", 3, liveVoter}, {"f", 3, readyStandby},
			},
			want: Plan{Target: []string{"a", "b", "c", "d", "e"}, Action: ActNone},
		},
		"a removed voter is removed": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, liveVoter}, {"c", 3, leavingVoter}, {"d", 3, liveVoter}},
			want:     Plan{Target: []string{"a", "b", "d"}, Action: ActRemove, ID: "c"},
		},
		"a removed standby is removed": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, removedStandby}},
			want:     Plan{Target: []string{"a"}, Action: ActRemove, ID: "b"},
		},
		"a leader that must go hands over first": {
			replicas: roster{{"a", 1, leavingLeader}, {"b", 2, liveVoter}, {"c", 3, liveVoter}, {"d", 1, liveVoter}},
			want:     Plan{Target: []string{"b", "c", "d"}, Action: ActTransfer, ID: "b"},
		},
		"a leaving leader hands over before a demotion": {
			replicas: roster{{"a", 1, leavingLeader}, {"b", 2, liveVoter}, {"c", 3, liveVoter}},
			want:     Plan{Target: []string{"b"}, Action: ActTransfer, ID: "b"},
		},
		"a leaving leader without a successor stays": {
			replicas: roster{{"a", 1, leavingLeader}, {"b", 2, deadStandby}},
			want:     Plan{Action: ActNone},
		},
		"of two left one is demoted, not the leader": {
			replicas: roster{{"b", 2, liveVoter}, {"a", 1, liveLeader}},
			want:     Plan{Target: []string{"a"}, Action: ActDemote, ID: "b"},
		},
		"a dead voter goes before a leaving one": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, leavingVoter}, {"c", 3, deadVoter}},
			want:     Plan{Target: []string{"a"}, Action: ActDemote, ID: "c"},
		},
		"dead voters that would be the majority go before the leaving ones": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, leavingVoter}, {"c", 2, leavingVoter}, {"d", 3, deadVoter}, {"e", 3, deadVoter}},
			want:     Plan{Target: []string{"a"}, Action: ActDemote, ID: "d"},
		},
		"a long dead standby is taken out": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, expiredStandby}},
			want:     Plan{Target: []string{"a"}, Action: ActRemove, ID: "b"},
		},
		"a long dead voter stays": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, liveVoter}, {"c", 3, expiredVoter}},
			want:     Plan{Target: []string{"a", "b", "c"}, Action: ActNone},
		},
		"without a quorum nothing is done": {
			replicas: roster{{"a", 1, liveVoter}, {"b", 2, deadVoter}, {"c", 3, deadVoter}, {"d", 1, readyStandby}},
			want:     Plan{Target: []string{"a", "b", "d"}, Action: ActNone},
		},
		"a voter of an emptied disk goes first": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, liveVoter}, {"c.old", 3, removedVoter}, {"c.new", 3, readyStandby}},
			want:     Plan{Target: []string{"a", "b", "c.new"}, Action: ActRemove, ID: "c.old"},
		},
		"an old disk is removed even if its name answers": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, liveVoter}, {"c.old", 3, leavingVoter}, {"c.new", 3, readyStandby}},
			want:     Plan{Target: []string{"a", "b", "c.new"}, Action: ActRemove, ID: "c.old"},
		},
		"a new disk is promoted after the old is removed": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, liveVoter}, {"c.new", 3, readyStandby}},
			want:     Plan{Target: []string{"a", "b", "c.new"}, Action: ActPromote, ID: "c.new"},
		},
		"a pair shrinks when the other was removed": {
			replicas: roster{{"a", 1, liveLeader}, {"b", 2, removedVoter}},
			want:     Plan{Target: []string{"a"}, Action: ActRemove, ID: "b"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := Voters(tc.replicas.candidates())
			if diff := cmp.Diff(tc.want, got, cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("plan (-want +got):\n%s", diff)
			}
		})
	}
}

// settle follows the plan as Raft would, until it asks for nothing, and checks
// every step on the way.
func settle(t interface{ Fatalf(string, ...any) }, candidates []Candidate) []Candidate {
	for range 100 {
		p := Voters(candidates)
		if p.Action == ActNone {
			return candidates
		}
		before := countLive(candidates)
		candidates = perform(candidates, p)
		voters, live := countVoters(candidates), countLive(candidates)
		if live < quorum(voters) {
			t.Fatalf("%s %s lost the quorum: %d of %d (before %d live)", p.Action, p.ID, live, voters, before)
		}
	}
	t.Fatalf("it never settles: %+v", candidates)
	return nil
}

func perform(candidates []Candidate, p Plan) []Candidate {
	candidates = slices.Clone(candidates)
	for i := range candidates {
		c := &candidates[i]
		if p.Action == ActTransfer {
			c.Leader = c.ID == p.ID
		}
		if c.ID != p.ID {
			continue
		}
		switch p.Action {
		case ActAdd:
			c.Member = true
		case ActPromote:
			c.Voter = true
		case ActDemote:
			c.Voter = false
		case ActRemove:
			c.Voter, c.Member = false, false
		}
	}
	return slices.DeleteFunc(candidates, func(c Candidate) bool { return p.Action == ActRemove && c.ID == p.ID })
}

func countVoters(candidates []Candidate) (n int) {
	for _, c := range candidates {
		if c.Voter {
			n++
		}
	}
	return n
}

func countLive(candidates []Candidate) (n int) {
	for _, c := range candidates {
		if c.Voter && c.Alive {
			n++
		}
	}
	return n
}

// checkSettled verifies a settled configuration with a simple implementation of the rules.
func checkSettled(t interface{ Fatalf(string, ...any) }, candidates []Candidate) {
	var voters, standbys []Candidate
	votersByCluster, liveClusters := map[string]int{}, map[string]bool{}
	for _, c := range candidates {
		fit := c.Alive && !c.Gone && (c.Voter || c.Ready)
		if fit {
			liveClusters[c.Cluster] = true
		}
		if c.Voter {
			voters = append(voters, c)
			votersByCluster[c.Cluster]++
		} else if fit {
			standbys = append(standbys, c)
		}
	}
	if slices.ContainsFunc(voters, func(c Candidate) bool { return c.Gone }) {
		t.Fatalf("a leaving replica still votes: %+v", candidates)
	}
	if n := len(voters); n%2 == 0 || n > maxVoters {
		t.Fatalf("%d voters: %+v", n, candidates)
	}
	for cluster, n := range votersByCluster {
		if len(liveClusters) >= 3 && len(voters) > 1 && n >= quorum(len(voters)) {
			t.Fatalf("cluster %s holds a quorum: %+v", cluster, candidates)
		}
	}
	if len(standbys) >= 2 && len(voters) < maxVoters && len(liveClusters) < 3 {
		t.Fatalf("two standbys could vote: %+v", candidates)
	}
}

// The test tries every mix of up to three replicas in three clusters, voters or not, alive or not, beside a live leader.
// Following the plans must end in a valid set of voters, and never lose the quorum.
func TestVotersSettleInEverySmallRegion(t *testing.T) {
	kinds := []Candidate{liveVoter, deadVoter, readyStandby, laggingStandby, deadStandby, newReplica, leavingVoter, removedStandby}
	var try func(replicas roster, left int)
	try = func(replicas roster, left int) {
		candidates := replicas.candidates()
		if countLive(candidates) >= quorum(countVoters(candidates)) {
			checkSettled(t, settle(t, candidates))
		}
		if left == 0 {
			return
		}
		for cluster := range 3 {
			for _, kind := range kinds {
				try(append(slices.Clone(replicas), rosterEntry{string('b' + rune(left)), cluster, kind}), left-1)
			}
		}
	}
	try(roster{{"a", 0, liveLeader}}, 3)
}

// From any random region with a live quorum, following the plans must end in a valid set of voters, and never lose the quorum.
func TestVotersSettleInLargeRegions(t *testing.T) {
	kinds := []Candidate{
		liveVoter, liveVoter, deadVoter, readyStandby, readyStandby, laggingStandby, deadStandby,
		newReplica, leavingVoter, removedStandby, expiredStandby,
	}
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 11).Draw(t, "n")
		replicas := roster{{"a", 0, liveLeader}}
		voters, live := 1, 1
		for i := range n {
			kind := rapid.SampledFrom(kinds).Draw(t, "kind")
			if kind.Voter {
				voters++
				if kind.Alive {
					live++
				} else if live < quorum(voters) { // one more dead voter would lose the quorum
					voters--
					kind = deadStandby
				}
			}
			replicas = append(replicas, rosterEntry{string('b' + rune(i)), rapid.IntRange(0, 4).Draw(t, "cluster"), kind})
		}
		if live < quorum(voters) {
			t.Skip()
		}
		settled := settle(t, replicas.candidates())
		checkSettled(t, settled)
		// The order of the candidates does not matter, and a settled region needs no further change.
		shuffled := rapid.Permutation(settled).Draw(t, "order")
		if p := Voters(shuffled); p.Action != ActNone {
			t.Fatalf("churn: %s %s in %+v", p.Action, p.ID, settled)
		}
	})
}
