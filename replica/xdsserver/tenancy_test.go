package xdsserver

import (
	"fmt"
	"io/fs"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	declared "github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/suite"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// The victim is n/s00000, whose server at 10.0.0.2:80 runs as n/server. The tenant has the namespace team.
const tenant = "team"

func (r *replica) applyDocuments(documents ...string) (problems int) {
	l := &declared.Loader{Kinds: builtin.Kinds()}
	l.Load("documents", []byte(strings.Join(documents, "")), func(string) ([]byte, error) { return nil, fs.ErrNotExist })
	for _, o := range l.Objects {
		r.store(o)
	}
	return len(l.Errors)
}

// victimPolicies are what the victim's owners may have written. They always grant it to the tenant's routes.
var victimPolicies = [][]string{
	{},
	{settingDocument("FederationPolicy", "/all", `{mtls: {mode: Strict}, access: {allow: [{callers: [n/*]}]}}`)},
	{settingDocument("MTLSPolicy", "n/s00000", `{callers: [n/*]}`)},
	{settingDocument("AccessPolicy", "n/p", `{deny: [{paths: [/admin]}]}`), settingDocument("TelemetryPolicy", "n/p", `{accessLog: {}}`)},
	{settingDocument("HTTPRoute", "n/r", `{parentRefs: [{group: "", kind: Service, name: s00000}], rules: [{backendRefs: [{name: s00000}, {name: s00001}]}]}`)},
}

// tenantExport draws what Kubernetes publishes of a tenant's Service, whose EndpointSlice can list any address.
func tenantExport(t *rapid.T) *catalog.EndpointSet {
	set := &catalog.EndpointSet{
		SetKey:     catalog.SetKey{Cluster: "c", Service: catalog.ServiceName{Namespace: tenant, Name: rapid.SampledFrom([]string{"a", "s00000"}).Draw(t, "service")}},
		Source:     kubenames.Origin,
		Ports:      []catalog.Port{{Name: "http", Number: 80, Protocol: catalog.TCP}},
		Identities: rapid.SampledFrom([][]string{nil, {tenant + "/server"}}).Draw(t, "identities"),
	}
	addresses := rapid.SampledFrom([]string{"10.0.0.2", "10.0.0.1", "10.7.0.1", "192.0.2.1"})
	for _, address := range rapid.SliceOfDistinct(addresses, rapid.ID).Draw(t, "addresses") {
		health := rapid.SampledFrom([]catalog.Health{catalog.Healthy, catalog.Unhealthy}).Draw(t, "health")
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{ID: address, Address: netip.MustParseAddr(address), Weight: 1, Health: health})
	}
	slices.SortFunc(set.Endpoints, func(a, b catalog.Endpoint) int { return strings.Compare(a.ID, b.ID) })
	return set
}

// tenantDocument draws an object of the tenant's namespace, which names the victim wherever it can.
func tenantDocument(t *rapid.T) string {
	pick := func(label string, choices ...string) string { return rapid.SampledFrom(choices).Draw(t, label) }
	own := pick("own service", "a", "s00000")
	anywhere := func(label string) string {
		return pick(label, `name: s00000, namespace: "n"`, `name: s00001, namespace: "n"`, "name: "+own)
	}
	target := pick("target", "", `targetRefs: [{kind: Service, name: `+own+`}], `, `targetRefs: [{kind: HTTPRoute, name: `+own+`}], `)
	kind := pick("kind", "HTTPRoute", "GRPCRoute", "MTLSPolicy", "AccessPolicy", "TrafficPolicy", "TelemetryPolicy", "ResolutionPolicy", "ReferenceGrant",
		"NamespacePolicy")
	var spec string
	switch kind {
	case "HTTPRoute", "GRPCRoute":
		mirror := pick("mirror", "", `filters: [{type: RequestMirror, requestMirror: {backendRef: {port: 80, `+anywhere("mirrored")+`}}}], `)
		spec = fmt.Sprintf(`{parentRefs: [{group: "", kind: Service, %s}], rules: [{%sbackendRefs: [{name: %s, port: 80}, {port: 80, weight: %s, %s}]}]}`,
			pick("parent", "name: "+own, "name: "+own, `name: s00000, namespace: "n"`), mirror, own, pick("weight", "0", "1"), anywhere("backend"))
	case "MTLSPolicy":
		spec = pick("mTLS", `{}`, `{callers: [team/*]}`)
	case "NamespacePolicy":
		spec = pick("default", `{final: true, mtls: {mode: Strict}}`, `{mtls: {mode: Permissive}}`, `{mtls: {exempt: [{service: s00000}]}}`)
	case "AccessPolicy":
		spec = "{" + target + pick("access", `defaultDeny: true`, `deny: [{paths: [/a]}]`, `allow: [{callers: [team/*]}]`) + "}"
	case "TrafficPolicy":
		spec = "{" + target + pick("traffic", `circuitBreaker: {maxRequests: 1}`, `rateLimits: [{requests: 1, unit: Hour, caller: n/*}]`) + "}"
	case "TelemetryPolicy":
		spec = "{" + target + `accessLog: {}}`
	case "ResolutionPolicy":
		spec = `{regionOrder: [r]}`
	case "ReferenceGrant":
		spec = `{from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: "n"}], to: [{group: "", kind: Service}]}`
	}
	return settingDocument(kind, tenant+"/"+own, spec)
}

// victimConfigurations adds a server that listens on all addresses, which is known by the address of its connection.
func (r *replica) victimConfigurations() map[string]string {
	all := r.configurations()
	hello := request{node: &corev3.Node{UserAgentName: "gRPC Go"}, url: translate.LDS.URL(), names: []string{ir.ServerPrefix + "0.0.0.0:80"}}
	all["gRPC on all addresses"] = r.resources(false, hello)
	return all
}

func TestATenantChangesNothingForAnotherNamespace(t *testing.T) {
	suite.Full.Require(t)
	from := `{group: gateway.networking.k8s.io, kind: %s, namespace: ` + tenant + `}`
	grant := settingDocument("ReferenceGrant", "n/g",
		`{from: [`+fmt.Sprintf(from, "HTTPRoute")+`, `+fmt.Sprintf(from, "GRPCRoute")+`], to: [{group: "", kind: Service}]}`)
	rapid.Check(t, func(rt *rapid.T) {
		rapid.SyncTest(rt, func(rt *rapid.T) {
			r := settingsReplica(t)
			if r.applyDocuments(append(rapid.SampledFrom(victimPolicies).Draw(rt, "victim"), grant)...) > 0 {
				rt.Fatal("the victim's objects are not valid")
			}
			r.pass(time.Minute)
			want := r.victimConfigurations()
			for step := range 12 {
				if step < 2 || rapid.IntRange(0, 4).Draw(rt, "what") == 0 {
					r.put(catalog.Record{Set: tenantExport(rt)})
				} else {
					r.applyDocuments(tenantDocument(rt))
				}
				r.pass(2 * ir.ServerLead)
				for client, got := range r.victimConfigurations() {
					if got != want[client] {
						rt.Fatalf("step %d changed the configuration of %s", step, client)
					}
				}
			}
		})
	})
}

// An administrator's services file may list a server of any identity, and a tenant governs its own servers.
func TestAServiceGovernsTheServersThatItOwns(t *testing.T) {
	for _, tt := range []struct {
		source, server string
		denied         bool
	}{
		{"file", "n", true},
		{"file", tenant, true},
		{kubenames.Origin, tenant, true},
		{kubenames.Origin, "n", false},
		{kubenames.Origin, tenant + "-b", false},
	} {
		r := newReplica(t, 1, 1)
		set := r.set(0)
		set.Service.Namespace, set.Source = tenant, tt.source
		r.put(catalog.Record{Set: set})
		r.putObject(catalog.KindAccessPolicy, tenant+"/p", `{"defaultDeny":true}`)
		policy := r.view.PolicyOf("spiffe://"+trustDomain+"/ns/"+tt.server+"/sa/a", netip.MustParseAddrPort("10.0.0.0:80"), true)
		if policy.Table[0].Denied != tt.denied {
			t.Errorf("%+v: found the table %v", tt, policy.Table)
		}
	}
}
