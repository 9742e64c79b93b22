package connprobe

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/internal/persistent"
)

var web = catalog.ServiceName{Namespace: "shop", Name: "web"}

func backend(region string, addresses ...string) catalog.Backend {
	ports := []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}, {Name: "stats", Protocol: catalog.UDP, Number: 81}}
	b := catalog.Backend{Region: region, Set: &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: region + "-1", Service: web}, Ports: ports}}
	for _, a := range addresses {
		b.Set.Endpoints = append(b.Set.Endpoints, catalog.Endpoint{ID: a, Address: netip.MustParseAddr(a), Weight: 1, Health: catalog.Healthy})
		b.Health = append(b.Health, catalog.Healthy)
	}
	return b
}

// Nothing is dialed here.
func TestTargetsAreOnlyWhatPlainClientsCanBeSentTo(t *testing.T) {
	const local, remote = "10.1.0.1:80 in use", "10.2.0.1:80"
	for name, c := range map[string]struct {
		change func(*catalog.Service, *catalog.Conditions)
		want   []string
	}{
		"now and after a failover": {func(*catalog.Service, *catalog.Conditions) {}, []string{local, remote}},
		"it opts out": {func(_ *catalog.Service, c *catalog.Conditions) {
			c.Policies.Set(web.String(), catalog.Policy{SkipProbes: new(true)})
		}, nil},
		"a region may not serve": {func(_ *catalog.Service, c *catalog.Conditions) {
			c.Policies.Set(web.String(), catalog.Policy{FailoverRegions: []string{"west"}})
		}, []string{local}},
		"a region is out": {func(_ *catalog.Service, c *catalog.Conditions) { c.Reach["east"] = catalog.Out }, []string{local}},
		"an unhealthy endpoint": {func(s *catalog.Service, _ *catalog.Conditions) { s.Backends[0].Health[0] = catalog.Unhealthy },
			[]string{local}},
		"a sidecar": {func(s *catalog.Service, _ *catalog.Conditions) { s.Backends[0].Set.Endpoints[0].Sidecar = "web" }, []string{local}},
		"addresses of the replica's own machine or link": {func(s *catalog.Service, _ *catalog.Conditions) {
			s.Backends[0] = backend("east", "127.0.0.1", "169.254.0.1", "0.0.0.0", "fe80::1")
		}, []string{local}},
	} {
		s := &catalog.Service{Name: web, Backends: []catalog.Backend{backend("east", "10.2.0.1"), backend("west", "10.1.0.1")}}
		conditions := &catalog.Conditions{
			Region: "west", Reach: map[string]catalog.Reach{"west": catalog.Reachable, "east": catalog.Reachable},
		}
		c.change(s, conditions)
		var got []string
		for _, target := range (vantage{catalog.Replica{Region: "west", PeerAddress: "10.1.0.9:7443"}, conditions}).targets([]*catalog.Service{s}) {
			got = append(got, target.address.String()+map[bool]string{true: " in use"}[target.path.GetInUse()])
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: expected %v, found %v", name, c.want, got)
		}
	}
}

func TestTryTellsAnOpenPortFromAClosedOne(t *testing.T) {
	path := &connprobepb.Path{}
	var targets []target
	var listeners []net.Listener
	for range 2 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		listeners = append(listeners, l)
		targets = append(targets, target{address: netip.MustParseAddrPort(l.Addr().String()), path: path})
	}
	listeners[1].Close()
	report, err := newTrier().try(t.Context(), vantage{}, "", nil, targets)
	failures := path.GetFailures()
	if err != nil || len(report.GetPaths()) != 1 || path.GetTried() != 2 || len(failures) != 1 {
		t.Fatalf("found %v, %v", report, err)
	}
	if failures[0].GetAddress() != targets[1].address.String() || failures[0].GetReason() != refused {
		t.Errorf("found %v", failures[0])
	}
}

func TestServerThatFailsItsTestRequestIsNamed(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }))
	defer server.Close()
	address := netip.MustParseAddrPort(server.Listener.Addr().String())
	for port, want := range map[uint16]string{address.Port(): "no successful call to " + address.String(), 1: ""} {
		b := backend("west", address.Addr().String())
		b.Set.Ports[0].Number = address.Port()
		conditions := &catalog.Conditions{Region: "west", Reach: map[string]catalog.Reach{"west": catalog.Reachable}}
		conditions.Policies = persistent.Of(map[string]catalog.Policy{
			web.String(): {TestRequest: &catalog.TestRequest{Port: uint32(port), Path: "/"}},
		})
		v := vantage{catalog.Replica{Region: "west", PeerAddress: "127.0.0.1:7443"}, conditions}
		report, err := newTrier().try(t.Context(), v, "", nil, v.targets([]*catalog.Service{{Name: web, Backends: []catalog.Backend{b}}}))
		if err != nil {
			t.Fatal(err)
		}
		found := ""
		for _, p := range (Findings{report}).Examine(nil) {
			found += p.Found
		}
		if !strings.HasPrefix(found, want) || strings.Contains(found, "status 500") != (want != "") {
			t.Errorf("with a test request for port %d: expected %q, found %q", port, want, found)
		}
	}
}

func TestAttemptsKeepTheirRateHoweverOftenTheyAreAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trier, began := newTrier(), time.Now()
		var made atomic.Int32
		probe := func() {
			var running sync.WaitGroup
			defer running.Wait()
			trier.forgetOld()
			for i := range 2 * perSecond {
				trier.start(t.Context(), &running, fmt.Sprint(i), func(context.Context) string { made.Add(1); return "" })
			}
		}
		for range 5 {
			probe()
		}
		if took := time.Since(began); made.Load() != 2*perSecond || took < 1900*time.Millisecond {
			t.Errorf("it made %d attempts in %v", made.Load(), took)
		}
		time.Sleep(reuseFor)
		if probe(); made.Load() != 4*perSecond {
			t.Errorf("expected new attempts after %v, found %d in all", reuseFor, made.Load())
		}
	})
}

// reportOf has one endpoint in each of three regions, which fail over in the order of the alphabet. "a>b" is a path that fails.
func reportOf(failing ...string) Findings {
	report := &connprobepb.Report{}
	for _, from := range []string{"a", "b", "c"} {
		for i, to := range []string{"a", "b", "c"} {
			p := &connprobepb.Path{Service: web.String(), From: from, Region: to, Cluster: to + "-1", Rank: uint32(i + 1), Tried: 1}
			if from == to {
				p.Rank, p.InUse = 0, true
			}
			if slices.Contains(failing, from+">"+to) {
				p.Failures = []*connprobepb.Failure{{Address: to + ":80", Reason: timedOut}}
			}
			report.Paths = append(report.Paths, p)
		}
	}
	return Findings{report}
}

func subjectsOf(f Findings) (subjects []string) {
	for _, p := range f.Examine(nil) {
		subjects = append(subjects, p.Severity+": "+p.Subject)
	}
	return subjects
}

func TestFindingsBlameTheEndpointOrThePairOfRegions(t *testing.T) {
	for failing, c := range map[string]struct {
		want []string
		// blocks has the regions whose loss would send clients into the failure.
		blocks string
	}{
		"":            {},
		"a>b":         {[]string{"warning: connections from a to b"}, "a"},
		"a>c":         {[]string{"warning: connections from a to c"}, ""},
		"a>b b>a":     {[]string{"warning: connections from a to b", "warning: connections from b to a"}, "ab"},
		"a>a b>a c>a": {[]string{"error: service shop/web"}, "bc"},
	} {
		f := reportOf(strings.Fields(failing)...)
		if diff := cmp.Diff(c.want, subjectsOf(f)); diff != "" {
			t.Errorf("%q (-want +got):\n%s", failing, diff)
		}
		for _, region := range []string{"a", "b", "c"} {
			if got := f.Obstacles([]catalog.Scope{{Region: region}}); (len(got) > 0) != strings.Contains(c.blocks, region) {
				t.Errorf("%q without %s: found %v", failing, region, got)
			}
		}
	}
}

func TestFindingsJudgeADNSAddressByItsOwnRegion(t *testing.T) {
	query := func(by, replica, failure string) *connprobepb.Query {
		return &connprobepb.Query{From: by[:1], By: by, Region: replica[:1], Replica: replica, Failure: failure}
	}
	for name, c := range map[string]struct {
		queries []*connprobepb.Query
		want    []string
	}{
		"one of two": {[]*connprobepb.Query{query("a0", "a0", ""), query("a1", "a0", timedOut), query("a0", "a1", "")},
			[]string{"warning: replica a0 of a"}},
		"both": {[]*connprobepb.Query{query("a1", "a0", timedOut), query("a0", "a1", timedOut)},
			[]string{"error: replica a0 of a", "error: replica a1 of a"}},
		"only from another region": {[]*connprobepb.Query{query("a1", "a0", ""), query("b0", "a0", timedOut)}, []string{"info: replica a0 of a"}},
		"the only replica":         {[]*connprobepb.Query{query("a0", "a0", ""), query("b0", "a0", timedOut)}, []string{"warning: replica a0 of a"}},
	} {
		if diff := cmp.Diff(c.want, subjectsOf(Findings{&connprobepb.Report{Queries: c.queries}})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
