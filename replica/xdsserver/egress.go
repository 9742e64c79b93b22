package xdsserver

import (
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/egressxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// egressRole is that of an Envoy of an egress gateway.
type egressRole struct{ basicRole }

// becomeEgress accepts every workload, so that an Envoy can start before its EgressGateway exists. It gets only the rules of the
// gateways that name its identity.
func (c *client) becomeEgress(metadata *structpb.Value) (role, translate.Translator, error) {
	s := c.server
	node, err := egressxds.ParseNode(metadata)
	switch {
	case err != nil:
		return nil, nil, status.Errorf(codes.InvalidArgument,
			"node.metadata.%s: %.300s; \"federator egress bootstrap --ip IP\" writes it", egressxds.MetadataKey, err)
	case s.Local != nil && !s.Local.Ready():
		return nil, nil, status.Errorf(codes.Unavailable, "replica %s has not listed the policies of its cluster yet", s.Self.Name)
	}
	workload, namespace := ir.WorkloadName(c.Identity)
	account := strings.TrimSuffix(workload, "."+namespace)
	return egressRole{basicRole{c}}, egressxds.Translator{
		Node:     node,
		Service:  catalog.ServiceName{Namespace: namespace, Name: account},
		Region:   s.Self.Region,
		Machines: s.machines.Machine(&sidecar.Machine{}, namespace, account),
	}, nil
}

func (egressRole) describe(out *pb.XDSClient) {
	out.Role = "egress"
	out.Tls = translate.TLSMode(true)
}
