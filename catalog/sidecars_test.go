package catalog

import (
	"fmt"
	"slices"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
)

// backendWithSidecars has one endpoint for each account. The health of every second one is unhealthy.
func backendWithSidecars(cluster string, declared []string, accounts ...string) Backend {
	b := Backend{Set: &EndpointSet{
		SetKey:     SetKey{Cluster: cluster, Service: ServiceName{Namespace: "shop", Name: "cart"}},
		Ports:      []Port{{Protocol: TCP, Number: 80}, {Protocol: TCP, Number: 81}},
		Identities: declared,
	}}
	for i, account := range accounts {
		b.Set.Endpoints = append(b.Set.Endpoints, Endpoint{ID: fmt.Sprint(cluster, i), Sidecar: account})
		b.Health = append(b.Health, []Health{Healthy, Unhealthy}[i%2])
	}
	return b
}

// Clients accept the identities that a cluster declares, and the service accounts of its sidecars. An mTLS policy records only the
// declared ones, because it applies to every server with a recorded identity, and unrelated pods may share an account like "default".
func TestClientsAcceptSidecarsButPoliciesDoNotClaimTheirAccounts(t *testing.T) {
	declared := []string{"shop/cart"}
	sidecarAccounts := []string{"web", "", "cart", "default", "web"} // one for each endpoint; "" has no sidecar
	b := backendWithSidecars("a", declared, sidecarAccounts...)
	want := []string{"spiffe://td/ns/shop/sa/cart", "spiffe://td/ns/shop/sa/default", "spiffe://td/ns/shop/sa/web"}
	if found := b.Set.SPIFFEIDs("td"); !slices.Equal(found, want) {
		t.Errorf("clients accept %v, want %v", found, want)
	}
	wantDeclared := []string{"spiffe://td/ns/shop/sa/cart"}
	if found := new(MTLS).ServersOf(&Service{Backends: []Backend{b}}, "td").Identities; !slices.Equal(found, wantDeclared) {
		t.Errorf("the policy applies to every server that runs as %v, want %v", found, wantDeclared)
	}
}

// Port 80 requires mTLS, and 81 does not. An endpoint has an identity if it has a sidecar (an account other than ""), or if its
// cluster declares one. Endpoints are named by cluster and index.
func TestStrictPortOffersOnlyEndpointsWithAnIdentity(t *testing.T) {
	version := traffic.Target{Service: traffic.Name{Namespace: "shop", Name: "cart-v2"}}
	// The arguments are the cluster, its declared identities, and one account for each endpoint. Endpoints with an odd index are
	// unhealthy, which shows that each keeps its own health when others are filtered out.
	s := &Service{Backends: []Backend{
		backendWithSidecars("mixed", nil, "", "cart", "cart"),
		backendWithSidecars("declared", []string{"shop/cart"}, "", "cart"),
		backendWithSidecars("plain", nil, ""),
		backendWithSidecars("empty", nil),
	}}
	s.Versions = map[traffic.Target]*Service{version: {Backends: s.Backends}}
	endpoints := func(s *Service) (out []string) {
		for _, b := range s.Backends {
			for i, e := range b.Set.Endpoints {
				out = append(out, e.ID+" "+b.Health[i].String())
			}
		}
		return out
	}
	all, policy := endpoints(s), &MTLS{Ports: []uint16{80}}
	strict := s.Offering(s.Backends[0].Set.Ports[0], policy, "td")
	want := []string{"mixed1 unhealthy", "mixed2 healthy", "declared0 healthy", "declared1 unhealthy"}
	if !slices.Equal(endpoints(strict), want) || !slices.Equal(endpoints(strict.Versions[version]), want) {
		t.Errorf("got %v and, for the version, %v; want %v", endpoints(strict), endpoints(strict.Versions[version]), want)
	}
	if found := endpoints(s.Offering(s.Backends[0].Set.Ports[1], policy, "td")); !slices.Equal(found, all) {
		t.Errorf("the permissive port has %v, want %v", found, all)
	}
	// The service has sidecars, so the cluster without endpoints is not reported.
	if found := policy.Lacking(s, "td"); !slices.Equal(found, []string{"plain"}) {
		t.Errorf("the clusters %v lack identities, want only plain", found)
	}
}
