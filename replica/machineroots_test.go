package replica

import (
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// A machine learns of a new root when it connects. It must do so promptly each time, however soon the next rotation follows.
func TestMachineReconnectsAfterEachRootRotation(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		f := &simFederation{t: t, dir: t.TempDir(), began: time.Now()}
		defer f.close()
		f.create([]simLayout{{Replicas: 1, Clusters: 1}})
		n := f.regions[0].leader()
		f.addMachine(n)
		machine := f.machines[0]
		for range 2 {
			root := n.certs.Plan().Root.Active().ID
			must.OK(t, f.rotateCA(n, ""))
			await.True(t, waitTimeout, "the rotation has ended", func() bool {
				roots := n.certs.Plan().Root
				return roots.Active().ID != root && roots.Settled()
			})
			f.restart(n)
			await.True(t, waitTimeout, "the machine has lost its connection", func() bool { return machine.problem() != nil })
			await.Until(t, 15*time.Second, "the machine to connect again", machine.problem)
		}
	})
}
