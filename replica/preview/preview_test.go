package preview

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/plaintext"
	"github.com/federator/federator/mesh/strictmtls"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/signals/loadreport"
)

const domain = "acme.example"

var self = catalog.Replica{Name: "west-0", Region: "west", Cluster: "west-1"}

func shop(name string) catalog.ServiceName { return catalog.ServiceName{Namespace: "shop", Name: name} }

// writesOf reads lines such as "accesspolicy shop/a {defaultDeny: true}". One without a spec is a deletion.
func writesOf(t *testing.T, lines ...string) (all []*kindspb.Write) {
	for _, line := range lines {
		parts := strings.SplitN(line, " ", 3)
		w := &kindspb.Write{Kind: parts[0], Name: parts[1]}
		if len(parts) == 3 {
			var err error
			if w.Spec, err = yaml.YAMLToJSON([]byte(parts[2])); err != nil {
				t.Fatal(err)
			}
		}
		all = append(all, w)
	}
	return all
}

// federation has these services of shop in west: web with a sidecar, two with that and a second port, rpc whose server
// declares an identity and has an HTTP check, and db without either. Only east has far, with a sidecar.
func federation(t *testing.T, objects ...string) *catalog.Catalog {
	set := func(cluster, name, address, sidecar string, ports ...uint16) catalog.Record {
		s := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: cluster, Service: shop(name)}, Source: "file"}
		for _, p := range ports {
			s.Ports = append(s.Ports, catalog.Port{Name: fmt.Sprint("http-", p), Protocol: catalog.TCP, Number: p})
		}
		s.Endpoints = []catalog.Endpoint{{ID: "a", Address: netip.MustParseAddr(address), Weight: 1, Health: catalog.Healthy, Sidecar: sidecar}}
		return catalog.Record{Set: s}
	}
	rpc := set("west-1", "rpc", "10.0.0.3", "", 80)
	rpc.Set.Identities = []string{"shop/rpc"}
	rpc.Set.Check = &catalog.Check{Kind: catalog.CheckHTTP}
	west := []catalog.Record{
		{Cluster: &catalog.Cluster{Name: "west-1"}}, rpc,
		set("west-1", "web", "10.0.0.1", "web", 80), set("west-1", "two", "10.0.0.2", "two", 80, 81), set("west-1", "db", "10.0.0.4", "", 80),
	}
	for _, w := range writesOf(t, objects...) {
		key := catalog.ObjectKey{Kind: catalog.ObjectKind(w.Kind), Name: w.Name}
		version := catalog.ObjectVersion{Generation: 1, HLC: 1, Region: "west"}
		west = append(west, catalog.Record{Object: &catalog.Object{ObjectKey: key, Spec: w.Spec, Version: version}})
	}
	east := []catalog.Record{{Cluster: &catalog.Cluster{Name: "east-1"}}, set("east-1", "far", "10.1.0.1", "far", 80)}
	c := catalog.New("west", "west")
	for region, records := range map[string][]catalog.Record{"west": west, "east": east} {
		if err := c.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func TestACallIsListedIfTheWritesTakeAccessAwayFromIt(t *testing.T) {
	const (
		deny   = "federationpolicy all {access: {defaultDeny: true}}"
		strict = "federationpolicy all {mtls: {mode: Strict}}"
		front  = "accesspolicy shop/front {allow: [{callers: [shop/front]}]}"
		open   = "namespacepolicy shop/open {mtls: {exempt: [{service: rpc}]}}"
	)
	for _, tt := range []struct {
		name, service  string
		kind           loadreport.ClientKind
		before, writes []string
		// want is the start of the reason, and then the condition.
		want string
	}{
		{"default deny", "web", loadreport.Envoy, nil, []string{deny}, "no allow rule of federationpolicy/all matches the caller|"},
		{"allowed by the same request", "web", loadreport.Envoy, nil, []string{front, deny}, ""},
		{"denied already", "web", loadreport.Envoy, []string{"accesspolicy shop/a {defaultDeny: true}"}, []string{deny}, ""},
		{"a dry run", "web", loadreport.Envoy, nil, []string{"accesspolicy shop/a {defaultDeny: true, dryRun: true}"}, ""},
		{"an allow rule is deleted", "web", loadreport.Envoy, []string{deny, front}, []string{"accesspolicy shop/front"}, "no allow rule|"},
		{"a path is narrowed", "web", loadreport.Envoy, []string{"accesspolicy shop/a {allow: [{paths: [/a, /b]}]}"},
			[]string{"accesspolicy shop/a {allow: [{paths: [/a]}]}"}, "no allow rule|depending on the method and the path"},
		{"a path is added", "web", loadreport.Envoy, []string{"accesspolicy shop/a {allow: [{paths: [/a]}]}"},
			[]string{"accesspolicy shop/a {allow: [{paths: [/a, /b]}]}"}, ""},
		{"one of two ports", "two", loadreport.Envoy, nil, []string{"accesspolicy shop/a {allow: [{ports: [80]}]}"},
			"no allow rule|at some of the servers' ports: 81"},
		{"the server's region", "far", loadreport.Envoy, nil, []string{"federationpolicy all {regions: [east], access: {defaultDeny: true}}"},
			"no allow rule|"},
		{"only the caller's region", "far", loadreport.Envoy, nil,
			[]string{"federationpolicy all {regions: [west], access: {defaultDeny: true}}"}, ""},
		{"a server that enforces nothing", "db", loadreport.Envoy, nil, []string{deny, "namespacepolicy shop/a {mtls: {mode: Strict}}"}, ""},
		{"a sidecar is strict", "web", loadreport.Envoy, nil, []string{strict}, ""},
		{"gRPC follows it", "web", loadreport.GRPC, nil, []string{strict}, ""},
		{"gRPC has no identity without it", "web", loadreport.GRPC, nil, []string{front}, "no allow rule|"},
		{"strict mTLS is deleted", "web", loadreport.GRPC, []string{strict, front}, []string{"federationpolicy all"}, "no allow rule|"},
		{"a server switches", "rpc", loadreport.GRPC, nil, []string{strict}, "the servers have no sidecar|for a moment, or until they use xDS"},
		{"an exempt one does not", "rpc", loadreport.GRPC, nil, []string{strict, open}, ""},
		{"a caller is removed", "web", loadreport.Envoy, nil, []string{"mtls shop/web {callers: [shop/other]}"}, "mtlspolicy/shop/web does not list|"},
		{"egress", "pay", loadreport.External, nil, []string{"federationpolicy all {egress: {defaultDeny: true}}"},
			"it is not allowed by federationpolicy/all|"},
		{"allowed egress", "pay", loadreport.External, nil, []string{"egresspolicy shop/a {allow: [{externalServices: [pay]}]}"}, ""},
	} {
		c := federation(t, tt.before...)
		next, err := (&objectapi.Store{Self: self, Catalog: c, Now: time.Now}).CatalogWith(writesOf(t, tt.writes...))
		if err != nil {
			t.Fatal(err)
		}
		p := &Previewer{TrustDomain: domain}
		none := func() serverport.Running { return nil }
		j := &judge{self: self, before: p.newState(c, none), after: p.newState(next, none), out: &kindspb.Preview{}}
		call := loadreport.Call{Caller: access.Caller("shop/front").ID(domain), Kind: tt.kind, Service: shop(tt.service), Requests: 2}
		if tt.kind == loadreport.External {
			j.judgeExternal(call)
		} else {
			j.judgeCall(call)
		}
		reason, condition, listed := strings.Cut(tt.want, "|")
		found := j.out.Calls
		if listed != (len(found) == 1) || listed && (!strings.HasPrefix(found[0].Reason, reason) || found[0].Condition != condition) {
			t.Errorf("%s: expected %q, found %v", tt.name, tt.want, found)
		}
	}
}

func TestPlaintextCallersAndHealthChecksAreObstacles(t *testing.T) {
	c := federation(t)
	log := &plaintext.Table{}
	source := plaintext.Source{Address: netip.MustParseAddr("10.9.9.9")}
	log.Record(shop("web"), plaintext.Caller{Source: source, Port: 80, LastSeen: time.Now(), SentData: true, Connections: 1})
	p := &Previewer{
		TrustDomain: domain,
		XDSClients:  func(context.Context) []*pb.XDSServer { return nil },
		Surveyor:    &strictmtls.Surveyor{Members: &membership.Members{Self: self}, Catalog: c, Log: log, Load: loadreport.NewStore()},
	}
	out, err := p.judge(t.Context(), &kindspb.JudgeRequest{Writes: writesOf(t, "namespacepolicy shop/a {mtls: {mode: Strict}}")})
	if err != nil {
		t.Fatal(err)
	}
	found := strings.Join(append(out.Obstacles(), out.Unknown...), "\n")
	for _, want := range []string{
		"address 10.9.9.9 in region west to shop/web:80 in cluster west-1",
		"the call is in plaintext, and namespacepolicy/shop/a requires mTLS",
		"the http health check of shop/rpc in cluster west-1 would fail",
		"the callers without xDS of shop/rpc in region west",
		"a replica in region west has the calls of less than",
	} {
		if !strings.Contains(found, want) {
			t.Errorf("expected %q, found:\n%s", want, found)
		}
	}
}

func TestOnlyPoliciesForANamespaceOrTheFederationAreWide(t *testing.T) {
	c := federation(t, "accesspolicy shop/all {defaultDeny: true}", "federationpolicy old {mtls: {mode: Strict}}")
	for write, want := range map[string]subject{
		"accesspolicy shop/one {targetRefs: [{}]}": {access: true},
		"accesspolicy shop/all {targetRefs: [{}]}": {access: true, wide: true},
		"accesspolicy shop/all":                    {access: true, wide: true},
		"mtls shop/web {}":                         {mtls: true},
		"egresspolicy shop/a {}":                   {egress: true, wide: true},
		"federationpolicy old {egress: {}}":        {mtls: true, egress: true, wide: true},
		"federationpolicy new {traffic: {}}":       {wide: true},
		"trafficpolicy shop/a {}":                  {},
	} {
		if found := subjectOf(writesOf(t, write)[0], c); found != want {
			t.Errorf("%s: expected %+v, found %+v", write, want, found)
		}
	}
}

func TestARegionWithoutAnAnswerIsAnObstacle(t *testing.T) {
	reply := func(name, region string, err error, calls ...*kindspb.RefusedCall) membership.Reply[*kindspb.Preview] {
		replica := catalog.Replica{Name: name, Region: region, Cluster: region + "-1"}
		return membership.Reply[*kindspb.Preview]{Replica: replica, Answer: &kindspb.Preview{Calls: calls}, Err: err}
	}
	down := errors.New("timeout")
	replies := []membership.Reply[*kindspb.Preview]{
		reply("w0", "west", nil, &kindspb.RefusedCall{Caller: "a", PerSecond: 1}),
		reply("w1", "west", nil, &kindspb.RefusedCall{Caller: "a", PerSecond: 2}, &kindspb.RefusedCall{Caller: "b", Condition: "maybe"}),
		reply("w2", "west", down),
		reply("e0", "east", down),
	}
	regions := []string{"east", "new", "west"}
	merged := merge(replies, regions, true)
	obstacles := merged.Obstacles()
	if len(merged.Calls) != 2 || len(merged.Unknown) != 1 || len(obstacles) != 3 ||
		!strings.Contains(obstacles[0], "2.00") || !strings.Contains(obstacles[1], "region east") || !strings.Contains(obstacles[2], "region new") {
		t.Errorf("found %v", merged)
	}
	if deleting := merge(replies, regions, false); len(deleting.Obstacles()) != 1 || len(deleting.Unknown) != 3 {
		t.Errorf("for a deletion, found %v", deleting)
	}
}
