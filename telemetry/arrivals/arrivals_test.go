package arrivals

import (
	"math"
	"net/netip"
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
)

func shop(name string) catalog.ServiceName { return catalog.ServiceName{Namespace: "shop", Name: name} }

func TestDependenciesCountForEachServiceOfAMachine(t *testing.T) {
	var services []*catalog.Service
	for name, address := range map[string]string{"db": "10.0.0.1", "web": "10.0.0.2", "mail": "10.0.0.3", "cron": "10.0.0.3"} {
		set := &catalog.EndpointSet{Endpoints: []catalog.Endpoint{{Address: netip.MustParseAddr(address)}}}
		services = append(services, &catalog.Service{Name: shop(name), Backends: []catalog.Backend{{Region: "west", Set: set}}})
	}
	callers := []*arrivalspb.Caller{{Address: "10.0.0.1"}, {Address: "10.0.0.2"}, {Address: "10.0.0.3"}, {Address: "10.0.0.4"}}
	list := &arrivalspb.ArrivalList{Endpoints: []*arrivalspb.Endpoint{{Service: "shop/db", Region: "east", Callers: callers}}}
	want := []Dependency{{shop("cron"), shop("db"), "west"}, {shop("mail"), shop("db"), "west"}, {shop("web"), shop("db"), "west"}}
	got := Dependencies(list, services, &catalog.Conditions{})
	slices.SortFunc(got, func(a, b Dependency) int { return a.From.Compare(b.From) })
	if !slices.Equal(got, want) {
		t.Errorf("expected %v, found %v", want, got)
	}
}

func TestCleanLimitsWhatMachinesSend(t *testing.T) {
	e := &arrivalspb.Endpoint{
		Blind:   "two\nlines",
		Callers: []*arrivalspb.Caller{{Address: "<b>"}, {Address: "fe80::1%\n"}, {Address: "10.0.0.1", BytesPerSecond: math.NaN()}},
	}
	for range 2 * maxCallers {
		e.Callers = append(e.Callers, &arrivalspb.Caller{Address: "10.0.0.2", Service: "shop/invented"})
	}
	clean(&arrivalspb.ArrivalList{Endpoints: []*arrivalspb.Endpoint{e}})
	if first := e.Callers[0]; len(e.Callers) != maxCallers || e.OmittedCallers != maxCallers || first.Address != "10.0.0.2" || first.Service != "" {
		t.Errorf("found %d callers, of which the first is %v, and %d omitted", len(e.Callers), first, e.OmittedCallers)
	}
	if e.Blind != "two lines" {
		t.Errorf("found the text %q", e.Blind)
	}
}

func TestAMasqueradedCallerIsNamedByItsNode(t *testing.T) {
	list := &arrivalspb.ArrivalList{
		Endpoints: []*arrivalspb.Endpoint{{Service: "shop/web", Region: "east", Callers: []*arrivalspb.Caller{{Address: "192.168.0.1"}}}},
		Nodes:     []*arrivalspb.Node{{Region: "west", Cluster: "west-1", Name: "n1", Addresses: []string{"192.168.0.1"}}},
	}
	Residents{}.name(list)
	if who := CallsOf(list.Endpoints...)[0].Who(); who != "192.168.0.1 (node west-1/n1, or its pods)" {
		t.Errorf("found %s", who)
	}
}
