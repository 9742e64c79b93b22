package publisher

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/test/support/suite"
)

// importEndpoints sets the number of endpoints of another region. Its sets share one slice.
func importEndpoints(t *testing.T, c *catalog.Catalog, n int) {
	t.Helper()
	snapshot := catalog.Snapshot{Region: "other", Version: catalog.Version{Epoch: 1, Seq: c.Version("other").Seq + 1}}
	for shared := make([]catalog.Endpoint, maxSetEndpoints); n > 0; n -= maxSetEndpoints {
		set := setOf("kube", "imported"+strings.Repeat("x", len(snapshot.Records)))
		set.Cluster, set.Endpoints = "other-1", shared[:min(n, len(shared))]
		snapshot.Records = append(snapshot.Records, catalog.Record{Set: &set})
	}
	if err := c.Reset(snapshot, time.Now()); err != nil {
		t.Fatal(err)
	}
}

// While the federation has more endpoints than it supports, a cluster may change its services, but may not add endpoints.
func TestLimitsRefuseOnlyGrowth(t *testing.T) {
	suite.Full.Require(t)
	const up = catalog.Healthy
	const refused, accepted = true, false
	p, _, gossip := publisherOfSources(t, "kube")
	publish := func(sets ...catalog.EndpointSet) {
		p.handleUpdate(p.Feeds[0], updateWith(sets...))
		p.reconcile(t.Context())
	}
	expectEndpoints := func(name string, want int, wantRefusal bool) {
		t.Helper()
		got := 0
		if set := p.set(serviceName(name)); set != nil {
			got = len(set.Endpoints)
		}
		refusal := p.Feeds[0].refusal()
		if got != want || strings.Contains(refusal, "at most 1,200,000 endpoints") != wantRefusal {
			t.Errorf("%s has %d endpoints, want %d; the refusal is %q", name, got, want, refusal)
		}
	}
	publish(setOf("kube", "a", up, up, up))
	// Another region takes the federation over the limit. Health still changes, but no endpoint is added.
	importEndpoints(t, p.Catalog, limits.MaxEndpoints+5)

	publish(setOf("kube", "a", catalog.Unhealthy, up, up, up), setOf("kube", "b", up))
	expectGossiped(t, gossip, endpointHealth{"e0", catalog.Unhealthy})
	expectEndpoints("a", 3, refused)
	expectEndpoints("b", 0, refused)

	// Renaming and shrinking are allowed, and growing again is not.
	publish(setOf("kube", "renamed", up, up, up))
	expectEndpoints("renamed", 3, accepted)
	publish(setOf("kube", "renamed", up, up))
	expectEndpoints("renamed", 2, accepted)

	publish(setOf("kube", "renamed", up, up, up, up))
	expectEndpoints("renamed", 2, refused)
	// The other region leaves room for exactly the four endpoints.
	importEndpoints(t, p.Catalog, limits.MaxEndpoints-4)
	p.reconcile(t.Context())
	expectEndpoints("renamed", 4, accepted)
}
