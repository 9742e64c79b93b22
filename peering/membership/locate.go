package membership

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// maxLocated limits the addresses that are taken from one answer.
const maxLocated = 16

// Locate asks a third region where an unreachable region is, in case that has been restored elsewhere.
//
// A restored region normally announces its addresses when it calls the others. It cannot if its backup has none of their current
// addresses, because they were restored too, or joined later. The addresses are only hints, since every connection verifies the
// replica's identity.
func (m *Members) Locate(ctx context.Context, peers *Peers, region string, reachable func(region string) bool) {
	helpers := slices.DeleteFunc(m.Others(), func(other string) bool { return other == region || !reachable(other) || !m.Catalog.Trusts(other) })
	if len(helpers) == 0 {
		return
	}
	helper := helpers[rand.IntN(len(helpers))]
	answer, err := Ask(ctx, peers, m.Of(helper), 2*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.GetDirectoryResponse, error) {
		return pb.NewFederationClient(c).GetDirectory(ctx, &pb.GetDirectoryRequest{Regions: []string{region}})
	})
	held := m.Catalog.Version(region).Epoch
	if err != nil || !slices.ContainsFunc(answer.GetRegions(), func(r *pb.Region) bool { return r.GetName() == region && r.GetEpoch() > held }) {
		return
	}
	for _, r := range answer.GetReplicas()[:min(len(answer.GetReplicas()), maxLocated)] {
		if catalog.ValidateLabel("replica", r.GetName()) == nil {
			m.Heard(catalog.Replica{Name: r.GetName(), Region: region, PeerAddress: r.GetPeerAddress(), GossipAddress: r.GetGossipAddress()})
		}
	}
}
