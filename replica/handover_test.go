package replica

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/authoritypb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/operator"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// TestHandover interrupts the handover from r1 to r2. It reads like TestEmergencyCases, and simulate checks the same invariants.
func TestHandover(t *testing.T) {
	suite.Full.Require(t)
	// begin returns when r1 has signed the handover, and no other region has heard of it.
	begin := func(f *simFederation) { must.OK(f.t, f.handOver(f.node(1, 1), f.regions[1])) }
	refuse := func(f *simFederation, words string) {
		if err := f.handOver(f.node(1, 1), f.regions[1]); err == nil || !strings.Contains(err.Error(), words) {
			f.t.Errorf("got %v, want a refusal with %q", err, words)
		}
	}
	for _, c := range []struct {
		name     string
		replicas []int
		play     func(f *simFederation)
	}{
		{"the role returns to a region that has had it", []int{1, 1, 1}, func(f *simFederation) {
			f.discard(f.node(3, 1))
			must.OK(f.t, f.retry(func() error { return f.deleteRegion(f.node(1, 1), f.regions[2]) }))
			f.wait(time.Minute) // the removal replaces the root and the gossip key
			begin(f)
			must.OK(f.t, f.retry(func() error { return f.handOver(f.node(2, 1), f.regions[0]) }))
		}},
		{"both leaders crash", []int{3, 3}, func(f *simFederation) {
			begin(f)
			f.crash(f.regions[0].leader())
			f.crash(f.regions[1].leader())
			must.OK(f.t, f.retry(func() error { return f.joinRegion(f.regions[1].running()[0]) }))
		}},
		{"the former authority is restored from before the handover, and changes the plan alone", []int{1, 1}, func(f *simFederation) {
			f.takeBackup(f.node(1, 1))
			begin(f)
			f.wait(10 * time.Second)
			f.split(allPackets, 1)
			f.restore(f.regions[0], false)
			f.ledger.handover.rewinds++ // r2 knows of the handover, so it stays binding
			f.wait(20 * time.Second)
			for range 20 {
				must.Get(f.command(f.node(1, 1), "ca resume", func(ctx context.Context, s *operator.Server) error {
					_, err := s.ChangeCA(ctx, &pb.ChangeCARequest{Action: "resume"})
					return err
				}))
			}
		}},
		{"the former authority is put back from a copy before the successor has the root", []int{1, 1}, func(f *simFederation) {
			f.takeDiskCopy(f.node(1, 1))
			begin(f)
			f.node(2, 1).certs.Learn(f.node(1, 1).certs.TrustFor(&pb.SignedTrust{}))
			f.putBackDiskCopy(f.regions[0])
			f.ledger.handover.rewinds++
		}},
		{"the successor is lost, and the former authority takes over", []int{1, 1, 1}, func(f *simFederation) {
			begin(f)
			f.crash(f.node(2, 1))
			must.OK(f.t, f.retry(func() error { return f.takeOver(f.node(1, 1)) }))
			must.OK(f.t, f.retry(func() error { return f.joinRegion(f.node(1, 1)) }))
		}},
		{"the former authority is lost, and the successor takes over", []int{1, 1, 1}, func(f *simFederation) {
			begin(f)
			f.node(2, 1).certs.Learn(f.node(1, 1).certs.TrustFor(&pb.SignedTrust{}))
			f.crash(f.node(1, 1))
			f.wait(15 * time.Second)
			if successor := f.node(2, 1); !(simReports{successor.home: f.problems(successor)}).has(successor.home, "root-missing", "r2") {
				f.t.Error("check does not report that the root has not arrived")
			}
			must.OK(f.t, f.takeOver(f.node(2, 1)))
		}},
		{"a third region is cut off, and cannot collect the root", []int{1, 1, 1}, func(f *simFederation) {
			begin(f)
			ctx, cancel := commandContext()
			defer cancel()
			conn := must.Get(f.node(3, 1).peers.Client(f.node(1, 1).info.Replica))
			if _, err := authoritypb.NewHandoverClient(conn).Collect(ctx, &authoritypb.CollectRequest{}); err == nil ||
				!strings.Contains(err.Error(), "no handover to region r3") {
				f.t.Errorf("got %v, want a refusal", err)
			}
			f.cut(allPackets, 2, 3)
			f.wait(15 * time.Second)
			if len(f.node(3, 1).members.Registry()) != 3 || f.node(1, 1).region.About().Successor != "r2" {
				f.t.Error("the former authority has dropped the registry that r3 still uses")
			}
		}},
		{"a region has just crashed", []int{1, 1, 1}, func(f *simFederation) {
			f.crash(f.node(3, 1))
			f.wait(200 * time.Millisecond) // until its last report has arrived, which is then valid for ten seconds
			refuse(f, "region r3 has not acknowledged, and does not answer")
		}},
		{"a rotation is under way", []int{1, 1}, func(f *simFederation) {
			ctx, cancel := commandContext()
			defer cancel()
			must.Get(f.node(1, 1).operatorServer().ChangeCA(ctx, &pb.ChangeCARequest{Action: "pause"}))
			must.OK(f.t, f.rotateCA(f.node(1, 1), "r2"))
			refuse(f, "a rotation of the CA of r2 is under way")
		}},
	} {
		t.Run(c.name, func(t *testing.T) { simulate(t, c.replicas, c.play) })
	}
}
