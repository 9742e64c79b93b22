package translate_test

import (
	"cmp"
	"encoding/json"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/source/file"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

const federationFile = "testdata/federation.yaml"

// goldenCase is the first document of an input. testdata/README.md describes its fields.
type goldenCase struct {
	Clients   []string                   `json:"clients"`
	Identity  string                     `json:"identity"`
	UserAgent string                     `json:"userAgent"`
	Zone      string                     `json:"zone"`
	Listeners []string                   `json:"listeners"`
	Proxy     xdsenvoy.Proxy             `json:"proxy"`
	Signals   bool                       `json:"signals"`
	Regions   map[string]json.RawMessage `json:"regions"`
	Networks  map[string]string          `json:"networks"`
	Unhealthy []netip.Addr               `json:"unhealthy"`
	Stored    []storedObject             `json:"stored"`
	Dials     []netip.AddrPort           `json:"dials"`
	Egress    sidecar.Egress             `json:"egress"`

	name string
	// objects are the other documents.
	objects string
	// released gives the client the bootstrap of the last release.
	released bool
}

// storedObject is an object that "federator apply" does not write.
type storedObject struct {
	Kind   catalog.ObjectKind `json:"kind"`
	Name   string             `json:"name"`
	Region string             `json:"region"`
	Spec   json.RawMessage    `json:"spec"`
}

func (c *goldenCase) file(kind string) string { return "testdata/" + c.name + "." + kind + ".yaml" }

func readCases(t *testing.T) (cases []*goldenCase) {
	defaults, err := os.ReadFile(federationFile)
	must.OK(t, err)
	inputs, err := filepath.Glob("testdata/*.in.yaml")
	must.OK(t, err)
	for _, input := range inputs {
		text, err := os.ReadFile(input)
		must.OK(t, err)
		header, objects, _ := strings.Cut(string(text), "\n---\n")
		c := &goldenCase{name: strings.TrimSuffix(filepath.Base(input), ".in.yaml"), objects: objects}
		must.OK(t, yaml.UnmarshalStrict(defaults, c))
		must.OK(t, yaml.UnmarshalStrict([]byte(header), c))
		cases = append(cases, c)
	}
	return cases
}

// catalog returns what a replica of the region west knows.
func (c *goldenCase) catalog(t *testing.T) *catalog.Catalog {
	const west = xdsserver.Region
	records := map[string][]catalog.Record{}
	var lanes []catalog.Lane
	for _, region := range slices.Sorted(maps.Keys(c.Regions)) {
		cluster := region + "-1"
		records[west] = append(records[west], catalog.Record{Region: &catalog.Region{Name: region, Epoch: 1, Clusters: []string{cluster}}})
		records[region] = append(records[region],
			catalog.Record{Cluster: &catalog.Cluster{Name: cluster}},
			catalog.Record{Replica: &catalog.Replica{Name: "a", Region: region, Network: c.Networks[region]}},
		)
		for _, set := range c.sets(t, region) {
			records[region] = append(records[region], catalog.Record{Set: set})
			if c.Networks[region] != c.Networks[west] {
				lanes = withLanes(lanes, set)
			}
		}
	}
	objects := append(c.applied(t), c.Stored...)
	if len(lanes) > 0 {
		page := catalog.LanePageKey(west, lanes[0].Page())
		spec, err := json.Marshal(catalog.LanePage{Lanes: lanes})
		must.OK(t, err)
		objects = append(objects, storedObject{Kind: page.Kind, Name: page.Name, Spec: spec})
	}
	for _, o := range objects {
		region := cmp.Or(o.Region, west)
		records[region] = append(records[region], catalog.Record{Object: &catalog.Object{
			ObjectKey: catalog.ObjectKey{Kind: o.Kind, Name: o.Name},
			Spec:      o.Spec,
			Version:   catalog.ObjectVersion{Generation: 1, HLC: time.Now().UnixNano(), Region: region},
		}})
	}
	known := catalog.New(west, west)
	for _, region := range append([]string{west}, slices.Sorted(maps.Keys(records))...) {
		must.OK(t, known.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records[region]}, time.Now()))
	}
	known.SetGatewayHealth(map[string]catalog.GatewayHealth{"g": {State: catalog.GatewayReady, Reaches: map[string]bool{"east": true}}})
	return known
}

func (c *goldenCase) sets(t *testing.T, region string) (sets []*catalog.EndpointSet) {
	services, err := file.Parse(c.Regions[region], region+"-1")
	must.OK(t, err)
	for _, set := range services.Sets {
		for i := range set.Endpoints {
			e := &set.Endpoints[i]
			e.Slot = uint8(i + 1)
			if slices.Contains(c.Unhealthy, e.Address) {
				e.Health = catalog.Unhealthy
			}
		}
		sets = append(sets, &set)
	}
	return sets
}

// withLanes adds a lane for each port and endpoint of a set.
func withLanes(lanes []catalog.Lane, set *catalog.EndpointSet) []catalog.Lane {
	for _, p := range set.Ports {
		for _, e := range set.Endpoints {
			lanes = append(lanes, catalog.Lane{
				Number:     uint16(catalog.FirstLanePort + 2*len(lanes)),
				LaneTarget: catalog.LaneTarget{SetKey: set.SetKey, Port: p.Number, Slot: e.Slot},
				State:      catalog.LaneOpen,
			})
		}
	}
	return lanes
}

// applied returns the objects as "federator apply" stores them.
func (c *goldenCase) applied(t *testing.T) (objects []storedObject) {
	if c.objects == "" {
		return nil
	}
	l := &kinds.Loader{Kinds: builtin.Kinds()}
	l.Load(c.file("in"), []byte(c.objects), func(string) ([]byte, error) { return nil, fs.ErrNotExist })
	if len(l.Errors) > 0 {
		t.Fatal(l.Errors)
	}
	for _, o := range l.Objects {
		objects = append(objects, storedObject{Kind: o.Kind.StoredAs, Name: o.Name, Spec: o.Spec})
	}
	return objects
}
