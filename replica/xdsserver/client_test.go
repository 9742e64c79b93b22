package xdsserver

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/translate"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// expect has a client say something, and compares what it is sent then, such as
// "CDS 0 1; EDS -2": the cluster of service n is n, and one that is removed -n.
func (r *replica) expect(c *client, want string, say ...request) []response {
	r.t.Helper()
	for _, request := range say {
		if _, err := c.handle(request); err != nil {
			r.t.Fatal(err)
		}
	}
	responses, err := c.due()
	var found []string
	for _, response := range responses {
		valid(r.t, response)
		text := response.kind.String()
		for _, one := range response.resources {
			text += " " + one.Name
		}
		for _, name := range response.removed {
			text += " -" + name
		}
		found = append(found, strings.NewReplacer("s0000", "", ".n:80", "").Replace(text))
	}
	if strings.Join(found, "; ") != want || err != nil {
		r.t.Fatalf("expected %q, found %q, %v", want, strings.Join(found, "; "), err)
	}
	return responses
}

func ask(k translate.Kind, services ...int) request {
	r := request{url: k.URL()}
	for _, n := range services {
		r.names = append(r.names, fmt.Sprintf("s%05d.n:80", n))
	}
	return r
}

func TestAChangeOfEndpointsSendsOneResourceThatIsEncodedOnce(t *testing.T) {
	r := newReplica(t, 3, 3)
	grpc, envoy := r.connect("a", false), r.connect("b", true)
	r.expect(grpc, "CDS 0 1; EDS 0 1; LDS 0 1", ask(translate.LDS, 0, 1), ask(translate.CDS, 0, 1), ask(translate.EDS, 0, 1))
	r.expect(envoy, "CDS 0 1 2; EDS 0 1 2; LDS services; RDS services",
		request{node: envoyNode(`{"listen":"127.0.0.1:1","secrets":"/s","loadReports":true}`), url: translate.CDS.URL()}, ask(translate.EDS, 0, 1, 2), ask(translate.LDS), request{url: translate.RDS.URL(), names: []string{xdsenvoy.HTTPName}})
	r.shrink(1)
	if one, other := r.expect(grpc, "EDS 1"), r.expect(envoy, "EDS 1"); one[0].resources[0] != other[0].resources[0] {
		t.Error("expected both to share the encoded resource")
	}
	r.shrink(2)
	r.put(catalog.Record{Set: r.set(0)})
	r.put(catalog.Record{Cluster: &catalog.Cluster{Name: "new"}}) // which has everything resolved anew
	r.expect(grpc, "")
	r.expect(envoy, "EDS 2")
}

func TestAStateOfTheWorldIsCompleteAndFollowsItsNames(t *testing.T) {
	r := newReplica(t, 2, 3)
	c := r.connect("a", false)
	r.expect(c, "", ask(translate.CDS), request{url: "type.googleapis.com/unknown", names: []string{"x"}})
	r.expect(c, "LDS 0", ask(translate.LDS, 0, 7))
	if found := c.describe().GetSubscriptions()[0].GetUnknown(); fmt.Sprint(found) != "[s00007.n:80]" {
		t.Errorf("expected it to be told what is asked in vain, found %v", found)
	}
	r.expect(c, "", ask(translate.LDS, 7, 0, 0))
	late := r.set(0)
	late.Service.Name = "s00007"
	r.put(catalog.Record{Set: late})
	r.expect(c, "LDS 0 7")
	r.apply(catalog.Delta{Deletes: []catalog.RecordKey{(&catalog.Record{Set: late}).Key()}})
	r.expect(c, "LDS 0")
	// An idle channel drops all, and asks again for what it has had.
	r.expect(c, "EDS 0", ask(translate.EDS, 0))
	r.expect(c, "", ask(translate.EDS), ask(translate.LDS))
	r.expect(c, "EDS 0; LDS 0", ask(translate.EDS, 0), ask(translate.LDS, 0))
}

func TestEnvoyThatReconnectsGetsWhatChangedAndAllEndpoints(t *testing.T) {
	hello := request{node: envoyNode(everyService), url: translate.CDS.URL()}
	before := newReplica(t, 2, 1)
	sent := before.expect(before.connect("a", true), "CDS 0 1; EDS 0", hello, ask(translate.EDS, 0))
	hello.versions = map[string]string{"s00000.n:80": sent[0].resources[0].Version, "s00001.n:80": "old", "s00009.n:80": "gone"}
	endpoints := ask(translate.EDS, 0)
	endpoints.versions = map[string]string{"s00000.n:80": sent[1].resources[0].Version}
	r := newReplica(t, 3, 1)
	r.expect(r.connect("a", true), "CDS 1 2 -9; EDS 0", hello, endpoints)

	warming := r.connect("a", false)
	endpoints.node = hello.node
	r.expect(warming, "CDS 0 1 2; EDS 0", endpoints)
	r.expect(warming, "CDS 0 1 2", ask(translate.CDS))
}

func TestEnvoyGetsTheSameEndpointsAgainWhenTheirClusterChanges(t *testing.T) {
	r := newReplica(t, 2, 1)
	c := r.connect("a", true)
	r.expect(c, "CDS 0 1; EDS 0 1", request{node: envoyNode(everyService), url: translate.CDS.URL()}, ask(translate.EDS, 0, 1))
	set := r.set(1)
	set.Identities = []string{"n/s"}
	r.put(catalog.Record{Set: set})
	r.expect(c, "") // an offer turns nothing on
	r.require("n/s00001", "{}")
	r.expect(c, "CDS 1; EDS 1")
}

// require writes the mTLS policy of a service.
func (r *replica) require(service, spec string) {
	r.put(catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindMTLS, Name: service}, Spec: []byte(spec),
		Version: catalog.ObjectVersion{Generation: r.Catalog.Version("r").Seq, Region: "r"},
	}})
}

func TestNewCallersDrainOnlyServersThatIgnoreRoutes(t *testing.T) {
	const name = "server/10.0.0.0:80"
	r := newReplica(t, 1, 1)
	for userAgent, drained := range map[string]bool{"gRPC Go": false, "gRPC Node Pure JS": true} {
		r.require("n/s00000", `{"callers":["shop/web"]}`)
		c, node := r.connect("a", false), &corev3.Node{UserAgentName: userAgent}
		before := r.expect(c, "RDS "+name+"; LDS "+name, request{node: node, url: translate.LDS.URL(), names: []string{name}}, watch(translate.RDS, name))
		r.require("n/s00000", `{"callers":["shop/*"]}`)
		after := r.expect(c, "RDS "+name+"; LDS "+name)
		if proto.Equal(before[1].resources[0].Body, after[1].resources[0].Body) == drained {
			t.Errorf("%s: expected a changed listener to be %t", userAgent, drained)
		}
	}
}

func TestARefusalIsToldUntilThatResourceChanges(t *testing.T) {
	r := newReplica(t, 2, 3)
	c := r.connect("a", false)
	reply := func(nonce uint64, reason, want string) {
		t.Helper()
		say := ask(translate.EDS, 0, 1)
		say.nonce, say.reason = nonce, reason
		r.expect(c, "", say)
		if s := c.describe().GetSubscriptions()[0]; fmt.Sprint(s.GetState(), s.GetRefused(), s.GetReason()) != want {
			t.Errorf("expected %s, found %v", want, s)
		}
	}
	r.expect(c, "EDS 0 1", ask(translate.EDS, 0, 1))
	reply(9, "of another stream", "pending[]")
	reply(1, "", "acknowledged[]")
	for i, step := range []struct {
		changes      int
		reason, want string
	}{{0, "no", "refused[s00000.n:80]no"}, {1, "", "refused[s00000.n:80]no"}, {0, "", "acknowledged[]"}} {
		r.shrink(step.changes)
		r.expect(c, fmt.Sprint("EDS ", step.changes))
		reply(uint64(2+i), step.reason, step.want)
	}
}

func TestAClientIsPlacedByAddressThenBootstrapThenReplica(t *testing.T) {
	r := newReplica(t, 1, 2)
	set := r.set(0)
	set.Endpoints = []catalog.Endpoint{set.Endpoints[0], set.Endpoints[1]}
	set.Endpoints[0].Zone, set.Endpoints[1].Zone = "x", "y"
	r.put(catalog.Record{Set: set})
	placed := func(c *client, want string) {
		t.Helper()
		if d := c.describe(); d.GetLocality()+" "+d.GetPlacedBy() != want {
			t.Errorf("expected %s, found %v", want, d)
		}
	}
	for declaredLocality, want := range map[[2]string]string{{"r", "x"}: "r/x bootstrap", {"r", "empty"}: "r bootstrap", {"mars", "x"}: "r replica", {}: "r replica"} {
		c, hello := r.connect("a", false), ask(translate.EDS, 0)
		hello.node = &corev3.Node{Locality: &corev3.Locality{Region: declaredLocality[0], Zone: declaredLocality[1]}}
		r.expect(c, "EDS 0", hello)
		placed(c, want)
	}
	r.put(catalog.Record{Cluster: &catalog.Cluster{Name: "c", Prefixes: []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("192.0.2.0/24"), Zone: "y"}}}})
	for _, c := range r.connected() {
		r.expect(c, "EDS 0")
		placed(c, "r/y address")
	}
	// A pod is in the zone of its node, even if its address becomes known after it has connected.
	for _, c := range r.connected() {
		c.server.PodZone = func(netip.Addr) (string, bool) { return "x", true }
		r.expect(c, "EDS 0")
		placed(c, "r/x address")
	}
}

func TestManyEndpointsComeInResponsesThatGRPCTakes(t *testing.T) {
	r := newReplica(t, 250, 200)
	c := r.connect("a", false)
	if _, err := c.handle(request{url: translate.EDS.URL(), names: names(250)}); err != nil {
		t.Fatal(err)
	}
	if sent, err := c.due(); err != nil || len(sent) != 2 || len(sent[0].resources)+len(sent[1].resources) != 250 {
		t.Errorf("expected all in two responses, found %d, %v", len(sent), err)
	}
}

func TestAClientThatIgnoresPrioritiesGetsNoBackups(t *testing.T) {
	r := newReplica(t, 1, 2)
	r.put(catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: catalog.DefaultPolicy}, Spec: []byte(`{"ramp":"0s"}`), Version: catalog.ObjectVersion{Generation: 1, Region: "r"},
	}})
	set := r.set(0)
	set.Endpoints = slices.Clone(set.Endpoints)
	set.Endpoints[0].Zone, set.Endpoints[1].Zone = "near", "far"
	r.put(catalog.Record{Set: set})
	for agent, backups := range map[string]bool{"gRPC Go": true, "gRPC Rust tonic-xds": false} {
		first := ask(translate.EDS, 0)
		first.node = &corev3.Node{UserAgentName: agent, Locality: &corev3.Locality{Region: "r", Zone: "near"}}
		sent := string(translate.EnvoyJSON(r.expect(r.connect("a", false), "EDS 0", first)[0].resources[0].Body))
		if !strings.Contains(sent, "near") || strings.Contains(sent, "far") != backups {
			t.Errorf("%s: expected backups %t, found %s", agent, backups, sent)
		}
	}
}

func TestAClientIsNotPlacedInAnotherNetwork(t *testing.T) {
	for network, want := range map[string]string{"": "far", "gcp": ""} {
		r := newReplica(t, 1, 1)
		replica := catalog.Record{Replica: &catalog.Replica{Name: "far-0", Region: "far", Cluster: "far-1", Network: network}}
		if err := r.Catalog.Reset(catalog.Snapshot{Region: "far", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: []catalog.Record{replica}}, time.Now()); err != nil {
			t.Fatal(err)
		}
		r.view.Take(catalog.Changes{Conditions: true}, time.Now())
		c := r.connect("a", false)
		c.declaredLocality, c.locatedWith = catalog.Locality{Region: "far"}, nil
		c.locate()
		if want == "" {
			want = r.Self.Region
		}
		if c.Place.Region != want {
			t.Errorf("network %q: the client is placed in %s, want %s", network, c.Place, want)
		}
	}
}
