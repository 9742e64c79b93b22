package objectsync

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/test/support/must"
)

const (
	onService = `{group: core, kind: Service, name: checkout, port: 80}`
	onImport  = `{group: multicluster.x-k8s.io, kind: ServiceImport, name: checkout}`
	onGateway = `{name: public}`
	putRoute  = "put httproute shop/r"
)

// split returns the spec of a route that gives a weight to shop/v2, and the rest to shop/v1.
func split(parents string, weight int) string {
	return fmt.Sprintf(`{parentRefs: [%s], rules: [{backendRefs: [{name: v1, port: 80, weight: %d}, {name: v2, port: 80, weight: %d}]}]}`, parents, 100-weight, weight)
}

func (h *harness) expectWeight(want uint32) {
	h.Helper()
	config := h.catalog.Service(serviceName("shop/checkout")).Traffic
	if config == nil || len(config.Splits) != 1 || len(config.Splits[0].Backends) != 2 || config.Splits[0].Backends[1].Weight != want {
		h.Fatalf("got %+v, want a split with weight %d", config, want)
	}
}

func TestBackendsArePublishedBeforeARouteAndWithdrawnAfterIt(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.apply("HTTPRoute", "shop/r", split(onService, 0))
		h.settle()
		h.expectEvents("publish shop/v1", "publish shop/v2", putRoute)
		h.expectStatus("HTTPRoute", "shop/r", "1 Accepted=True", "1 ResolvedRefs=True", "FullySupported=True")

		h.inject(conditions{raftDown: errors.New("no leader")})
		h.remove("HTTPRoute", "shop/r")
		h.settle()
		h.expectEvents()
		h.inject(conditions{})
		h.settle()
		h.expectEvents("delete httproute shop/r", "withdraw shop/v1", "withdraw shop/v2")
	})
}

func TestARouteOnAServiceNeedsTheOptIn(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.export("shop/checkout", false)
		h.apply("HTTPRoute", "shop/r", split(onService+","+onGateway, 10))
		h.apply("HTTPRoute", "shop/ingress", split(onGateway, 10))
		h.settle()
		h.expectEvents()
		if h.statusWrites != 0 {
			h.Fatalf("got %d status updates for routes of other controllers", h.statusWrites)
		}
		h.export("shop/checkout", true)
		h.settle()
		h.expectWeight(10)
		h.expectStatus("HTTPRoute", "shop/ingress")
		h.takeEvents()
		h.export("shop/checkout", false)
		h.settle()
		h.expectEvents("delete httproute shop/r", "withdraw shop/v1", "withdraw shop/v2")
		h.expectStatus("HTTPRoute", "shop/r")
		h.apply("HTTPRoute", "shop/r", split(onImport, 20))
		h.settle()
		h.expectStatus("HTTPRoute", "shop/r", "2 Accepted=True Accepted: the route is in effect in the whole federation")
	})
}

func TestEachParentHasItsOwnStatusAndOtherControllersKeepTheirs(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.apply("HTTPRoute", "shop/r", split(strings.Join([]string{onGateway, `{group: multicluster.x-k8s.io, kind: ServiceImport, name: remote}`,
			`{group: "", kind: Service, name: checkout, port: 81}`, onService}, ","), 10))
		h.settle()
		route := h.get("HTTPRoute", "shop/r")
		refs, _, _ := unstructured.NestedSlice(route.Object, "spec", "parentRefs")
		for i, entry := range readStatus[objectStatus](route).Parents {
			if want := []string{"NotAllowed", "NoMatchingParent", "Accepted"}[i]; entry.Conditions[0].Reason != want || !equality.Semantic.DeepEqual(entry.ParentRef, refs[i+1]) {
				h.Errorf("got %+v, want %s for %v", entry, want, refs[i+1])
			}
		}
		entries, _, _ := unstructured.NestedSlice(route.Object, "status", "parents")
		istio := map[string]any{"controllerName": "istio.io/mesh-controller", "parentRef": refs[3], "conditions": []any{}}
		entries = append(entries, istio)
		slices.Reverse(entries)
		must.OK(h, unstructured.SetNestedSlice(route.Object, entries, "status", "parents"))
		must.OK(h, h.Tracker().Update(resourceOf("HTTPRoute"), h.stamp(route), "shop"))
		h.pass(time.Minute)
		if h.statusWrites != 1 {
			h.Fatalf("got %d status updates, want one", h.statusWrites)
		}
		h.apply("HTTPRoute", "shop/r", split(onService, 20))
		h.settle()
		entries, _, _ = unstructured.NestedSlice(h.get("HTTPRoute", "shop/r").Object, "status", "parents")
		if len(entries) != 2 || !equality.Semantic.DeepEqual(entries[0], istio) {
			h.Errorf("got entries %v, want Istio's and one of ours", entries)
		}
	})
}

func TestAGenerationIsNotAcceptedBeforeItIsStored(t *testing.T) {
	for want, fault := range map[string]conditions{
		"no leader":      {raftDown: errors.New("no leader")},
		"upgrade east/a": {oldReplicas: errors.New("upgrade east/a")},
		"the endpoints of backend shop/v2 are not published yet": {publisherDown: true},
	} {
		scenario(t, conditions{}, func(h *harness) {
			h.apply("HTTPRoute", "shop/r", `{parentRefs: [`+onService+`], rules: [{backendRefs: [{name: v1, port: 80}]}]}`)
			h.settle()
			h.inject(fault)
			h.apply("HTTPRoute", "shop/r", split(onService, 10))
			h.pass(time.Second)
			h.expectStatus("HTTPRoute", "shop/r", "1 Accepted=True")
			h.settle()
			h.expectStatus("HTTPRoute", "shop/r", "2 Accepted=False Pending: the previous version stays in effect", want)
			h.inject(conditions{})
			h.settle()
			h.expectStatus("HTTPRoute", "shop/r", "2 Accepted=True")
			h.expectWeight(10)
		})
	}
}

func TestAnInvalidUpdateLeavesTheLastGoodVersion(t *testing.T) {
	header := `{name: x-%d, value: ` + strings.Repeat("x", 4000) + `},`
	var headers string
	for i := range 16 {
		headers += fmt.Sprintf(header, i)
	}
	big := `{filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [` + headers + `]}}], backendRefs: [{name: v1, port: 80}]}`
	for rules, want := range map[string]string{
		`{matches: [{path: {type: RegularExpression, value: "("}}]}`: "UnsupportedValue",
		`{matches: [{cookie: a}]}`:                                   "UnsupportedValue",
		big + "," + big:                                              "UnsupportedValue",
	} {
		scenario(t, conditions{}, func(h *harness) {
			h.apply("HTTPRoute", "shop/r", split(onService, 10))
			h.settle()
			h.takeEvents()
			h.apply("HTTPRoute", "shop/r", `{parentRefs: [`+onService+`], rules: [`+rules+`]}`)
			h.settle()
			h.expectEvents()
			h.expectWeight(10)
			h.expectStatus("HTTPRoute", "shop/r", "2 Accepted=False "+want+": the previous version stays in effect")
		})
	}
}

func TestABackendInAnotherNamespaceNeedsAGrant(t *testing.T) {
	grant := func(to string) string {
		return `{from: [{group: gateway.networking.k8s.io, kind: GRPCRoute, namespace: shop}], to: [{group: "", kind: Service, name: ` + to + `}]}`
	}
	const route = `{parentRefs: [` + onService + `], rules: [{filters: [{type: RequestMirror, requestMirror: {backendRef: {namespace: other, name: api, port: 80}}}], backendRefs: [{name: checkout, port: 80}]}]}`
	scenario(t, conditions{}, func(h *harness) {
		h.apply("ReferenceGrant", "other/unrelated", grant("db"))
		h.apply("ReferenceGrant", "other/g", grant("api"))
		h.settle()
		h.expectEvents()
		h.apply("GRPCRoute", "shop/r", route)
		h.settle()
		h.expectEvents("put referencegrant other/g", "publish other/api", "put grpcroute shop/r")
		h.expectStatus("GRPCRoute", "shop/r", "ResolvedRefs=True", "FullySupported=False IgnoredBySomeClients", "do not support mirrors")
		h.remove("ReferenceGrant", "other/g")
		h.settle()
		h.expectEvents("delete referencegrant other/g", "withdraw other/api")
		h.expectStatus("GRPCRoute", "shop/r", "Accepted=True", "ResolvedRefs=False RefNotPermitted")
	})
}

func TestABackendOfAnotherKindFailsOnlyItsShare(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.apply("HTTPRoute", "shop/r", `{parentRefs: [`+onService+`], rules: [{backendRefs: [{name: checkout, port: 80}, {group: example.com, kind: Bucket, name: my.files}]}]}`)
		h.settle()
		h.expectEvents("put httproute shop/r")
		h.expectStatus("HTTPRoute", "shop/r", "Accepted=True", "ResolvedRefs=False InvalidKind")
	})
}

func TestAPolicyFindsARouteWithTheLongestName(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		name := strings.Repeat("a", 252)
		h.apply("HTTPRoute", "shop/"+name+"1", split(onService, 10))
		h.apply("HTTPRoute", "shop/"+name+"2", split(onService, 20))
		h.apply("TrafficPolicy", "shop/"+name+"p", `{targetRefs: [{kind: HTTPRoute, name: `+name+`1}, {kind: Service, name: missing}], timeouts: {request: 1s}}`)
		h.settle()
		h.expectStatus("HTTPRoute", "shop/"+name+"1", "Accepted=True")
		h.expectStatus("HTTPRoute", "shop/"+name+"2", "Accepted=True")
		h.remove("HTTPRoute", "shop/"+name+"2")
		h.settle()
		h.expectStatus("TrafficPolicy", "shop/"+name+"p", "Accepted=True", "ResolvedRefs=False TargetNotFound: no cluster exports service shop/missing\n")
		for _, o := range h.catalog.Objects() {
			if len(o.Name) > catalog.MaxOrigin {
				h.Errorf("other regions would reject a name of %d bytes", len(o.Name))
			}
		}
	})
}

func TestKindsAreWatchedOnceTheyAreInstalledAndPermitted(t *testing.T) {
	for _, before := range []conditions{{uninstalled: true}, {oldRBAC: true}} {
		scenario(t, before, func(h *harness) {
			h.apply("HTTPRoute", "shop/r", split(onService, 10))
			h.pass(5 * time.Minute)
			for _, a := range h.Actions() {
				if a.GetResource().Group == GatewayGroup {
					h.Fatalf("%+v: got request %v, which would be denied", before, a)
				}
			}
			h.inject(conditions{})
			h.pass(2 * discoverEvery)
			h.expectWeight(10)
		})
	}
}

func TestNothingChangesWhileTheAPIServerIsUnreadable(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.apply("HTTPRoute", "shop/r", split(onService, 10))
		h.settle()
		h.takeEvents()
		h.inject(conditions{outage: errors.New("unreachable")})
		h.apply("HTTPRoute", "shop/r", split(onService, 50)) // what a stale cache might hold
		h.pass(5 * time.Minute)
		h.remove("HTTPRoute", "shop/r")
		h.pass(5 * time.Minute)
		h.expectEvents()
	})
}

func TestARollbackDoesNotWaitForTheRateLimit(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.apply("HTTPRoute", "shop/r", split(onService, 0))
		h.settle()
		h.takeEvents()
		const changes, every = 400, 2 * debounce
		for i := range changes {
			h.apply("HTTPRoute", "shop/r", split(onService, 1+i%90))
			h.pass(every)
		}
		if n, most := len(h.takeEvents()), namespaceChangeBurst+int(changes*every/namespaceChangeEvery)+1; n > most+most/10 || n < namespaceChangeBurst {
			h.Fatalf("got %d writes, want about %d", n, most)
		}
		h.apply("HTTPRoute", "shop/r", split(onService, 0))
		h.pass(every)
		h.expectWeight(0)
		// A blue-green switch uses up the next write, and is undone at once.
		h.apply("HTTPRoute", "shop/r", split(onService, 100))
		for h.pass(every); len(h.takeEvents()) == 0 || h.catalog.Service(serviceName("shop/checkout")).Traffic.Splits[0].Backends[1].Weight != 100; {
			h.pass(every)
		}
		h.apply("HTTPRoute", "shop/r", split(onService, 0))
		h.pass(every)
		h.expectWeight(0)
	})
}

func TestANamespaceCannotStoreMoreThanItsLimit(t *testing.T) {
	c, k := &converter{cluster: cluster}, storedKinds()[3]
	in := &input{region: region, kinds: []*kind{k}, items: map[*kind][]*item{}, current: map[*kind]bool{k: true}, stored: map[catalog.ObjectKey]*stored{}, delayed: func(catalog.ObjectKey) string { return "" }}
	in.requireProtocol = func(int) error { return nil }
	add := func(namespace string, i int) *item {
		it := c.convert(k, &unstructured.Unstructured{Object: map[string]any{
			"metadata": map[string]any{"namespace": namespace, "name": fmt.Sprintf("p%04d", i)},
			"spec":     map[string]any{"targetRefs": []any{map[string]any{"kind": "Service", "name": "a"}}, "timeouts": map[string]any{"request": "1s"}},
		}})
		in.items[k] = append(in.items[k], it)
		return it
	}
	for i := range maxPerNamespace + 10 {
		add("greedy", i)
	}
	add("modest", 0)
	last := add("greedy", 9999)
	in.stored[last.key] = &stored{Object: &catalog.Object{Spec: last.spec, Version: catalog.ObjectVersion{Region: region}}, kind: k, namespace: "greedy"}
	writes := makePlan(in).writes
	if len(writes) != maxPerNamespace || writes[len(writes)-1].namespace != "modest" || slices.ContainsFunc(writes, func(w write) bool { return w.key == last.key }) {
		t.Errorf("got %d writes; want the stored policy to stay, the namespace filled up, and the other namespace served", len(writes))
	}
}

func (h *harness) expectAllowed(path string, want bool) {
	h.Helper()
	s := h.catalog.Service(serviceName("shop/checkout"))
	if d := h.catalog.Conditions().Authorize(s, s.Ports[0], cluster, access.Request{Path: path}); d.Allowed != want {
		h.Fatalf("%s: got %+v", path, d)
	}
}

func TestAnAccessPolicyFailsClosed(t *testing.T) {
	const crd, policy = "/accesspolicies.federator.dev", `{deny: [{paths: [/admin]}]}`
	scenario(t, conditions{}, func(h *harness) {
		h.apply("CustomResourceDefinition", crd, "{}")
		for _, invalid := range []string{`{deny: [{paths: [admin]}]}`, `{deny: [{paths: [/admin], when: never}]}`, `{deny: [{paths: [/` + strings.Repeat("a", catalog.MaxSpec) + `]}]}`} {
			h.apply("AccessPolicy", "shop/p", policy)
			h.settle()
			h.expectAllowed("/", true)
			h.expectStatus("AccessPolicy", "shop/p", "Accepted=True")
			h.apply("AccessPolicy", "shop/p", invalid)
			h.settle()
			h.expectAllowed("/", false)
			h.expectStatus("AccessPolicy", "shop/p", "Accepted=False UnsupportedValue: the policy denies every request")
		}
		h.apply("AccessPolicy", "shop/p", policy)
		h.settle()
		// The API server deletes the objects of a terminating CRD. An empty CRD is installed at once.
		h.remove("CustomResourceDefinition", crd)
		h.apply("CustomResourceDefinition", crd, "{}")
		h.remove("AccessPolicy", "shop/p")
		h.pass(5 * time.Minute)
		h.expectAllowed("/admin", false)
		h.apply("AccessPolicy", "shop/p", policy)
		h.settle()
		h.remove("AccessPolicy", "shop/p")
		h.settle()
		h.expectAllowed("/admin", true)
	})
}

func TestDeletingAnMTLSPolicyLiftsNothing(t *testing.T) {
	scenario(t, conditions{}, func(h *harness) {
		h.apply("MTLSPolicy", "shop/checkout", `{ports: [http]}`)
		h.apply("MTLSPolicy", "shop/missing", `{}`)
		h.settle()
		h.expectStatus("MTLSPolicy", "shop/checkout", "Accepted=True")
		h.expectStatus("MTLSPolicy", "shop/missing", "Accepted=False Pending")
		h.takeEvents()
		h.remove("MTLSPolicy", "shop/missing")
		h.settle()
		h.remove("MTLSPolicy", "shop/checkout")
		h.pass(time.Minute)
		h.expectEvents("delete mtls shop/missing", "put mtls shop/checkout")
		if h.catalog.Conditions().MTLS["shop/checkout"] == nil {
			h.Error("the requirement was lifted")
		}
	})
}

func FuzzConvert(f *testing.F) {
	f.Add(uint8(1), `{"parentRefs":[{"group":"","kind":"Service","name":"a"}],"rules":[{"backendRefs":[{"name":"b","port":80}]}]}`)
	f.Add(uint8(3), `{"targetRefs":[{"kind":"Service","name":"a"}],"timeouts":{"request":"1s"}}`)
	f.Add(uint8(4), `{"deny":[{"paths":["/a"]}]}`)
	c := &converter{cluster: cluster, exportOf: func(catalog.ServiceName) exportState { return exportState{true, true} }}
	kinds := slices.DeleteFunc(storedKinds(), func(k *kind) bool { return k.volatile })
	for pick := range kinds {
		f.Add(uint8(pick), `{}`)
	}
	f.Fuzz(func(t *testing.T, pick uint8, spec string) {
		var o unstructured.Unstructured
		if o.UnmarshalJSON([]byte(`{"kind":"K","metadata":{"namespace":"shop","name":"a"},"spec":`+spec+`}`)) != nil {
			return
		}
		it := c.convert(kinds[int(pick)%len(kinds)], &o)
		switch {
		case len(it.spec) > catalog.MaxSpec:
			t.Errorf("expected at most %d bytes, found %d", catalog.MaxSpec, len(it.spec))
		case it.kind.name == access.AccessPolicy && it.spec == nil:
			t.Errorf("expected the policy to be stored, so that it denies; found the problem %v", it.problem)
		case it.kind.survivesCRD && !it.claimed():
			t.Errorf("expected the %s to be stored, or its previous version to stay", it.kind.name)
		}
	})
}
