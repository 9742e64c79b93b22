package keeper

import (
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/nodespb"
)

// namedNodes is a cluster without pods.
type namedNodes []string

func (namedNodes) NodeOf(netip.Addr) string { return "" }
func (n namedNodes) Nodes() []string        { return n }

func TestCheckNamesTheNodesWithoutARecentGoodReport(t *testing.T) {
	k := New(Config{Cluster: namedNodes{"absent", "blind", "fine", "hung"}})
	if nodes := k.ownNodes(); len(nodes) > 0 {
		t.Errorf("without any daemon, got %v", nodes)
	}
	for name, report := range map[string]struct {
		age     time.Duration
		problem string
	}{"fine": {age: time.Minute}, "blind": {problem: "no\nconntrack"}, "hung": {age: 5 * time.Minute}} {
		k.nodes[name] = &node{}
		k.receive(name, k.nodes[name], &nodespb.Report{Flows: &nodespb.Flows{Problem: report.problem}}, time.Now().Add(-report.age))
	}
	problems := (&Snapshot{Nodes: k.ownNodes()}).Examine(nil)
	const want = "on absent, hung, no daemon reports; on blind, the daemon cannot see all connections (no?conntrack)"
	if len(problems) != 1 || problems[0].Found != want {
		t.Errorf("got %+v, want %q", problems, want)
	}
}
