//go:build e2e && linux

package clusters

import "testing"

func TestUnexportRefusesToTakeTheLastPodsFromOtherClusters(t *testing.T) {
	f := needWorld(t)
	west, central := f.cluster("us-west"), f.cluster("eu-central")
	s := newShop(t, f, "unexport")
	s.open(west, "checkout", 0)
	s.open(central, "checkout", 1)
	s.answered("checkout", map[string]string{west.name: central.name})
	s.fails("would stop working in the other clusters", "unexport checkout -n "+s.namespace+" --context "+central.context)
	s.succeeds("no longer exported", "unexport checkout -n "+s.namespace+" --context "+west.context)
}
