package strictmtls

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/api/plaintextpb"
	"github.com/federator/federator/peering/membership"
)

// maxCallers limits the callers of all services in an answer.
const maxCallers = 100

// Callers returns the first programs that have called the sidecars of this region in plaintext within the
// [DefaultWindow], by service. gaps say why others may be missing.
func (s *Surveyor) Callers(ctx context.Context) (callers []*plaintextpb.Caller, gaps []string) {
	list := func(ctx context.Context, _ catalog.Replica, conn *grpc.ClientConn) (*plaintextpb.ListCallersResponse, error) {
		return plaintextpb.NewPlaintextClient(conn).ListCallers(ctx, &plaintextpb.ListCallersRequest{})
	}
	replies := membership.AskEach(ctx, s.Connect, s.Members.Siblings(), list)
	own := s.ownCallers()
	callers, more := own.GetCallers(), own.GetMoreCallers()
	for _, reply := range replies {
		if reply.Err != nil {
			gaps = append(gaps, "replica "+reply.Replica.Name+" has not listed the plaintext callers of its sidecars")
		}
		callers = append(callers, reply.Answer.GetCallers()...)
		more = more || reply.Answer.GetMoreCallers()
	}
	slices.SortFunc(callers, compareCallers)
	callers = slices.CompactFunc(callers, func(a, b *plaintextpb.Caller) bool { return compareCallers(a, b) == 0 })
	if more || len(callers) > maxCallers {
		gaps = append(gaps, "there are more plaintext callers than are listed")
	}
	return callers[:min(len(callers), maxCallers)], gaps
}

func compareCallers(a, b *plaintextpb.Caller) int {
	return cmp.Or(
		cmp.Compare(a.GetService(), b.GetService()), cmp.Compare(a.GetPort(), b.GetPort()),
		cmp.Compare(a.GetPod(), b.GetPod()), cmp.Compare(a.GetAddress(), b.GetAddress()),
	)
}

// ListCallers implements [plaintextpb.PlaintextServer].
func (s *Surveyor) ListCallers(context.Context, *plaintextpb.ListCallersRequest) (*plaintextpb.ListCallersResponse, error) {
	return s.ownCallers(), nil
}

// ownCallers lists those that sidecars have reported to this replica.
func (s *Surveyor) ownCallers() *plaintextpb.ListCallersResponse {
	out := &plaintextpb.ListCallersResponse{}
	services := s.Log.Services()
	slices.SortFunc(services, catalog.ServiceName.Compare)
	for _, name := range services {
		callers, more := s.PlaintextCallers(name, func(uint16) bool { return true }, DefaultWindow)
		out.MoreCallers = out.MoreCallers || more
		for _, c := range callers {
			if len(out.Callers) == maxCallers {
				out.MoreCallers = true
				return out
			}
			listed := &plaintextpb.Caller{Service: name.String(), Address: c.Address.String(), Port: uint32(c.Port)}
			if c.Pod != (sidecar.PodName{}) {
				listed.Pod = c.Pod.Namespace + "/" + c.Pod.Name
			}
			out.Callers = append(out.Callers, listed)
		}
	}
	return out
}
