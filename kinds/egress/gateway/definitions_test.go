package gateway

import (
	"maps"
	"testing"

	"github.com/federator/federator/catalog"
)

func TestInEffectPrefersTheOperatorAndThenTheOldestCluster(t *testing.T) {
	spec := func(namespace string) string {
		return `{"namespaces":["` + namespace + `"],"regions":[{"name":"west","exitAddresses":["203.0.113.7"]}]}`
	}
	object := func(kind catalog.ObjectKind, name, region, spec string) *catalog.Object {
		return &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Version: catalog.ObjectVersion{Region: region}, Spec: []byte(spec)}
	}
	copied := func(cluster, region, year string) *catalog.Object {
		return object(CopiedAs, cluster+"/exit", region, `{"createdAt":"`+year+`-01-01T00:00:00Z","spec":`+spec(cluster)+`}`)
	}
	regions := map[string]string{"west-1": "west", "east-1": "east"}
	older, newer, applied := copied("west-1", "west", "2020"), copied("east-1", "east", "2021"), object(StoredAs, "exit", "east", spec("applied"))
	deleted := copied("west-1", "west", "2020")
	deleted.Deleted = true
	for name, c := range map[string]struct {
		objects []*catalog.Object
		want    map[string]string
	}{
		"two clusters":              {[]*catalog.Object{newer, older}, map[string]string{"exit": "west-1"}},
		"an operator":               {[]*catalog.Object{newer, older, applied}, map[string]string{"exit": "applied"}},
		"the older one is deleted":  {[]*catalog.Object{newer, deleted}, map[string]string{"exit": "east-1"}},
		"written by another region": {[]*catalog.Object{copied("west-1", "east", "2020")}, nil},
		"a cluster that has left":   {[]*catalog.Object{copied("north-1", "north", "2019")}, nil},
	} {
		got := map[string]string{}
		for name, g := range InEffect(c.objects, regions) {
			got[name] = g.Namespaces[0]
		}
		if !maps.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
