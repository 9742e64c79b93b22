package diagnose

import (
	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/node/keeper"
)

// withNodes adds what two replicas know of the nodes a and b. Each daemon is connected to one of them.
func withNodes(b *nodespb.Node) func(*View) {
	b.Cluster = "west-1"
	b.Name = "b"
	return func(v *View) {
		v.Features = append(v.Features, &keeper.Snapshot{Nodes: []*nodespb.Node{
			{Cluster: "west-1", Name: "a", HasReport: true}, {Cluster: "west-1", Name: "b"},
			{Cluster: "west-1", Name: "a"}, b,
		}})
	}
}

var unwatchedNode = []finding{{Severity: "warning", Code: "node-unwatched", Subject: "cluster west-1"}}

var _ = registerCases(problemCase{
	name:  "the daemons of nodes report to different replicas",
	setup: withNodes(&nodespb.Node{HasReport: true}),
}, problemCase{
	name:     "a node's daemon does not report",
	setup:    withNodes(&nodespb.Node{}),
	want:     unwatchedNode,
	wantText: "on b, no daemon reports",
}, problemCase{
	name:     "a node's daemon cannot read conntrack",
	setup:    withNodes(&nodespb.Node{HasReport: true, Problem: "no conntrack"}),
	want:     unwatchedNode,
	wantText: "on b, the daemon cannot see all connections (no conntrack)",
}, problemCase{
	name:     "a node's daemon cannot reset",
	setup:    withNodes(&nodespb.Node{HasReport: true, RescueProblem: "no pidfd"}),
	want:     unwatchedNode,
	wantText: "on b, the daemon could not reset connections (no pidfd)",
})
