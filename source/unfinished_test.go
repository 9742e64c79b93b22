package source

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

func drawSet(t *rapid.T, label string) catalog.EndpointSet {
	s := set("a")
	s.Ports = nil
	for _, name := range rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"http", "dns", "admin"}), 0, 3, rapid.ID).Draw(t, label+" ports") {
		s.Ports = append(s.Ports, catalog.Port{Name: name, Protocol: catalog.TCP, Number: rapid.Uint16Range(80, 83).Draw(t, label+" number")})
	}
	if len(s.Ports) > 0 && rapid.Bool().Draw(t, label+" check") {
		s.Check = &catalog.Check{Kind: catalog.CheckTCP, Port: s.Ports[0].Name}
	}
	for _, id := range rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"e1", "e2", "e3", "e4"}), 0, 4, rapid.ID).Draw(t, label+" endpoints") {
		s.Endpoints = append(s.Endpoints, catalog.Endpoint{ID: id, Weight: rapid.Uint32Range(1, 3).Draw(t, label+" weight")})
	}
	return s
}

func TestWhatAnUnfinishedSetLacksOutlastsAndWhatItSaysCounts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		published, said := drawSet(t, "published"), drawSet(t, "said")
		got := Outlast(said, &published, 100)
		weights := map[string]uint32{}
		for _, e := range published.Endpoints {
			weights[e.ID] = e.Weight
		}
		for _, e := range said.Endpoints {
			weights[e.ID] = e.Weight
		}
		for _, e := range got.Endpoints {
			if weights[e.ID] != e.Weight {
				t.Fatalf("endpoint %s has weight %d, expected %d", e.ID, e.Weight, weights[e.ID])
			}
			delete(weights, e.ID)
		}
		if len(weights) > 0 {
			t.Fatalf("%v are missing", weights)
		}
		names, numbers := map[string]bool{}, map[uint16]bool{}
		for i, p := range got.Ports {
			if i < len(said.Ports) && p != said.Ports[i] {
				t.Fatalf("port %v, expected %v", p, said.Ports[i])
			}
			if i >= len(said.Ports) && (names[p.Name] || numbers[p.Number]) {
				t.Fatalf("port %v outlasts beside one that took its name or number: %v", p, got.Ports)
			}
			names[p.Name], numbers[p.Number] = true, true
		}
		if got.Check == nil && (said.Check != nil || published.Check != nil && names[published.Check.Port]) {
			t.Fatal("the health check is gone")
		}
		if again := Outlast(said, &got, 100); !equal(&again, &got) {
			t.Fatalf("published, it is written again:\n%+v\n%+v", got, again)
		}
	})
}

func TestWhatOutlastsIsBounded(t *testing.T) {
	published, said := set("a", "10.0.0.1", "10.0.0.2"), set("a", "10.0.0.3", "10.0.0.4")
	if got := Outlast(said, &published, 3); len(got.Endpoints) != 3 || got.Endpoints[1].ID != "10.0.0.4" {
		t.Errorf("got %+v, expected both that are said and one more", got.Endpoints)
	}
}
