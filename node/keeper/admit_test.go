package keeper

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/nodespb"
)

// nodeByAddress is a [Cluster].
type nodeByAddress map[string]string

func (c nodeByAddress) NodeOf(address netip.Addr) string { return c[address.String()] }
func (nodeByAddress) Nodes() []string                    { return []string{"one", "two"} }

func TestOnlyADaemonIsAdmitted(t *testing.T) {
	daemon := identity.WorkloadID("example.org", kubenames.NodeDaemonNamespace, kubenames.NodeDaemon)
	tenant := identity.WorkloadID("example.org", "shop", kubenames.NodeDaemon)
	for _, c := range []struct {
		name               string
		certificate, token identity.ID
		node               string
		err                error
		want               codes.Code
	}{
		{"a daemon", daemon, daemon, "one", nil, codes.OK},
		{"a tenant with a daemon's token", tenant, daemon, "one", nil, codes.PermissionDenied},
		{"a daemon's certificate with a tenant's token", daemon, tenant, "one", nil, codes.PermissionDenied},
		{"a token without a node", daemon, daemon, "", nil, codes.PermissionDenied},
		{"a token that the API server refuses", daemon, daemon, "one", errors.New("refused"), codes.Unauthenticated},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := admission{keeper: New(Config{
				Cluster:  nodeByAddress{},
				CallerOf: func(context.Context) identity.ID { return c.certificate },
				Review:   func(context.Context, string) (identity.ID, string, error) { return c.token, c.node, c.err },
			})}
			node, err := g.nodeOf(metadata.NewIncomingContext(t.Context(), metadata.Pairs(kubenames.NodeTokenHeader, "token")))
			if status.Code(err) != c.want || (node == "one") != (c.want == codes.OK) {
				t.Errorf("expected %s, found %q and %v", c.want, node, err)
			}
		})
	}
}

func TestADaemonSpeaksOnlyForItsOwnNode(t *testing.T) {
	const own, foreign = "10.1.0.2", "10.1.1.2"
	k := New(Config{Cluster: nodeByAddress{own: "one", foreign: "two"}})
	n := &node{watched: map[serverKey]*server{{"shop/web", own}: {}}}
	k.receive("one", n, &nodespb.Report{
		Flows:     &nodespb.Flows{PodAddresses: []string{own, foreign}, All: []*nodespb.Flow{{From: own}, {From: foreign}}},
		Endpoints: []*arrivalspb.Endpoint{{Service: "shop/web", Id: own}, {Service: "shop/web", Id: foreign}},
	}, time.Now())
	if !slices.Equal(n.flows.PodAddresses, []string{own}) || len(n.flows.All) != 1 || n.flows.All[0].From != own {
		t.Errorf("expected only the pod at %s, found %v", own, n.flows)
	}
	if len(n.watched) != 1 || n.watched[serverKey{"shop/web", own}].report.GetId() != own {
		t.Errorf("expected only the report of %s, found %v", own, n.watched)
	}
}

func TestAReplicaIsNoCaller(t *testing.T) {
	k := New(Config{Cluster: nodeByAddress{}, OwnWorkload: "federator-system/federator"})
	n := &node{}
	flows := []*nodespb.Flow{{Workload: "federator-system/federator"}, {Workload: "shop/cart"}}
	k.receive("one", n, &nodespb.Report{Flows: &nodespb.Flows{All: flows}}, time.Now())
	if len(n.flows.All) != 1 || n.flows.All[0].Workload != "shop/cart" {
		t.Errorf("expected only shop/cart, found %v", n.flows)
	}
}
