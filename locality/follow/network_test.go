package follow

import (
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

func TestExclusionsDependOnWhetherAPathIsUpAndHasGateways(t *testing.T) {
	with := func(state catalog.PathState, gateways int) *catalog.Conditions {
		path := catalog.Path{State: state, Gateways: make([]netip.Addr, gateways)}
		return &catalog.Conditions{Topology: &catalog.Topology{Paths: map[string]catalog.Path{"eu": path}}}
	}
	if !SameExclusions(with(catalog.PathUp, 1), with(catalog.PathUp, 2)) {
		t.Error("a second gateway changes the exclusions")
	}
	if SameExclusions(with(catalog.PathUp, 1), with(catalog.PathDown, 1)) || SameExclusions(with(catalog.PathDown, 1), with(catalog.PathNoLocalGateway, 0)) {
		t.Error("the loss of a path or of its last gateway does not change the exclusions")
	}
}

func TestAServiceInANewRegionIsResolvedWithThatRegionsNetwork(t *testing.T) {
	c := catalog.New("us", "elsewhere")
	f := New(c, SameForClients)
	name := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	records := []catalog.Record{
		{Replica: &catalog.Replica{Name: "eu-0", Region: "eu", Cluster: "eu-1", Network: "gcp"}},
		{Set: &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: "eu-1", Service: name}}},
	}
	if err := c.Reset(catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
		t.Fatal(err)
	}
	if in, _ := f.Input(name, time.Now()); !in.Conditions.Topology.Remote("eu") { // the follower has not taken the change yet
		t.Error("the new region counts as part of this network")
	}
}
