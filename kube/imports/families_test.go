package imports

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog"
)

// In a dual-stack cluster, an import gets one IP for each family that an exported Service declares or has endpoints in.
func TestKEP1645ImportHasIPsOfExportedFamiliesOnly(t *testing.T) {
	ipv4, ipv6, both := catalog.Properties{IPv4: true}, catalog.Properties{IPv6: true}, catalog.Properties{IPv4: true, IPv6: true}
	withoutEndpoints := func(p catalog.Properties) catalog.Backend { return withProperties(backend("east-1@us-east/a"), p) }
	withEndpoint := func() catalog.Backend { return backend("east-1@us-east/a", healthy(1)) }
	for name, tt := range map[string]struct {
		exported []catalog.Backend
		want     []corev1.IPFamily
	}{
		"IPv4, scaled to none": {exported: []catalog.Backend{withoutEndpoints(ipv4)}, want: []corev1.IPFamily{"IPv4"}},
		"IPv6, scaled to none": {exported: []catalog.Backend{withoutEndpoints(ipv6)}, want: []corev1.IPFamily{"IPv6"}},
		"both":                 {exported: []catalog.Backend{withoutEndpoints(both)}, want: []corev1.IPFamily{"IPv4", "IPv6"}},
		"one of each": {
			exported: []catalog.Backend{withoutEndpoints(ipv6), withProperties(backend("west-1@us-west/a", healthy(1)), ipv4)},
			want:     []corev1.IPFamily{"IPv4", "IPv6"},
		},
		"unset, with IPv4 endpoints": {exported: []catalog.Backend{withEndpoint()}, want: []corev1.IPFamily{"IPv4"}},
		"unset, with IPv6 endpoints": {
			exported: []catalog.Backend{withIPv6Addresses(withEndpoint())},
			want:     []corev1.IPFamily{"IPv6"},
		},
		"IPv4, with endpoints of IPv6 made by hand": {
			exported: []catalog.Backend{withProperties(withIPv6Addresses(withEndpoint()), ipv4)},
			want:     []corev1.IPFamily{"IPv4", "IPv6"},
		},
		// Without a declared family or an endpoint, the import gets all families of the cluster.
		"nothing known": {exported: []catalog.Backend{backend("east-1@us-east/a")}, want: []corev1.IPFamily{"IPv4", "IPv6"}},
	} {
		s := newImportingCluster(t, tt.exported...)
		s.dualStack = true
		s.settle(t)
		if i := s.in.Facts.Import; !slices.Equal(i.Spec.IPFamilies, tt.want) || len(i.Spec.IPs) != len(tt.want) {
			t.Errorf("%s: expected %v, found %v, %v", name, tt.want, i.Spec.IPFamilies, i.Spec.IPs)
		}
	}
}

// An IPv6 exporter joins an IPv4 service, leaves, and returns. The import gains an IPv6 address, loses it, and gets the same
// one back.
func TestImportIPsFollowExportedFamilies(t *testing.T) {
	ipv4Exporter := backend("east-1@us-east/a", healthy(1))
	ipv6Exporter := withIPv6Addresses(backend("west-2@us-west/a", healthy(1)))
	s := newImportingCluster(t, ipv4Exporter)
	s.dualStack = true
	s.settle(t)
	ipv4Only := s.in.Facts.Import.Spec.IPs
	s.setExports(t, ipv4Exporter, ipv6Exporter)
	s.settle(t)
	dualStack := s.in.Facts.Import.Spec.IPs
	if len(ipv4Only) != 1 || len(dualStack) != 2 || dualStack[0] != ipv4Only[0] {
		t.Errorf("expected one more IP than %v, found %v", ipv4Only, dualStack)
	}
	s.setExports(t, ipv4Exporter)
	s.settle(t)
	if got := s.in.Facts.Import.Spec; !slices.Equal(got.IPs, ipv4Only) || !slices.Equal(got.IPFamilies, []corev1.IPFamily{"IPv4"}) {
		t.Errorf("no longer exported over IPv6: expected %v, found %v of %v", ipv4Only, got.IPs, got.IPFamilies)
	}
	s.setExports(t, ipv4Exporter, ipv6Exporter)
	s.settle(t)
	if got := s.in.Facts.Import.Spec.IPs; !slices.Equal(got, dualStack) {
		t.Errorf("expected %v for the life of the import, found %v", dualStack, got)
	}
}

// A dual-stack export is replaced by next. The import then lists only the families and IPs that are still exported.
// An export has the families that its Service declares, even without endpoints, and those of its endpoints. Endpoints are IPv4 by
// default. A headless import has no IPs.
func TestImportDropsRemovedFamilies(t *testing.T) {
	ipv4, ipv6, both := catalog.Properties{IPv4: true}, catalog.Properties{IPv6: true}, catalog.Properties{IPv4: true, IPv6: true}
	v4, v6 := []corev1.IPFamily{"IPv4"}, []corev1.IPFamily{"IPv6"}
	for name, tt := range map[string]struct {
		next catalog.Backend
		want []corev1.IPFamily
		ips  int
	}{
		"single stack, IPv4": {next: withProperties(backend("east-1@us-east/a", healthy(1)), ipv4), want: v4, ips: 1},
		"single stack, IPv6": {
			next: withProperties(withIPv6Addresses(backend("east-1@us-east/a", healthy(1))), ipv6),
			want: v6,
			ips:  1,
		},
		"IPv6, scaled to none":     {next: withProperties(backend("east-1@us-east/a"), ipv6), want: v6, ips: 1},
		"headless":                 {next: headless(withProperties(backend("east-1@us-east/a", healthy(1)), ipv4)), want: v4, ips: 0},
		"headless, scaled to none": {next: headless(withProperties(backend("east-1@us-east/a"), ipv4)), want: v4, ips: 0},
		"headless, of endpoints":   {next: headless(backend("east-1@us-east/a", healthy(1))), want: v4, ips: 0},
		"headless, of both": {
			next: headless(withProperties(backend("east-1@us-east/a", healthy(1)), both)),
			want: []corev1.IPFamily{"IPv4", "IPv6"},
			ips:  0,
		},
	} {
		s := newImportingCluster(t, withProperties(backend("east-1@us-east/a", healthy(1)), both))
		s.dualStack = true
		s.settle(t)
		if found := s.in.Facts.Import.Spec.IPs; len(found) != 2 {
			t.Fatalf("expected two IPs at first, found %v", found)
		}
		s.setExports(t, tt.next)
		s.settle(t)
		found := s.in.Facts.Import.Spec
		if !slices.Equal(found.IPFamilies, tt.want) || len(found.IPs) != tt.ips {
			t.Errorf("%s: expected %d IPs and families %v, found %v of %v", name, tt.ips, tt.want, found.IPs, found.IPFamilies)
		}
		for _, ip := range found.IPs {
			if netip.MustParseAddr(ip).Is4() != (found.IPFamilies[0] == corev1.IPv4Protocol) {
				t.Errorf("%s: %s is not of %v", name, ip, found.IPFamilies)
			}
		}
	}
}

// The service has only IPv6 endpoints, and the fake API server rejects IPv6 Services. The writer falls back to IPv4, reports
// the import as not ready, and does not keep trying.
func TestUnsupportedFamilyIsNotRequestedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, withIPv6Addresses(backend("east-1@us-east/a", healthy(1))))
		defer api.start(t, "replica-0", fed.Catalog).stop()
		advance(5 * time.Second)
		i := api.serviceImport(t)
		if i == nil || !slices.Equal(i.Spec.IPFamilies, []corev1.IPFamily{"IPv4"}) {
			t.Fatalf("expected an import with the family IPv4, found %+v", i)
		}
		if c := findCondition(t, i.Status.Conditions, "Ready"); c.Status != metav1.ConditionFalse || c.Reason != "IPFamilyNotSupported" {
			t.Errorf("expected Ready=False, IPFamilyNotSupported, found %+v", c)
		}
		api.clearWrites()
		advance(time.Minute)
		if found := api.written(); len(found) > 0 {
			t.Errorf("expected no further writes, found %v", found)
		}
	})
}

// withIPv6Addresses returns the backend with IPv6 addresses for its endpoints.
func withIPv6Addresses(b catalog.Backend) catalog.Backend {
	for i := range b.Set.Endpoints {
		b.Set.Endpoints[i].Address = netip.MustParseAddr(fmt.Sprintf("fd01::%d", i+1))
	}
	return b
}
