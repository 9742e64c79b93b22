package xdsserver

import (
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/mesh/egressxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/grpc"
)

// role is what one kind of client adds to the protocol. Its methods are called with the client's lock held.
type role interface {
	// serves reports whether the client gets resources of a kind.
	serves(translate.Kind) bool
	// handle processes a request; see [client.handle].
	handle(translate.Kind, request) (routine bool, err error)
	// due returns the responses of one round.
	due() ([]response, error)
	// stage decides which version of a resource the client should hold now; see [sequencer].
	stage(q *sequencer, k translate.Kind, name string, latest *translate.Resource) staged
	// deadline returns when a round is due although nothing has changed, or zero.
	deadline() time.Time
	// describe adds the role and the targets to a status.
	describe(*pb.XDSClient)
	// hasDialed reports whether a name stands for an address that the client's program has dialed.
	hasDialed(name string) bool
	// close releases what the role holds in the server.
	close()
}

// chooseRole tells the kinds of clients apart.
func (c *client) chooseRole(node *corev3.Node) (role, translate.Translator, error) {
	metadata := node.GetMetadata().GetFields()
	switch {
	case metadata[eastwestxds.MetadataKey] != nil:
		return c.becomeGateway(metadata[eastwestxds.MetadataKey])
	case metadata[ingress.MetadataKey] != nil:
		return c.becomeIngress(metadata[ingress.MetadataKey])
	case metadata[egressxds.MetadataKey] != nil:
		return c.becomeEgress(metadata[egressxds.MetadataKey])
	case metadata[sidecar.MetadataKey] != nil:
		return c.becomeSidecar(metadata[sidecar.MetadataKey])
	case metadata[ir.MetadataKey] == nil && node.GetUserAgentName() != "envoy":
		return basicRole{c}, grpc.New(c.userAgent), nil
	}
	t, err := envoy.New(metadata[ir.MetadataKey])
	if err != nil {
		return nil, nil, status.Errorf(codes.InvalidArgument, "node.metadata.%s: %.300s; \"federator xds bootstrap --envoy\" writes it", ir.MetadataKey, err)
	}
	return basicRole{c}, t, nil
}

// basicRole is that of proxyless gRPC and of an explicit Envoy. The other roles embed it, and replace what differs.
type basicRole struct{ *client }

func (basicRole) serves(k translate.Kind) bool { return k < translate.SDS }

func (c basicRole) handle(k translate.Kind, r request) (routine bool, err error) {
	expected := c.takeReply(k, r)
	added, dropped := c.difference(k, r)
	return expected && len(added)+len(dropped) == 0, c.subscribe(k, added, dropped, r)
}

func (c basicRole) due() ([]response, error) {
	order := c.newRound()
	return c.finishRound(order, order.kinds())
}

func (basicRole) stage(q *sequencer, k translate.Kind, name string, latest *translate.Resource) staged {
	return q.makeBeforeBreak(k, name, latest)
}

func (c basicRole) deadline() time.Time { return c.resumeDeadline }

func (c basicRole) describe(out *pb.XDSClient) {
	c.describeTargets(out, nil)
	if strings.Contains(out.GetRole(), "client") {
		c.describeLoadReports(out)
	}
}

func (basicRole) hasDialed(string) bool { return false }

func (basicRole) close() {}
