package workloadapi

import (
	"slices"

	"github.com/spiffe/go-spiffe/v2/proto/spiffe/workload"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// x509Service is the X.509 profile of the Workload API. The calls of the others are Unimplemented.
type x509Service struct {
	workload.UnimplementedSpiffeWorkloadAPIServer
	server *Server
}

func (x x509Service) FetchX509SVID(_ *workload.X509SVIDRequest, stream workload.SpiffeWorkloadAPI_FetchX509SVIDServer) error {
	return x.push(stream, func(all []*certificate) proto.Message {
		response := &workload.X509SVIDResponse{}
		for _, c := range all {
			response.Svids = append(response.Svids, &workload.X509SVID{
				SpiffeId: c.id.String(), X509Svid: slices.Concat(c.chain...), X509SvidKey: c.key, Bundle: slices.Concat(c.roots...),
			})
		}
		return response
	})
}

func (x x509Service) FetchX509Bundles(_ *workload.X509BundlesRequest, stream workload.SpiffeWorkloadAPI_FetchX509BundlesServer) error {
	return x.push(stream, func(all []*certificate) proto.Message {
		return &workload.X509BundlesResponse{Bundles: map[string][]byte{x.server.domainID(): slices.Concat(all[0].roots...)}}
	})
}

// push sends the whole state at once, and again whenever it differs.
func (x x509Service) push(stream grpc.ServerStream, state func([]*certificate) proto.Message) error {
	var sent proto.Message
	for {
		all, changed, err := x.server.certificatesOf(callerOf(stream.Context()))
		if err != nil {
			return err
		}
		if next := state(all); !proto.Equal(sent, next) {
			if err := stream.SendMsg(next); err != nil {
				return err
			}
			sent = next
		}
		select {
		case <-changed:
		case <-stream.Context().Done():
			return errStopping
		}
	}
}
