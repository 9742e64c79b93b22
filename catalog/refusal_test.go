package catalog

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// ruleObject returns an export rule that allows the clusters to export the services. Without services, it returns a tombstone.
func ruleObject(name string, generation uint64, region string, services, clusters []string) Record {
	o := &Object{
		ObjectKey: ObjectKey{KindExportRule, name},
		Version:   ObjectVersion{Generation: generation, HLC: int64(generation), Region: region},
		Deleted:   services == nil,
	}
	if services != nil {
		o.Spec, _ = json.Marshal(ExportRule{services, clusters})
	}
	return Record{Object: o}
}

// ruleVersion identifies one write of an export rule. writer is a region.
type ruleVersion struct {
	name       string
	generation uint64
	writer     string
}

// allowOnly returns a rule that lets only the selected clusters export the services that match the pattern.
func (v ruleVersion) allowOnly(servicePattern string, clusters ...string) Record {
	return ruleObject(v.name, v.generation, v.writer, []string{servicePattern}, clusters)
}

func (v ruleVersion) allowNoCluster(servicePattern string) Record { return v.allowOnly(servicePattern) }

func deletedRule(name string, generation uint64, region string) Record {
	return ruleObject(name, generation, region, nil, nil)
}

// exporters returns the clusters that export shop/checkout, in order.
func exporters(c *Catalog) []string {
	var out []string
	if s := c.Service(checkout); s != nil {
		for _, b := range s.Backends {
			out = append(out, b.Set.Cluster)
		}
	}
	slices.Sort(out)
	return out
}

// twoRegionCatalog is a catalog of west, where the registry gives w1 to west and e1 to
// east, and both export shop/checkout.
func twoRegionCatalog(t *testing.T) (c *Catalog, publishInEast func(...Record)) {
	t.Helper()
	c = New("west", "west")
	registry := func(name string, clusters ...string) Record {
		return Record{Region: &Region{Name: name, Epoch: 1, Clusters: clusters}}
	}
	if err := resetWest(c, firstSeq, registry("west", "w1"), registry("east", "e1"), Record{Set: set("w1", "a")}); err != nil {
		t.Fatal(err)
	}
	seq := uint64(1)
	if err := c.Reset(Snapshot{
		Region:  "east",
		Version: Version{Epoch: 1, Seq: seq},
		Records: []Record{{Set: set("e1", "b")}},
	}, t0); err != nil {
		t.Fatal(err)
	}
	return c, func(records ...Record) {
		t.Helper()
		seq++
		if err := c.Apply(Delta{Region: "east", Version: Version{Epoch: 1, Seq: seq}, Upserts: records}, t0); err != nil {
			t.Fatal(err)
		}
	}
}

func wantExporters(t *testing.T, c *Catalog, want ...string) {
	t.Helper()
	if got := exporters(c); !slices.Equal(got, want) {
		t.Errorf("expected %v to export, found %v", want, got)
	}
}

// The clusters w1 (west) and e1 (east) export shop/checkout. A rule that allows only west removes e1's endpoints, and the catalog
// reports which rules refuse e1. Deleting the rules brings the endpoints back.
func TestRefusedSetReturnsWhenRuleIsDeleted(t *testing.T) {
	c, publishInEast := twoRegionCatalog(t)
	wantExporters(t, c, "e1", "w1")
	w := c.Watch()
	defer w.Close()
	w.Take() // discard the changes so far

	publishInEast(ruleVersion{name: "shop", generation: 1, writer: "east"}.allowOnly("shop/*", "region:west"))
	wantExporters(t, c, "w1")
	if ch := w.Take(); !slices.Equal(ch.Services, []ServiceName{checkout}) {
		t.Errorf("expected the watch to name the service, found %v", ch)
	}
	want := []Refusal{{Region: "east", SetKey: SetKey{Cluster: "e1", Service: checkout}, Rules: []string{"shop"}}}
	if diff := cmp.Diff(want, c.Refusals()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if diff := cmp.Diff(want, c.RefusalsOf(checkout)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if got := c.Refused("e1"); len(got) != 1 || got[checkout] != "shop" || len(c.Refused("w1")) > 0 {
		t.Errorf("expected the rule to refuse e1 and not w1, found %v and %v", got, c.Refused("w1"))
	}

	publishInEast(ruleVersion{name: "all", generation: 1, writer: "east"}.allowNoCluster("*/*")) // a second matching rule
	if ch := w.Take(); !slices.Equal(ch.Services, []ServiceName{checkout}) || c.Refused("e1")[checkout] != "all, shop" {
		t.Errorf("expected a change of the service and both rules to refuse e1, found %v and %v", ch, c.Refused("e1"))
	}
	publishInEast(ruleVersion{name: "other", generation: 1, writer: "east"}.allowNoCluster("bank/*"))
	if ch := w.Take(); len(ch.Services) > 0 {
		t.Errorf("expected a rule of other services to touch none, found %v", ch)
	}

	// Generation 2 of both matching rules deletes them.
	publishInEast(deletedRule("shop", 2, "east"), deletedRule("all", 2, "east"))
	wantExporters(t, c, "e1", "w1")
	if len(c.Refusals())+len(c.Refused("e1")) > 0 {
		t.Errorf("expected no refusals, found %v", c.Refusals())
	}
}

// A rule that allows no cluster refuses both exports of shop/checkout, so the service disappears from every listing.
func TestRefusedServiceIsAbsent(t *testing.T) {
	c, publishInEast := twoRegionCatalog(t)
	publishInEast(ruleVersion{name: "deny", generation: 1, writer: "east"}.allowNoCluster("*/*"))
	if s := c.Service(checkout); s != nil {
		t.Errorf("expected no service, found %v", s)
	}
	if got := len(c.Services()); got != 0 {
		t.Errorf("listed services: got %v, want 0", got)
	}
	if len(c.Backends("east", "e1")) > 0 || len(c.Exporting("east")) > 0 {
		t.Error("the refused export is still listed for east")
	}
	if len(c.Refusals()) != 2 {
		t.Errorf("expected both to be refused, found %v", c.Refusals())
	}
}

// Export rules hide a refused set from clients, but Published, Set and Exports still return it. The cluster's replica needs that to
// keep the set's health current, so that the health is right when the rule is deleted.
func TestRefusedSetStaysVisibleToItsOwner(t *testing.T) {
	c, publishInEast := twoRegionCatalog(t)
	publishInEast(Record{Cluster: &Cluster{Name: "e1"}}, ruleVersion{name: "deny", generation: 1, writer: "east"}.allowNoCluster("*/*"))
	// The clusters e1 (east) and w1 (west) each export shop/checkout with one endpoint. That of e1 is b.
	bFails := HealthChange{Service: checkout, Endpoint: "b", Health: Unhealthy, Version: HealthVersion{Epoch: 1, Tenure: 1, Seq: 1}}
	c.ApplyHealth(HealthDelta{Cluster: "e1", Changes: []HealthChange{bFails}}, t0)
	published := c.Published("east", "e1")
	if len(published) != 1 || published[0].Health[0] != Unhealthy || c.Set("east", SetKey{"e1", checkout}) != published[0].Set {
		t.Errorf("expected the set with the health that was gossiped, found %v", published)
	}
	if c.Set("west", SetKey{"e1", checkout}) != nil || len(c.Published("west", "e1")) > 0 {
		t.Error("expected no set of a cluster of another region")
	}
	count := 0
	c.Exports(func(region string, k SetKey) bool { count++; return true })
	if count != 2 {
		t.Errorf("expected two sets, found %d", count)
	}
	publishInEast(deletedRule("deny", 2, "east"))
	if got := healthOf(c); !slices.Equal(got, []Health{Unhealthy, Healthy}) {
		t.Errorf("expected the unhealthy endpoint of e1 and the healthy one of w1, found %v", got)
	}
}

// The clusters w1 (west) and e1 (east) export a service. Of the regions' copies of a rule, the highest generation applies.
// The copy of a removed region is ignored.
func TestExportRuleAppliesUntilReplacedOrRemoved(t *testing.T) {
	c, publishInEast := twoRegionCatalog(t)
	publishInEast(ruleVersion{name: "deny", generation: 2, writer: "east"}.allowOnly("*/*", "w1"))
	// West lags behind and still holds the previous version, which has no effect.
	previous := ruleVersion{name: "deny", generation: 1, writer: "west"}.allowOnly("*/*", "*")
	if err := c.Apply(Delta{Region: "west", Version: Version{Epoch: 1, Seq: 2}, Upserts: []Record{previous}}, t0); err != nil {
		t.Fatal(err)
	}
	wantExporters(t, c, "w1")
	// A newer version allows the same cluster by its region. It has no effect once its writer, east, is removed.
	publishInEast(ruleVersion{name: "deny", generation: 3, writer: "east"}.allowOnly("*/*", "region:west"))
	wantExporters(t, c, "w1")
	removed := Record{Region: &Region{Name: "east", Epoch: 1, Clusters: []string{"e1"}, Removed: true}}
	if err := c.Apply(Delta{Region: "west", Version: Version{Epoch: 1, Seq: 3}, Upserts: []Record{removed}}, t0); err != nil {
		t.Fatal(err)
	}
	if len(c.Refusals()) > 0 {
		t.Errorf("expected a removed region's rule to be void, found %v", c.Refusals())
	}
}

// The selector region:east means the clusters that the registry assigns to east now. At first east owns e1, and west owns w1.
func TestRegionSelectorFollowsRegistry(t *testing.T) {
	c, publishInEast := twoRegionCatalog(t)
	publishInEast(ruleVersion{name: "shop", generation: 1, writer: "east"}.allowOnly("shop/*", "region:east"))
	wantExporters(t, c, "e1")
	// The regions swap their clusters, so region:east no longer selects e1.
	moved := []Record{
		{Region: &Region{Name: "west", Epoch: 1, Clusters: []string{"e1"}}},
		{Region: &Region{Name: "east", Epoch: 1, Clusters: []string{"w1"}}},
		{Set: set("e1", "c")},
	}
	if err := c.Apply(Delta{Region: "west", Version: Version{Epoch: 1, Seq: 2}, Upserts: moved}, t0); err != nil {
		t.Fatal(err)
	}
	if got := c.Refused("e1"); got[checkout] != "shop" { // the value names the refusing rule
		t.Errorf("expected the set of e1, now of west, to be refused, found %v", got)
	}
}

// A rule that is malformed or invalid is not enforced, so both clusters keep exporting.
func TestExportRuleIsIgnoredIfUnreadable(t *testing.T) {
	c, publishInEast := twoRegionCatalog(t)
	for i, spec := range []string{`{`, `{"services":["**"]}`, `{"services":[]}`, `{"services":["*/*"],"clusters":[1]}`} {
		o := &Object{
			ObjectKey: ObjectKey{KindExportRule, "new"},
			Version:   ObjectVersion{Generation: uint64(i + 1), Region: "east"},
			Spec:      json.RawMessage(spec),
		}
		publishInEast(Record{Object: o})
		wantExporters(t, c, "e1", "w1")
	}
}

// Sets, rules, tombstones and the registry arrive in any order and in any batches. The result must match a reference
// implementation.
func TestRefusalsDoNotDependOnTheOrderOfArrival(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		clusters := []string{"c1", "c2", "d1"}
		regions := map[string]string{"c1": "west", "c2": "east", "d1": "east"}
		records := map[string][]Record{}

		// Each cluster exports a random subset of two services.
		for _, cluster := range clusters {
			for _, name := range []string{"api", "web"} {
				if rapid.Bool().Draw(t, cluster+name) {
					s := set(cluster, "x")
					s.Service.Name = name
					records[regions[cluster]] = append(records[regions[cluster]], Record{Set: s})
				}
			}
		}
		rules := drawRules(t, records) // adds random rules to records, and returns those in force
		c := New("west", "west")
		registry := []Record{
			{Region: &Region{Name: "west", Epoch: 1, Clusters: []string{"c1"}}},
			{Region: &Region{Name: "east", Epoch: 1, Clusters: []string{"c2", "d1"}}},
		}
		for _, region := range rapid.Permutation([]string{"west", "east"}).Draw(t, "regions") {
			deliver(t, c, region, records[region], registry)
		}

		// A service must have exactly the clusters that export it and are allowed to. Every other export must be listed as refused.
		for _, name := range []string{"api", "web"} {
			var want []string
			for _, cluster := range clusters {
				key := RecordKey("set/" + cluster + "/shop/" + name)
				exported := c.records.regions[regions[cluster]].records[key] != nil
				allowed := referenceAllows(rules, regions[cluster], cluster, name)
				if exported && allowed {
					want = append(want, cluster)
				}
				if _, refused := c.Refused(cluster)[ServiceName{"shop", name}]; refused != (exported && !allowed) {
					t.Fatalf("%s of %s with %v: expected refused %v, found %v", name, cluster, rules, exported && !allowed, refused)
				}
			}
			var got []string
			if s := c.Service(ServiceName{"shop", name}); s != nil {
				for _, b := range s.Backends {
					got = append(got, b.Set.Cluster)
				}
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Fatalf("%s with %v: expected %v, found %v", name, rules, want, got)
			}
		}
	})
}

// drawRules adds export rules to the records of both regions, each overwritten once,
// and returns those that are in force.
func drawRules(t *rapid.T, records map[string][]Record) map[string]ExportRule {
	rules := map[string]ExportRule{}
	for i := range rapid.IntRange(0, 4).Draw(t, "rules") {
		name := fmt.Sprintf("r%d", i)
		rule := ExportRule{
			Services: rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"*/*", "shop/api", "shop/w*", "*/web", "s*/*"}), 1, 2, rapid.ID[string]).Draw(t, "services"),
			Clusters: rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"c1", "c*", "*1", "region:east", "region:west"}), 0, 2, rapid.ID[string]).Draw(t, "clusters"),
		}
		in := rapid.SampledFrom([]string{"west", "east"})
		old := in.Draw(t, "old")
		records[old] = append(records[old], ruleObject(name, 1, old, []string{"*/*"}, nil))
		var last Record
		writer := in.Draw(t, "writer")
		if rapid.Bool().Draw(t, "deleted") {
			last = deletedRule(name, 2, writer)
		} else {
			last = ruleObject(name, 2, writer, rule.Services, rule.Clusters)
			rules[name] = rule
		}
		for _, holder := range []string{"west", "east"} { // each region adopts it
			records[holder] = append(records[holder], last)
		}
	}
	return rules
}

// deliver applies a region's records in random order and batches, and for west also the registry. Versions of the same record keep
// their order.
func deliver(t *rapid.T, c *Catalog, region string, records, registry []Record) {
	if region == "west" {
		records = slices.Concat(registry, records)
	}
	if err := c.Reset(Snapshot{Region: region, Version: Version{Epoch: 1, Seq: 1}}, t0); err != nil {
		t.Fatal(err)
	}
	order := rapid.Permutation(indexes(len(records))).Draw(t, "order of "+region)
	held := map[RecordKey]uint64{}
	for n, i := range order {
		r := records[i]
		if o := r.Object; o != nil {
			if held[r.Key()] > o.Version.Generation {
				r = Record{} // Raft keeps the newest only
			} else {
				held[r.Key()] = o.Version.Generation
			}
		}
		d := Delta{Region: region, Version: Version{Epoch: 1, Seq: uint64(n + 2)}}
		if !reflect.DeepEqual(r, Record{}) {
			d.Upserts = []Record{r}
		}
		if err := c.Apply(d, t0); err != nil {
			t.Fatal(err)
		}
	}
}

// referenceAllows is the reference implementation of export rules for the patterns in this test.
func referenceAllows(rules map[string]ExportRule, region, cluster, service string) bool {
	names := map[string]bool{"*/*": true, "s*/*": true, "shop/api": service == "api", "shop/w*": service == "web", "*/web": service == "web"}
	allows := map[string]bool{
		"c1":          cluster == "c1",
		"c*":          cluster[0] == 'c',
		"*1":          cluster[1] == '1',
		"region:east": region == "east",
		"region:west": region == "west",
	}
	named := false
	for _, r := range rules {
		if !slices.ContainsFunc(r.Services, func(s string) bool { return names[s] }) {
			continue
		}
		named = true
		if slices.ContainsFunc(r.Clusters, func(s string) bool { return allows[s] }) {
			return true
		}
	}
	return !named
}

// BenchmarkRuleChangeAmong100kServices measures one change of the rules, of
// which there are 300, that takes 1,000 services away and gives them back.
func BenchmarkRuleChangeAmong100kServices(b *testing.B) {
	c := New("west", "west")
	var records []Record
	for i := range 100_000 {
		s := set("w1", "a")
		s.Service = ServiceName{fmt.Sprintf("ns%d", i%100), fmt.Sprintf("s%d", i)}
		records = append(records, Record{Set: s})
	}
	for i := range 300 {
		records = append(records, ruleObject(fmt.Sprintf("r%d", i), 1, "west", []string{fmt.Sprintf("ns%d/*", i), "*/tool-*"}, []string{"region:west"}))
	}
	if err := resetWest(c, firstSeq, records...); err != nil {
		b.Fatal(err)
	}
	seq := uint64(1)
	for b.Loop() {
		seq++
		clusters := [][]string{nil, {"w1"}}[seq%2]
		if err := c.Apply(Delta{
			Region:  "west",
			Version: Version{Epoch: 1, Seq: seq},
			Upserts: []Record{ruleObject("r7", seq, "west", []string{"ns7/*"}, clusters)},
		}, t0); err != nil {
			b.Fatal(err)
		}
	}
}
