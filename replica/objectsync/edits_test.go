package objectsync

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

// moveToLostCluster lets the cluster "lost" write an object, which is then older than any of this cluster.
func (h *harness) moveToLostCluster(kind, name, spec string) {
	h.apply(kind, "shop/"+name, spec)
	h.settle()
	all := h.catalog.Objects()
	own := all[slices.IndexFunc(all, func(o *catalog.Object) bool { return o.Name == cluster+"/shop/"+name })]
	exported := setOf(serviceName("shop/checkout"), false)
	exported.Set.Cluster = "lost"
	h.mu.Lock()
	h.commit("", catalog.Delta{Upserts: []catalog.Record{{Cluster: &catalog.Cluster{Name: "lost"}}, exported}})
	h.putObject("", catalog.ObjectKey{Kind: own.Kind, Name: "lost/shop/" + name}, own.Spec)
	h.mu.Unlock()
	h.remove(kind, "shop/"+name)
	h.settle()
}

func TestEditWinsOverTheOlderCopyOfAnotherCluster(t *testing.T) {
	const timeout = "{targetRefs: [{kind: Service, name: checkout}], timeouts: {request: "
	orderIsEast := func(h *harness) { h.expectRegionOrder("east") }
	for name, c := range map[string]struct {
		kind, theirs, spec, edited string
		expect                     func(*harness)
	}{
		"a ResolutionPolicy": {resolutionPolicy, "mine", westThenEast, "{service: checkout, regionOrder: [east]}", orderIsEast},
		"with another name":  {resolutionPolicy, "theirs", westThenEast, "{service: checkout, regionOrder: [east]}", orderIsEast},
		"a route":            {"HTTPRoute", "mine", split(onImport, 10), split(onImport, 20), func(h *harness) { h.expectWeight(20) }},
		"a TrafficPolicy": {"TrafficPolicy", "mine", timeout + "1s}}", timeout + "7s}}", func(h *harness) {
			got := must.Get(json.Marshal(h.catalog.Service(serviceName("shop/checkout")).Traffic.Policy.Timeouts))
			if !bytes.Contains(got, []byte("7s")) {
				h.Errorf("got %s", got)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, conditions{}, func(h *harness) {
				h.moveToLostCluster(c.kind, c.theirs, c.spec)
				for _, spec := range []string{c.spec, c.edited, c.spec, c.edited} {
					h.apply(c.kind, "shop/mine", spec)
					h.settle()
					if spec == c.edited {
						c.expect(h)
					}
				}
				h.takeEvents()
				h.export("shop/other", false) // causes another plan
				h.settle()
				h.expectEvents()
			})
		})
	}
}

// A cluster that joins may have an outdated policy, and a deletion in one cluster says nothing about the others.
func TestOnlyAnEditDisplacesAnotherClustersPolicy(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.moveToLostCluster(resolutionPolicy, "theirs", westThenEast)
		h.expectRegionOrder("west", "east")
		for _, spec := range []string{"{service: checkout}", "{service: checkout, regionOrder: [east]}"} {
			h.apply(resolutionPolicy, "shop/never-equal", spec)
			h.settle()
			h.expectRegionOrder("west", "east")
		}
		theirs := h.catalog.Object(catalog.ObjectKey{Kind: catalog.KindClusterPolicy, Name: "lost/shop/theirs"})
		h.store(catalog.ObjectKey{Kind: theirs.Kind, Name: "lost/shop/outdated"}, theirs.Spec)
		h.apply(resolutionPolicy, "shop/outdated", "{service: checkout}")
		h.settle()
		h.expectRegionOrder("west", "east")
	})
}
