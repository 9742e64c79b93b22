package publisher

import (
	"context"
	"os"
	"syscall"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/probe"
)

func TestTimeoutsOfACutOffReplicaProveNothing(t *testing.T) {
	const own, other = "10.0.0.1:80", "10.0.0.2:80"
	for name, c := range map[string]struct {
		tenure        uint64
		alone         bool
		refusedBefore string
		wantBelieved  bool
	}{
		"it has taken over, and hears nothing":  {tenure: tenureStep + 1, alone: true},
		"it reaches only its own machine":       {tenure: tenureStep + 1, alone: true, refusedBefore: own},
		"it is the last one, and reaches some":  {tenure: tenureStep + 1, alone: true, refusedBefore: other, wantBelieved: true},
		"it hears another replica":              {tenure: tenureStep + 1, wantBelieved: true},
		"it holds the lease of its only region": {tenure: tenureStep, alone: true, wantBelieved: true},
	} {
		p := &Publisher{Config: Config{Self: catalog.Replica{PeerAddress: "10.0.0.1:7443"}, HearsNoReplica: func() bool { return c.alone }}}
		p.owned.tenure = c.tenure
		once := p.unlessCutOff(func(_ context.Context, t probe.Target) error {
			if t.Address == c.refusedBefore {
				return syscall.ECONNREFUSED
			}
			return os.ErrDeadlineExceeded
		})
		_ = once(t.Context(), probe.Target{Address: own})
		_ = once(t.Context(), probe.Target{Address: other})
		if err := once(t.Context(), probe.Target{Address: "10.0.0.3:80"}); probe.IsInconclusive(err) == c.wantBelieved {
			t.Errorf("%s: got %v, want a failure that counts: %t", name, err, c.wantBelieved)
		}
	}
}
