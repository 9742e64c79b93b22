package catalog

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"
)

var t1 = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func setRecordOf(cluster, service string, ids ...string) Record {
	set := &EndpointSet{SetKey: SetKey{Cluster: cluster, Service: ServiceName{Namespace: "n", Name: service}}}
	for _, id := range ids {
		set.Endpoints = append(set.Endpoints, Endpoint{ID: id, Weight: 1, Health: Healthy})
	}
	return Record{Set: set}
}

// write applies one change, or the first snapshot.
func write(t *testing.T, c *Catalog, region string, records ...Record) {
	t.Helper()
	v := c.Version(region)
	var err error
	v.Seq++
	if v.Epoch == 0 {
		v.Epoch = 1
		err = c.Reset(Snapshot{Region: region, Version: v, Records: records}, t1)
	} else {
		err = c.Apply(Delta{Region: region, Version: v, Upserts: records}, t1)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// indexedAndScanned returns a cluster's services according to the index, and according to a full scan.
func indexedAndScanned(c *Catalog, region, cluster string) (index, walk []string) {
	for _, b := range c.Backends(region, cluster) {
		index = append(index, b.Set.Service.Name)
	}
	for _, s := range c.Services() {
		for _, b := range s.Backends {
			if b.Region == region && b.Set.Cluster == cluster {
				walk = append(walk, s.Name.Name)
			}
		}
	}
	slices.Sort(index)
	return index, walk
}

// Backends answers from an index, which must agree with a full scan after every change. In the region "away", cluster x exports the
// services a and b, and cluster y exports a. The authority "home" publishes the registry, which says which clusters away owns.
func TestBackendsIndexFollowsChanges(t *testing.T) {
	c := New("home", "home")
	registry := func(region string, clusters ...string) Record {
		return Record{Region: &Region{Name: region, Epoch: 1, Clusters: clusters}}
	}
	// want lists the services of the cluster. There are none once the registry says that the region does not own it.
	expect := func(step, region, cluster string, want ...string) {
		t.Helper()
		index, walk := indexedAndScanned(c, region, cluster)
		if !slices.Equal(index, want) || !slices.Equal(walk, want) {
			t.Errorf("%s: expected %v of %s, found %v by the index and %v by a walk", step, want, cluster, index, walk)
		}
	}
	write(t, c, "away", setRecordOf("x", "a", "1"), setRecordOf("x", "b", "1"), setRecordOf("y", "a", "1"))
	expect("before the registry", "away", "x", "a", "b")
	write(t, c, "home", registry("home", "h"), registry("away", "x"))
	expect("the region owns only x", "away", "x", "a", "b")
	expect("the region owns only x", "away", "y")
	write(t, c, "home", registry("away", "x", "y"))
	expect("the region also owns y", "away", "y", "a")
	gone := setRecordOf("x", "a")
	if err := c.Apply(Delta{Region: "away", Version: Version{Epoch: 1, Seq: 2}, Deletes: []RecordKey{gone.Key()}}, t1); err != nil {
		t.Fatal(err)
	}
	expect("a deleted set", "away", "x", "b")
	removed := registry("away", "x", "y")
	removed.Region.Removed = true
	write(t, c, "home", removed)
	expect("a removed region", "away", "x")
	c.Forget("away")
	if clusters := c.Exporting("away"); len(clusters) != 0 {
		t.Errorf("a forgotten region exports %v", clusters)
	}
}

func healthDeltaOf(service, endpoint string, v HealthVersion) HealthDelta {
	return HealthDelta{Cluster: "k", Changes: []HealthChange{
		{Service: ServiceName{Namespace: "n", Name: service}, Endpoint: endpoint, Health: Unhealthy, Version: v},
	}}
}

// If a change from an impossible epoch were stored, it would outrank every genuine change of that endpoint.
func TestApplyHealthIgnoresFutureEpoch(t *testing.T) {
	c := New("home", "home")
	write(t, c, "home", Record{Cluster: &Cluster{Name: "k"}}, setRecordOf("k", "a", "e"))
	// The region is in epoch 1. Both changes are for endpoint e of service a, and differ only in the epoch. ApplyHealth returns the
	// changes that it accepts.
	c.ApplyHealth(healthDeltaOf("a", "e", HealthVersion{Epoch: ^uint64(0), Tenure: 256, Seq: 1}), t1)
	if len(c.ApplyHealth(healthDeltaOf("a", "e", HealthVersion{Epoch: 1, Tenure: 256, Seq: 1}), t1)) != 1 {
		t.Error("a genuine health change was not reported as new")
	}
}

// Gossip about endpoints that do not exist is kept only up to maxOverlay changes. Even then, a change of the existing endpoint e
// must be accepted. All unconfirmed changes are dropped after healthRetention.
func TestApplyHealthLimitsUnknownEndpoints(t *testing.T) {
	c := New("home", "home")
	write(t, c, "home", Record{Cluster: &Cluster{Name: "k"}}, setRecordOf("k", "a", "e"))
	version := HealthVersion{Epoch: 1, Tenure: 256} // 256 is the tenure of a cluster's first health owner
	for i := range maxOverlay + 10 {
		version.Seq++
		c.ApplyHealth(healthDeltaOf("nobody", fmt.Sprint(i), version), t1)
	}
	if n := c.PendingCount("k"); n != maxOverlay {
		t.Errorf("expected %d changes of unknown endpoints, found %d", maxOverlay, n)
	}
	version.Seq++
	if len(c.ApplyHealth(healthDeltaOf("a", "e", version), t1)) != 1 {
		t.Error("there is no room for the health change of a known endpoint")
	}
	if v := c.NewestHealth("k"); v != version {
		t.Errorf("expected %s as the newest version, found %s", version, v)
	}
	// Expiry has two steps: a change stops taking effect after HealthLapse, and is deleted after healthRetention.
	c.Advance(t1.Add(HealthLapse))
	c.Advance(t1.Add(healthRetention))
	if n := c.PendingCount("k"); n != 0 {
		t.Errorf("%d changes remain after healthRetention, want none", n)
	}
}

// Clusters in separate networks often use the same pod CIDR. A replica in region m attributes such a CIDR to its own region if it can.
// Otherwise, and among zones, the first name in alphabetical order wins.
func TestSharedPrefixBelongsToLocalRegion(t *testing.T) {
	shared := netip.MustParsePrefix("10.244.0.0/24")
	const noZone = ""
	cluster := func(name, zone string) Record {
		return Record{Cluster: &Cluster{Name: name, Prefixes: []ClientPrefix{{Prefix: shared, Zone: zone}}}}
	}
	for range 20 { // repeat, because map iteration is random
		c := New("m", "elsewhere") // the local region, and an authority region that plays no part

		// Only the regions a and z use the CIDR.
		write(t, c, "a", cluster("a-1", noZone))
		write(t, c, "z", cluster("z-1", noZone))
		if at := c.Conditions().Prefixes[shared]; at != (Locality{Region: "a"}) {
			t.Fatalf("placed in %v, expected the first region by name", at)
		}

		// The local region uses it too, in its zones b and a.
		write(t, c, "m", cluster("m-1", "b"), cluster("m-2", "a"))
		cond := c.Conditions()
		if at := cond.Prefixes[shared]; at != (Locality{Region: "m", Zone: "a"}) {
			t.Fatalf("placed in %v, expected the own region, and its first zone", at)
		}
		if len(cond.Networks) != 4 || cond.Networks["z-1"][0].Prefix != shared || cond.Networks["m-1"][0].Zone != "b" {
			t.Fatalf("got the networks %v, want each of the four clusters to keep its own entry", cond.Networks)
		}
	}
}
