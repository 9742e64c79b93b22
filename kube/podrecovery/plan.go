package podrecovery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
)

// replica is what a pod says of itself and of its region.
type replica struct {
	pod     string
	status  *pb.StatusResponse
	members []*pb.Member
}

func (r *replica) self() *pb.Replica { return r.status.GetSelf() }

// knows reports whether the other replica is a member of the region, with its present disk.
func (r *replica) knows(other *replica) bool {
	return slices.ContainsFunc(r.members, func(m *pb.Member) bool { return m.GetReplica().GetDiskId() == other.self().GetDiskId() })
}

// Plan is what remains to be done in a cluster.
type Plan struct {
	Region string
	// Abandoned are the other clusters that have replicas of the region. Those must never run again.
	Abandoned []string

	survivor  *replica // nil if the region has been recovered
	discarded []*replica
	answering []string // the replicas of the abandoned clusters that still run
}

// plan decides from the answers of a cluster's pods. A plan without steps means that the region needs no recovery.
func plan(replicas []*replica) (Plan, error) {
	hasLeader := func(r *replica) bool { return r.status.GetRaft().GetLeader() != "" && r.knows(r) }
	if i := slices.IndexFunc(replicas, hasLeader); i >= 0 {
		// An interrupted recovery has left the pods that are no longer members.
		return Plan{Region: replicas[i].self().GetRegion(), discarded: slices.DeleteFunc(slices.Clone(replicas), replicas[i].knows)}, nil
	}
	voters := slices.DeleteFunc(slices.Clone(replicas), func(r *replica) bool {
		return !slices.Contains(r.status.GetRaft().GetVoters(), r.self().GetName())
	})
	if len(voters) == 0 {
		return Plan{}, fmt.Errorf("no voter answers in this cluster, and only a voter has the region's CA; " +
			"recover in a cluster that has one, see federator members, or else restore a backup")
	}
	survivor := slices.MaxFunc(voters, func(a, b *replica) int {
		return cmp.Compare(a.status.GetRaft().GetAppliedIndex(), b.status.GetRaft().GetAppliedIndex())
	})
	p := Plan{Region: survivor.self().GetRegion(), survivor: survivor}
	p.discarded = slices.DeleteFunc(slices.Clone(replicas), func(r *replica) bool { return r == survivor })

	allVoters := survivor.status.GetRaft().GetVoters()
	alive := 0
	abandoned := map[string]bool{}
	for _, m := range survivor.members {
		r := m.GetReplica()
		answers := m.GetSelf() || m.GetState() == "alive"
		if answers && slices.Contains(allVoters, r.GetName()) {
			alive++
		}
		if r.GetCluster() == survivor.self().GetCluster() {
			continue
		}
		abandoned[r.GetCluster()] = true
		if answers {
			p.answering = append(p.answering, r.GetName())
		}
	}
	if alive > len(allVoters)/2 {
		return Plan{}, fmt.Errorf("region %s has no leader, but %d of its %d voters answer, which is a quorum; "+
			"wait for the election, and check TCP port 7443 between the replicas", p.Region, alive, len(allVoters))
	}
	p.Abandoned = slices.Sorted(maps.Keys(abandoned))
	return p, nil
}

// Steps describes the plan to the user.
func (p *Plan) Steps() (steps []string) {
	if s := p.survivor; s != nil {
		steps = append(steps, fmt.Sprintf("restart this cluster's pod %s, the voter with the newest data (index %d), as the only member of region %s",
			s.pod, s.status.GetRaft().GetAppliedIndex(), p.Region))
	}
	if len(p.Abandoned) > 0 {
		steps = append(steps, "permanently remove the replicas in "+strings.Join(p.Abandoned, " and ")+", and any change that only they have")
	}
	if len(p.answering) > 0 {
		steps = append(steps, "leave out "+brief.List(p.answering, 5)+", which still answer: they must join again with empty disks")
	}
	for _, r := range p.discarded {
		steps = append(steps, "empty the disk of its pod "+r.pod+", which then joins as a new replica")
	}
	return steps
}
