package install

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/internal/api/pb"
)

// withReplicas adds live replicas of a cluster to the region of a member, one for each role.
func withReplicas(f *Facts, cluster string, roles ...string) *Facts {
	for _, role := range roles {
		f.members = append(f.members, &pb.Member{Role: role, State: "alive", Replica: &pb.Replica{
			Name: cluster + "-" + role, Region: f.Region, Cluster: cluster, Zone: "us-west-2a",
		}})
	}
	if cluster != f.Cluster {
		f.Agent.Clusters = append(f.Agent.Clusters, &pb.ClusterStatus{Name: cluster, Region: f.Region})
	}
	f.Agent.Raft = &pb.RaftStatus{Leader: "any"}
	return f
}

// The cluster b-1 is installed as a part of region a, and joins through a-1.
func TestPreflightOfASecondClusterInARegion(t *testing.T) {
	for name, test := range map[string]struct {
		change func(joining, to *Facts)
		want   []string
		advice string
	}{
		"no problem": {change: func(_, _ *Facts) {}},
		"the cluster's name is in use": {
			change: func(joining, _ *Facts) { joining.Cluster = "a-1" },
			want:   []string{"error cluster-taken"}, advice: "unlink --cluster a-1",
		},
		"an interrupted join has admitted its first replica": {change: func(joining, to *Facts) {
			withReplicas(to, "b-1", "standby")
			joining.Secret = &JoinSecret{TrustDomain: "acme.example"}
		}},
		"another network": {
			change: func(joining, _ *Facts) { joining.Network = "gcp" },
			want:   []string{"error network"}, advice: "--region REGION --network gcp",
		},
		"--to is in another region": {
			change: func(_, to *Facts) { *to = *member("c", "a") },
			want:   []string{"error region-taken"}, advice: "pass one of its clusters to --to",
		},
		"a new region beside --to": {
			change: func(joining, to *Facts) {
				joining.Region = "b"
				joining.cloudRegion = "westus"
				to.cloudRegion = "westus"
			},
			want: []string{"warning same-cloud-region"}, advice: "what-if a b",
		},
		"a new region beside the zone of a member": {
			change: func(joining, _ *Facts) {
				joining.Region = "b"
				joining.cloudRegion = "us-west-2"
			},
			want: []string{"warning same-cloud-region"}, advice: "--region a",
		},
		"a cloud region with a similar name": {change: func(joining, _ *Facts) {
			joining.Region = "b"
			joining.cloudRegion = "us-west"
		}},
	} {
		joining, to := waitingCluster("b"), withReplicas(member("a"), "a-1", "leader", "voter", "voter")
		joining.Region = "a"
		test.change(joining, to)
		problems := Preflight(joining, to, Wanted{})
		if !slices.Equal(codes(problems), test.want) || len(problems) > 0 && !strings.Contains(problems[0].GetAction(), test.advice) {
			t.Errorf("%s: got %v, want %v with the advice %q", name, problems, test.want, test.advice)
		}
	}
}

func TestJoinWaitsUntilTheNewClusterHasAVoter(t *testing.T) {
	joining := member("a")
	joining.Agent.Self.Cluster = "b-1"
	for role, want := range map[string]step{"standby": stepWait, "voter": stepDone} {
		to := withReplicas(withReplicas(member("a"), "a-1", "leader", "voter", "voter"), "b-1", role)
		if got, why := next(joining, to, Wanted{}, now); got != want {
			t.Errorf("with a %s: got step %d (%s), want %d", role, got, why, want)
		}
	}
}

// leavingCluster returns the state in which the cluster b-1, with the leader, is to be uninstalled from region a.
func leavingCluster() *unlinkState {
	from := withReplicas(withReplicas(member("a"), "a-1", "voter", "voter", "voter"), "b-1", "leader", "voter", "standby")
	leaving := member("b")
	leaving.Pods = []Pod{{Name: firstPod}}
	return &unlinkState{
		region: "a", clusterName: "b-1", from: from, cluster: leaving, drain: 30 * time.Second, now: now,
		uninstall: true, remainingObjects: []string{"the namespace"},
	}
}

// The test plays the clusters' part in each step. The pods must not stop while the region has a replica in them.
func TestUnlinkOfOneClusterMovesTrafficAndVotesFirst(t *testing.T) {
	l := leavingCluster()
	l.from.Agent.ScopedEvacuations = []*pb.EvacuationInfo{{Region: "a", Scope: &pb.EvacuationScope{Cluster: "b-1", Percent: 25}}}
	var got []string
	for step, reason := l.next(); step != unlinkDone && len(got) < 20; step, reason = l.next() {
		switch step {
		case unlinkDrainCluster:
			got = append(got, "evacuate")
			l.from.Agent.ScopedEvacuations[0].Reason = unlinkReason
			l.from.Agent.ScopedEvacuations[0].Started = timestamppb.New(l.now)
		case unlinkWait:
			got = append(got, "wait")
			l.now = l.now.Add(l.drain)
			if l.cluster.Replicas == 0 {
				l.cluster.Pods = nil
			}
		case unlinkPrepare:
			got = append(got, "remove the webhook")
			l.preparedToLeave = true
		case unlinkLeave:
			leaver := l.leavers()[0]
			got = append(got, leaver.GetRole()+" leaves")
			l.from.members = slices.DeleteFunc(l.from.members, func(m *pb.Member) bool { return m == leaver })
		case unlinkDeleteCluster:
			got = append(got, "delete the cluster")
			l.from.Agent.Clusters = l.from.Agent.Clusters[:1]
		case unlinkEndClusterEvacuation:
			got = append(got, "end the evacuation")
			l.from.Agent.ScopedEvacuations = nil
		case unlinkStop:
			got = append(got, "stop the pods")
			l.cluster.Replicas = 0
		case unlinkUninstall:
			got = append(got, "uninstall")
			l.remainingObjects = nil
		default:
			t.Fatalf("after %q: step %d (%s) is for a whole region", got, step, reason)
		}
	}
	want := []string{
		"evacuate", "wait", "remove the webhook", "standby leaves", "voter leaves", "leader leaves", "delete the cluster",
		"end the evacuation", "stop the pods", "wait", "uninstall",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if steps := l.steps(); len(steps) > 0 {
		t.Errorf("the plan still has %q", steps)
	}
}

func TestUnlinkProblemsOfOneCluster(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*unlinkState)
		want   []string
	}{
		"the authority region stays": {change: func(l *unlinkState) { l.from.Agent.Regions[0].Authority = true }},
		"no leader":                  {func(l *unlinkState) { l.from.Agent.Raft.Leader = "" }, []string{"error no-quorum"}},
		"two replicas remain":        {func(l *unlinkState) { l.from.members = l.from.members[1:] }, []string{"warning few-remain"}},
		"only it has a policy":       {func(l *unlinkState) { l.heldOnlyHere = []string{"HTTPRoute shop/web"} }, []string{"warning only-copy"}},
		"a copy of its installation": {func(l *unlinkState) { l.cluster = waitingCluster("c") }, []string{"error cluster-taken"}},
		"it has all gateways": {func(l *unlinkState) {
			l.from.Agent.Topology = &pb.TopologyStatus{
				Network: "aws", Networks: make([]*pb.NetworkStatus, 2),
				Gateways: []*pb.GatewayStatus{{Cluster: "b-1", Network: "aws"}, {Cluster: "c-1", Network: "gcp"}},
			}
		}, []string{"warning no-gateway"}},
	} {
		l := leavingCluster()
		test.change(l)
		if got := codes(l.problems()); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
