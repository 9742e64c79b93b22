package keeper

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/peering/exchange"
	"github.com/federator/federator/signals/health"
)

var codeUnwatched = problem.Clients.Declare("node-unwatched", problem.Warning, "Node daemon does not work",
	problem.See("installation.md#the-node-daemon"))

// flowsValidFor is the age from which a report is not recent. A daemon at rest reports at least every 90 s.
const flowsValidFor = 3 * time.Minute

// ListNodes implements [nodespb.KeepersServer].
func (k *Keeper) ListNodes(context.Context, *nodespb.ListNodesRequest) (*nodespb.NodeList, error) {
	return &nodespb.NodeList{All: k.ownNodes()}, nil
}

func (k *Keeper) ownNodes() (all []*nodespb.Node) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.nodes) == 0 {
		return nil
	}
	for _, name := range k.Cluster.Nodes() {
		described := &nodespb.Node{Cluster: k.Self.Cluster, Name: name}
		if n := k.nodes[name]; n != nil && time.Since(n.flowsAt) < flowsValidFor {
			described.HasReport = true
			described.Problem = brief.Clip(brief.ASCII(n.flows.Problem), 300, "...")
			described.RescueProblem = brief.Clip(brief.ASCII(n.flows.RescueProblem), 300, "...")
		}
		all = append(all, described)
	}
	return all
}

// Snapshot has the nodes of the region's clusters that have daemons, once for each replica that any daemon is connected to.
type Snapshot struct {
	Nodes  []*nodespb.Node
	keeper *Keeper
}

// Investigate implements [health.Investigator]. Only a replica in Kubernetes asks.
func (s *Snapshot) Investigate(ctx context.Context, _ map[health.Destination]health.Traffic) feature.Snapshot {
	k := s.keeper
	if k == nil || k.Cluster == nil {
		return s
	}
	ask := func(ctx context.Context, conn *grpc.ClientConn, _ exchange.Source) (*nodespb.NodeList, error) {
		return nodespb.NewKeepersClient(conn).ListNodes(ctx, &nodespb.ListNodesRequest{})
	}
	s.Nodes = k.ownNodes()
	for _, reply := range exchange.Collect(ctx, k.Exchange, nil, ask) {
		s.Nodes = append(s.Nodes, reply.Answer.GetAll()...)
	}
	return s
}

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(*feature.Facts) (out []feature.Problem) {
	byCluster := map[string]map[string]*nodespb.Node{}
	for _, n := range s.Nodes {
		if byCluster[n.Cluster] == nil {
			byCluster[n.Cluster] = map[string]*nodespb.Node{}
		}
		if !byCluster[n.Cluster][n.Name].GetHasReport() {
			byCluster[n.Cluster][n.Name] = n
		}
	}
	for _, cluster := range slices.Sorted(maps.Keys(byCluster)) {
		if found := faultsOf(byCluster[cluster]); found != "" {
			out = append(out, feature.Problem{
				Code:     codeUnwatched,
				Subject:  "cluster " + cluster,
				Expected: "a daemon on each node sees and rescues the connections of its pods",
				Found:    found,
				Affects:  feature.Scope{Clusters: []string{cluster}},
				Action: "see the daemons' logs: kubectl -n " + kubenames.NodeDaemonNamespace +
					" logs --prefix -l app.kubernetes.io/name=" + kubenames.NodeDaemon,
			})
		}
	}
	return out
}

// faultsOf names each fault once, with its nodes. It returns "" if there is none.
func faultsOf(nodes map[string]*nodespb.Node) string {
	byFault := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		var fault string
		switch n := nodes[name]; {
		case !n.HasReport:
			fault = "no daemon reports"
		case n.Problem != "":
			fault = "the daemon cannot see all connections (" + n.Problem + ")"
		case n.RescueProblem != "":
			fault = "the daemon could not reset connections (" + n.RescueProblem + ")"
		default:
			continue
		}
		byFault[fault] = append(byFault[fault], name)
	}
	var found []string
	for _, fault := range slices.Sorted(maps.Keys(byFault)) {
		found = append(found, "on "+brief.List(byFault[fault], feature.MaxListed)+", "+fault)
	}
	return strings.Join(brief.Most(found, feature.MaxListed), "; ")
}
