package setmerge

import (
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
)

var origin = MachineOrigin("token", identity.KeyID{1})

func tcp(name string, number uint16) catalog.Port {
	return catalog.Port{Name: name, Protocol: catalog.TCP, Number: number}
}

func setOf(source string, change func(*catalog.EndpointSet), hosts ...byte) *catalog.EndpointSet {
	set := &catalog.EndpointSet{Source: source, Ports: []catalog.Port{tcp("http", 80)}}
	for _, host := range hosts {
		e := catalog.Endpoint{ID: fmt.Sprint(source, host), Address: netip.AddrFrom4([4]byte{10, 0, 0, host}), Health: catalog.Healthy}
		if source == Machine {
			e.Origin = origin
		}
		set.Endpoints = append(set.Endpoints, e)
	}
	if change != nil {
		change(set)
	}
	return set
}

func withPorts(ports ...catalog.Port) func(*catalog.EndpointSet) {
	return func(s *catalog.EndpointSet) { s.Ports = ports }
}

func describe(set *catalog.EndpointSet) string {
	words := []string{set.Source}
	for _, e := range set.Endpoints {
		words = append(words, fmt.Sprint(e.ID, ":", e.PortNumber(set.Ports[0])))
	}
	return strings.Join(words, " ")
}

func TestMerge(t *testing.T) {
	file, machine := setOf(File, nil, 1), setOf(Machine, nil, 3)
	unexported := setOf(Kube, func(s *catalog.EndpointSet) { s.Unexported = true }, 2)
	for name, c := range map[string]struct {
		parts         Parts
		published     *catalog.EndpointSet
		want, refused string
	}{
		"all three":               {Parts{File: file, Kube: setOf(Kube, nil, 2), Machine: machine}, nil, "file file1:80 kube2:80 machine3:80", ""},
		"Kubernetes and machines": {Parts{Kube: setOf(Kube, nil, 2), Machine: machine}, nil, "kube kube2:80 machine3:80", ""},
		"an endpoint twice":       {Parts{File: file, Machine: setOf(Machine, nil, 1, 3)}, nil, "file file1:80 machine3:80", ""},
		"another port of the same address": {
			Parts{File: file, Machine: setOf(Machine, withPorts(tcp("", 81)), 1)}, nil, "file file1:80 machine1:81", "",
		},
		"a further port": {
			Parts{File: file, Kube: setOf(Kube, withPorts(tcp("admin", 90), tcp("http", 81)), 2)}, nil, "file file1:80 kube2:81", "",
		},
		"a missing port": {
			Parts{File: file, Kube: setOf(Kube, withPorts(tcp("a", 80), tcp("b", 81)), 2)}, nil, "file file1:80", `port "http"`,
		},
		"other identities": {
			Parts{File: file, Kube: setOf(Kube, func(s *catalog.EndpointSet) { s.Identities = []string{"a/b"} }, 2)}, nil, "file file1:80", "identities",
		},
		"headless": {
			Parts{File: file, Kube: setOf(Kube, func(s *catalog.EndpointSet) { s.Headless = true }, 2)}, nil, "file file1:80", "headless",
		},
		"unexported pods beside the file": {Parts{File: file, Kube: unexported}, nil, "file file1:80", "not exported"},
		"unexported pods after machines":  {Parts{Kube: unexported, Machine: machine}, machine, "machine machine3:80", "not exported"},
		"unexported pods before machines": {Parts{Kube: unexported, Machine: machine}, unexported, "kube kube2:80", "not exported"},
	} {
		set, refused := Merge(c.parts, c.published)
		if got := describe(set); got != c.want || (len(refused) > 0) != (c.refused != "") || !strings.Contains(fmt.Sprint(refused), c.refused) {
			t.Errorf("%s: got %q, refused %v; want %q, refused %q", name, got, refused, c.want, c.refused)
		}
	}
}

func TestThePartsOfAMergedSetMergeToTheSameSet(t *testing.T) {
	checked := setOf(File, func(s *catalog.EndpointSet) { s.Check = &catalog.Check{Kind: catalog.CheckTCP} }, 1)
	set, _ := Merge(Parts{File: checked, Kube: setOf(Kube, withPorts(tcp("web", 81)), 2), Machine: setOf(Machine, nil, 3)}, nil)
	parts := Parts{File: Part(set, File), Kube: Part(set, Kube), Machine: Part(set, Machine)}
	if again, _ := Merge(parts, set); !reflect.DeepEqual(again, set) {
		t.Errorf("got %+v, want %+v", again, set)
	}
	if !reflect.DeepEqual(parts[File], checked) || parts[Kube].Check != nil || TokenOf(parts[Machine].Endpoints[0].Origin) != "token" {
		t.Errorf("the parts are %+v, %+v and %+v", parts[File], parts[Kube], parts[Machine])
	}
	if Part(checked, File) != checked || Part(checked, Kube) != nil {
		t.Error("a set of one source must be its own only part")
	}
}

func TestASetKeepsItsAgeWhenItsFirstSourceChanges(t *testing.T) {
	at := func(seconds int64) func(*catalog.EndpointSet) {
		return func(s *catalog.EndpointSet) { s.CreatedAt = time.Unix(seconds, 0) }
	}
	published := setOf(Machine, at(1), 3)
	if set, _ := Merge(Parts{File: setOf(File, at(2), 1), Machine: published}, published); !set.CreatedAt.Equal(published.CreatedAt) {
		t.Errorf("it was created at %v", set.CreatedAt)
	}
}
