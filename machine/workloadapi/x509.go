package workloadapi

import (
	"slices"

	"github.com/spiffe/go-spiffe/v2/proto/spiffe/workload"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/identity"
)

// service is the X.509 and the JWT profile of the Workload API. The optional WIT profile is Unimplemented.
type service struct {
	workload.UnimplementedSpiffeWorkloadAPIServer
	server *Server
}

func (s service) FetchX509SVID(_ *workload.X509SVIDRequest, stream workload.SpiffeWorkloadAPI_FetchX509SVIDServer) error {
	return s.push(stream, func(g grant) (proto.Message, error) {
		response := &workload.X509SVIDResponse{FederatedBundles: g.foreignRoots()}
		for _, c := range g.certificates {
			response.Svids = append(response.Svids, &workload.X509SVID{
				SpiffeId: c.id.String(), X509Svid: slices.Concat(c.chain...), X509SvidKey: c.key, Bundle: slices.Concat(c.roots...),
			})
		}
		return response, nil
	})
}

func (s service) FetchX509Bundles(_ *workload.X509BundlesRequest, stream workload.SpiffeWorkloadAPI_FetchX509BundlesServer) error {
	return s.push(stream, func(g grant) (proto.Message, error) {
		all := g.foreignRoots()
		all[s.server.domainID()] = slices.Concat(g.certificates[0].roots...)
		return &workload.X509BundlesResponse{Bundles: all}, nil
	})
}

// foreignRoots leaves out a bundle without any, for which clients would refuse the whole message.
func (g grant) foreignRoots() map[string][]byte {
	all := map[string][]byte{}
	for id, b := range g.foreign() {
		if len(b.Roots) > 0 {
			all[id] = slices.Concat(identity.DER(b.Roots)...)
		}
	}
	return all
}

// push sends the whole state at once, and again whenever it differs.
func (s service) push(stream grpc.ServerStream, state func(grant) (proto.Message, error)) error {
	var sent proto.Message
	for {
		g, changed, err := s.server.grantOf(callerOf(stream.Context()))
		if err != nil {
			return err
		}
		next, err := state(g)
		if err == nil && !proto.Equal(sent, next) {
			sent, err = next, stream.SendMsg(next)
		}
		if err != nil {
			return err
		}
		select {
		case <-changed:
		case <-stream.Context().Done():
			return errStopping
		}
	}
}
