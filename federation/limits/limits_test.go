package limits

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// expectRefusal checks that err is nil if want is empty, and otherwise a refusal that contains want.
func expectRefusal(t *testing.T, name string, err error, want string) {
	t.Helper()
	if want == "" && err != nil || want != "" && (!errors.Is(err, ErrReached) || !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: got %v, want %q", name, err, want)
	}
}

func TestJoinsAtTheLimits(t *testing.T) {
	region := Join{NewRegion: true, NewCluster: true, NewReplica: true}
	cluster := Join{NewCluster: true, NewReplica: true}
	tenth := Join{NewReplica: true, LiveInCluster: fullCluster}
	beyond := Usage{Regions: 2 * MaxRegions, Clusters: 2 * MaxClusters, Replicas: 2 * MaxReplicas, RegionReplicas: 2 * MaxRegionReplicas, Objects: 2 * MaxObjects}
	for name, c := range map[string]struct {
		usage Usage
		join  Join
		want  string
	}{
		"the last region":                    {Usage{Regions: MaxRegions - 1}, region, ""},
		"one region too many":                {Usage{Regions: MaxRegions}, region, "at most 120 regions in a federation; check whether an existing region"},
		"a cluster at the limit of regions":  {Usage{Regions: MaxRegions}, cluster, ""},
		"the last cluster":                   {Usage{Clusters: MaxClusters - 1}, cluster, ""},
		"one cluster too many":               {Usage{Clusters: MaxClusters}, cluster, "500 clusters"},
		"a region brings a cluster too many": {Usage{Clusters: MaxClusters}, region, "500 clusters"},
		"the last replica":                   {Usage{Replicas: MaxReplicas - 1, RegionReplicas: MaxRegionReplicas - 1}, tenth, ""},
		"one replica too many":               {Usage{Replicas: MaxReplicas}, tenth, "1,000 replicas in a federation"},
		"one too many in the region":         {Usage{RegionReplicas: MaxRegionReplicas}, cluster, "128 replicas in a region"},
		"a region beside a full one":         {Usage{RegionReplicas: MaxRegionReplicas}, region, ""},
		"the objects fit one more region":    {Usage{Regions: 99, Objects: 5000}, region, ""},
		"the objects do not":                 {Usage{Regions: 99, Objects: 5001}, region, "with 100 regions, there can be at most 5,000 routes and policies"},
		"a replacement beyond all limits":    {beyond, Join{NewReplica: true, LiveInCluster: fullCluster - 1}, ""},
		"a repeated join beyond all limits":  {beyond, Join{LiveInCluster: 200}, ""},
	} {
		expectRefusal(t, name, c.usage.CheckJoin(c.join), c.want)
	}
}

func TestServiceChangesAtTheLimits(t *testing.T) {
	beyond := Size{2 * MaxServices, 2 * MaxEndpoints}
	for name, c := range map[string]struct {
		size, change Size
		want         string
	}{
		"the last of both":              {Size{MaxServices - 1, MaxEndpoints - 10}, Size{1, 10}, ""},
		"one service too many":          {Size{MaxServices, 0}, Size{1, 0}, "250,000 exported services"},
		"one endpoint too many":         {Size{0, MaxEndpoints - 10}, Size{1, 11}, "1,200,000 endpoints"},
		"endpoints when services ended": {Size{MaxServices, 0}, Size{0, 5}, ""},
		"the same size beyond":          {beyond, Size{}, ""},
		"shrinking beyond":              {beyond, Size{-1, -1}, ""},
	} {
		expectRefusal(t, name, c.size.Check(c.change), c.want)
	}
}

func TestObjectsAtTheLimit(t *testing.T) {
	regions := func() []string { return make([]string, 1000) } // which makes the limit 500
	policy := func(i int) catalog.ObjectKey {
		return catalog.ObjectKey{Kind: catalog.KindPolicy, Name: fmt.Sprint("shop/s", i)}
	}
	withPolicies := func(n int) *catalog.Catalog {
		snapshot := catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 1, Seq: 1}}
		add := func(key catalog.ObjectKey, deleted bool) {
			o := &catalog.Object{ObjectKey: key, Version: catalog.ObjectVersion{Generation: 1, Region: "eu"}, Spec: []byte("{}"), Deleted: deleted}
			snapshot.Records = append(snapshot.Records, catalog.Record{Object: o})
		}
		for i := range n {
			add(policy(i), false)
		}
		add(policy(-1), true)
		add(catalog.ObjectKey{Kind: catalog.KindOperator, Name: "alice"}, false)
		c := catalog.New("eu", "eu")
		if err := c.Reset(snapshot, time.Now()); err != nil {
			t.Fatal(err)
		}
		return c
	}
	put := func(i int) state.Command { return &state.PutObject{ObjectKey: policy(i)} }
	remove := func(i int) state.Command { return &state.PutObject{ObjectKey: policy(i), Deleted: true} }
	for name, c := range map[string]struct {
		stored int
		cmd    state.Command
		want   string
	}{
		"the last one":             {499, put(9999), ""},
		"one too many":             {500, put(9999), "policy/shop/s9999 cannot be created: there can be at most 500 routes and policies"},
		"one that was deleted":     {500, put(-1), "cannot be created"},
		"a change beyond":          {600, put(0), ""},
		"a deletion beyond":        {600, remove(9999), ""},
		"an evacuation beyond":     {600, &state.PutObject{ObjectKey: catalog.ObjectKey{Kind: catalog.KindEvacuation, Name: "eu"}}, ""},
		"a file that fits":         {498, state.Batch(put(0), put(9998), put(9999)), ""},
		"a file with one too many": {499, state.Batch(put(0), put(9998), put(9999)), "policy/shop/s9999 cannot be created"},
		"a file that replaces one": {600, state.Batch(put(9999), remove(0)), ""},
	} {
		expectRefusal(t, name, CheckObjects(withPolicies(c.stored), regions, c.cmd), c.want)
	}
}

func drawSet(t *rapid.T, name catalog.ServiceName) *catalog.EndpointSet {
	set := &catalog.EndpointSet{SetKey: catalog.SetKey{Service: name}}
	for _, id := range rapid.SliceOfNDistinct(rapid.IntRange(0, 7), 0, 6, rapid.ID).Draw(t, "endpoints") {
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{ID: fmt.Sprint(id)})
	}
	return set
}

func TestFitKeepsWhatIsPublishedAndStaysWithinTheLimits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := Size{MaxServices + rapid.IntRange(-4, 2).Draw(t, "services"), MaxEndpoints + rapid.IntRange(-12, 4).Draw(t, "endpoints")}
		published := map[catalog.ServiceName]*catalog.EndpointSet{}
		var desired []*catalog.EndpointSet
		for i := range rapid.IntRange(1, 5).Draw(t, "sets") {
			name := catalog.ServiceName{Namespace: "shop", Name: fmt.Sprint(i)}
			desired = append(desired, drawSet(t, name))
			if rapid.Bool().Draw(t, "published") {
				published[name] = drawSet(t, name)
			}
		}
		refused, result := map[catalog.ServiceName]bool{}, map[catalog.ServiceName]*catalog.EndpointSet{}
		var change Size
		for _, set := range size.Fit(desired, published, Size{}, func(name catalog.ServiceName, _ error) { refused[name] = true }) {
			result[set.Service] = set
			change.Replace(published[set.Service], set)
		}
		if err := size.Check(change); err != nil {
			t.Fatalf("the result adds %+v: %v", change, err)
		}
		for _, want := range desired {
			old, got := published[want.Service], result[want.Service]
			if (got != want) != refused[want.Service] {
				t.Fatalf("%s is changed: %t, and reported: %t", want.Service, got != want, refused[want.Service])
			}
			if old == nil {
				continue
			}
			if got == nil || len(got.Endpoints) < min(len(old.Endpoints), len(want.Endpoints)) {
				t.Fatalf("%v became %v, although the source has %v", old, got, want)
			}
			for id := range 8 {
				has := func(s *catalog.EndpointSet) bool {
					return slices.ContainsFunc(s.Endpoints, func(e catalog.Endpoint) bool { return e.ID == fmt.Sprint(id) })
				}
				if has(got) && !has(want) || has(old) && has(want) && !has(got) {
					t.Fatalf("endpoint %d: %v became %v, and the source has %v", id, old, got, want)
				}
			}
		}
	})
}
