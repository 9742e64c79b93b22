package catalog

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"runtime"
	"strings"
	"testing"
)

func heapInUse() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // the second collection empties the sync.Pools
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// For each kind of record, the test decodes many copies of a delta and measures the heap per copy. Footprint's estimate must be
// within a factor of two of that.
func TestFootprintApproximatesHeapUse(t *testing.T) {
	set := func(endpoints int, ports map[string]uint16, p *Properties) Record {
		s := &EndpointSet{Properties: p}
		for i := range endpoints {
			s.Endpoints = append(s.Endpoints, Endpoint{
				ID: fmt.Sprint("checkout-7d4b9c-", i), Address: netip.MustParseAddr("10.0.0.1"), Zone: "eu-west-1a", Ports: ports, Health: Healthy,
			})
		}
		return Record{Set: s}
	}
	health := map[string]Health{}
	for i := range 5000 {
		health[fmt.Sprint("checkout-7d4b9c-", i)] = Healthy
	}
	long := strings.Repeat("x", 30_000)
	for name, r := range map[string]Record{
		"a few endpoints":      set(3, nil, nil),
		"many endpoints":       set(5000, nil, nil),
		"endpoints with ports": set(5000, map[string]uint16{"http": 8080}, nil),
		"annotations":          set(1, nil, &Properties{Annotations: map[string]string{"a": long}}),
		"health":               {Health: &HealthTable{Health: health}},
		"client networks":      {Cluster: &Cluster{Prefixes: make([]ClientPrefix, 4096)}},
		"an object":            {Object: &Object{Spec: json.RawMessage(`"` + long + `"`)}},
		"a region":             {Region: &Region{Intermediate: []byte(long)}},
		"a trust list":         {Trust: &Trust{List: []byte(long)}},
	} {
		delta := Delta{Upserts: []Record{r}}
		text, err := json.Marshal(delta)
		if err != nil {
			t.Fatal(err)
		}
		const totalBytes = 4 << 20 // so that nothing else on the heap matters
		copies := make([]Delta, 1+totalBytes/max(len(text), delta.Footprint()))
		before := heapInUse()
		for i := range copies {
			if err := json.Unmarshal(text, &copies[i]); err != nil {
				t.Fatal(name, err)
			}
		}
		heap := (heapInUse() - before) / len(copies)
		runtime.KeepAlive(text)
		if got := copies[0].Footprint(); got < heap/2 || got > heap*2 {
			t.Errorf("%s: expected about the %d bytes of heap, found %d", name, heap, got)
		}
	}
}
