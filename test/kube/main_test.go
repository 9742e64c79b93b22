//go:build e2e && linux

package kube_test

import (
	"os"
	"testing"

	"golang.org/x/sync/semaphore"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/parallel"
)

func TestMain(m *testing.M) {
	// The program also runs in an image without libraries.
	if err := os.Setenv("CGO_ENABLED", "0"); err != nil {
		panic(err)
	}
	parallel.Limit(16) // what bounds them is need
	fleet.Main(m)
}

// maxClusters is how many clusters there are at a time: each takes 450 MB, six seconds
// of CPU to start and a twentieth of a CPU from then on.
const maxClusters = 14

// room is what is left of them.
var room = semaphore.NewWeighted(maxClusters)

// need returns a world of its own for a test, which runs beside others.
func need(t *testing.T, o controlplane.Options) *controlplane.World {
	t.Helper()
	t.Parallel()
	n := int64(len(o.Clusters))
	must.OK(t, room.Acquire(t.Context(), n))
	t.Cleanup(func() { room.Release(n) }) // when the world is gone
	return controlplane.Need(t, o)
}
