package xdsserver

import (
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/grpc"
)

// The bootstrap of grpc-go must have only one entry in xds_servers. With several, grpc-go 1.85 subscribes to
// new resources only at the entry that it has fallen back to, and loses those subscriptions when an
// earlier entry answers again. It then never gets another update of them.
//
// But grpc-go has no URI for a list of addresses, and a DNS URI depends on one DNS server. So the one
// entry is itself an xds: URI, under an authority of its own (gRFC A47). That authority lists every
// replica, and serves nothing but a listener and clusters that lead to all replicas. The defect cannot
// harm that stream, because the replicas send its clusters whether or not it subscribes to them.

const maxListedReplicas = 64

// replicaList is the role of a stream that only resolves the replicas.
type replicaList struct {
	basicRole
	// printed are the addresses in the client's bootstrap, and sent are those in the last response.
	printed, sent []string
	// unsolicited is true for grpc-go, which gets the clusters even without a subscription.
	unsolicited bool
	watched     [translate.Kinds][]string
	pending     [translate.Kinds]bool
	nonce       uint64
}

func asksForReplicas(r request) bool {
	return len(r.names) > 0 && strings.HasPrefix(r.names[0], grpc.ReplicasPrefix)
}

func newReplicaList(c *client, node *corev3.Node) (*replicaList, error) {
	list := &replicaList{basicRole: basicRole{c}, unsolicited: node.GetUserAgentName() == "gRPC Go"}
	values := node.GetMetadata().GetFields()[grpc.ReplicasMetadataKey].GetListValue().GetValues()
	for _, value := range values[:min(len(values), maxListedReplicas)] {
		if address := value.GetStringValue(); ir.IsHostPort(address) && !slices.Contains(list.printed, address) {
			list.printed = append(list.printed, address)
		}
	}
	if len(values) == 0 || len(list.printed) != len(values) {
		return nil, status.Errorf(codes.InvalidArgument,
			"node.metadata.%s: expected a list of 1 to %d different HOST:PORT; \"federator xds bootstrap\" writes it",
			grpc.ReplicasMetadataKey, maxListedReplicas)
	}
	return list, nil
}

// warnOfMissingFallback logs the first client of gRPC's C core that has the bootstrap for Go.
func (c *client) warnOfMissingFallback(node *corev3.Node) {
	hasFallback := node.GetMetadata().GetFields()[grpc.FallbackMetadataKey].GetBoolValue()
	if hasFallback || !strings.HasPrefix(node.GetUserAgentName(), "gRPC C-core") {
		return
	}
	c.server.fallbackWarning.Do(func() {
		const advice = "print its bootstrap again with --language python or --language cpp"
		c.server.Log.Warn("a Python or C++ program has the bootstrap for Go, and would never connect after a start without any replica",
			"identity", c.Identity, "address", c.Address, "action", advice)
	})
}

func (l *replicaList) handle(k translate.Kind, r request) (routine bool, err error) {
	names := slices.Sorted(slices.Values(r.names[:min(len(r.names), 2*maxListedReplicas)]))
	if !k.Complete() || slices.Equal(names, l.watched[k]) {
		return false, nil
	}
	l.watched[k] = names
	l.pending[k] = true
	l.pending[translate.CDS] = l.pending[translate.CDS] || l.unsolicited
	l.inbox.wake()
	return false, nil
}

func (l *replicaList) due() (out []response, err error) {
	addresses := replicaOrder(l.Address.String(), l.printed, l.server.regionFacts().Replicas)
	respond := func(k translate.Kind, resources []*translate.Resource) {
		l.nonce++
		out = append(out, response{kind: k, nonce: l.nonce, resources: resources})
	}
	if l.pending[translate.LDS] && len(l.watched[translate.LDS]) > 0 {
		respond(translate.LDS, []*translate.Resource{grpc.ReplicasListener(l.watched[translate.LDS][0])})
	}
	if (l.pending[translate.CDS] || !slices.Equal(addresses, l.sent)) && (l.unsolicited || len(l.watched[translate.CDS]) > 0) {
		l.sent = addresses
		respond(translate.CDS, grpc.ReplicaClusters(addresses))
	}
	l.pending = [translate.Kinds]bool{}
	return out, nil
}

// replicaOrder returns the order in which a client tries the replicas. It differs between clients, which
// spreads them over the replicas, and it is the same at every replica. Replicas that joined after the
// bootstrap was printed come last. Their port is a guess, so they are left out if the ports differ.
func replicaOrder(client string, printed, known []string) []string {
	shuffled := func(addresses []string) []string {
		return slices.SortedFunc(slices.Values(addresses), func(a, b string) int {
			return strings.Compare(ir.Digest(client, a), ir.Digest(client, b))
		})
	}
	order := shuffled(printed)
	for _, address := range shuffled(known) {
		otherPort := func(other string) bool { return translate.PortOfAddress(other) != translate.PortOfAddress(address) }
		if !slices.Contains(order, address) && !slices.ContainsFunc(printed, otherPort) {
			order = append(order, address)
		}
	}
	return order
}
