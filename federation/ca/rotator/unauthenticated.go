package rotator

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
)

// reportUnauthenticated reports for a region whose CA has expired or was replaced, as after the restore of an old backup. The
// report makes the authority region certify it again.
//
// The backup may also have outdated addresses of the authority region, and no replica gives addresses to a caller without a valid
// certificate. So if the authority's replica does not answer, the report goes to a third region, which passes it on.
func (r *Rotator) reportUnauthenticated(ctx context.Context, authority catalog.Replica, req *pb.ReportRequest) error {
	if r.Certs.IsRevoked() {
		return nil
	}
	send := func(to catalog.Replica) error {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		trust, err := (&enroll.Joiner{Now: time.Now}).Report(ctx, to.PeerAddress, r.Members.TrustDomain, to.Region, req)
		r.learn(trust, nil)
		return err
	}
	if err := send(authority); err == nil || errors.Is(err, enroll.ErrInvalid) {
		return err
	}
	relays := slices.DeleteFunc(r.Members.All(), func(c catalog.Replica) bool {
		return c.Region == r.Members.Self.Region || c.Region == authority.Region
	})
	if len(relays) == 0 {
		return nil
	}
	return refusalOnly(send(relays[rand.IntN(len(relays))]))
}

// ReportedUnauthenticated is [Rotator.Reported] for a caller without a certificate. Outside the authority region, it passes the
// report on if a current or former CA of the sender has signed it. The next hop is authenticated, so a report is relayed only once.
func (r *Rotator) ReportedUnauthenticated(ctx context.Context, req *pb.ReportRequest) (*pb.ReportResponse, error) {
	answer, err := r.Reported(ctx, req)
	if err != nil || r.authority() == r.Members.Self.Region {
		return answer, err
	}
	report, err := verify(req, r.Certs.Clock.Now())
	if err != nil || r.Certs.Plan().Region(report.Region).Key(report.Key) == nil { // the sender is not a known region, so relay nothing
		return answer, nil
	}
	relayed, err := r.sendReport(ctx, r.Members.Of(r.authority()), req)
	if err != nil {
		return answer, refusalOnly(enroll.FromStatus(err))
	}
	return &pb.ReportResponse{Trust: relayed.GetTrust()}, nil
}
