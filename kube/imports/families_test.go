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

	"github.com/federator/federator/federation/catalog"
)

func TestKEP1645ImportHasIPsOfExportedFamiliesOnly(t *testing.T) {
	ipv4, ipv6, both := catalog.Properties{IPv4: true}, catalog.Properties{IPv6: true}, catalog.Properties{IPv4: true, IPv6: true}
	withoutEndpoints := func(p catalog.Properties) catalog.Backend { return withProperties(backend("east-1@us-east/a "), p) }
	withEndpoint := func() catalog.Backend { return backend("east-1@us-east/a h") }
	for name, tt := range map[string]struct {
		exported []catalog.Backend
		want     []corev1.IPFamily
	}{
		"IPv4, scaled to none": {exported: []catalog.Backend{withoutEndpoints(ipv4)}, want: []corev1.IPFamily{"IPv4"}},
		"IPv6, scaled to none": {exported: []catalog.Backend{withoutEndpoints(ipv6)}, want: []corev1.IPFamily{"IPv6"}},
		"both":                 {exported: []catalog.Backend{withoutEndpoints(both)}, want: []corev1.IPFamily{"IPv4", "IPv6"}},
		"one of each": {
			exported: []catalog.Backend{withoutEndpoints(ipv6), withProperties(backend("west-1@us-west/a h"), ipv4)},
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
		"nothing known": {exported: []catalog.Backend{backend("east-1@us-east/a ")}, want: []corev1.IPFamily{"IPv4", "IPv6"}},
	} {
		s := newStore(t, tt.exported...)
		s.dualStack = true
		s.settle(t)
		if i := s.in.Facts.Import; !slices.Equal(i.Spec.IPFamilies, tt.want) || len(i.Spec.IPs) != len(tt.want) {
			t.Errorf("%s: expected %v, found %v, %v", name, tt.want, i.Spec.IPFamilies, i.Spec.IPs)
		}
	}
}

func TestImportIPsFollowExportedFamilies(t *testing.T) {
	s := newStore(t, backend("east-1@us-east/a h"))
	s.dualStack = true
	s.settle(t)
	was := s.in.Facts.Import.Spec.IPs
	s.setExports(t, backend("east-1@us-east/a h"), withIPv6Addresses(backend("west-2@us-west/a h")))
	s.settle(t)
	wide := s.in.Facts.Import.Spec.IPs
	if len(was) != 1 || len(wide) != 2 || wide[0] != was[0] {
		t.Errorf("expected one more IP than %v, found %v", was, wide)
	}
	s.setExports(t, backend("east-1@us-east/a h"))
	s.settle(t)
	if now := s.in.Facts.Import.Spec; !slices.Equal(now.IPs, was) || !slices.Equal(now.IPFamilies, []corev1.IPFamily{"IPv4"}) {
		t.Errorf("no longer exported over IPv6: expected %v, found %v of %v", was, now.IPs, now.IPFamilies)
	}
	s.setExports(t, backend("east-1@us-east/a h"), withIPv6Addresses(backend("west-2@us-west/a h")))
	s.settle(t)
	if now := s.in.Facts.Import.Spec.IPs; !slices.Equal(now, wide) {
		t.Errorf("expected %v for the life of the import, found %v", wide, now)
	}
}

// The derived Service starts as dual-stack.
func TestImportDropsRemovedFamilies(t *testing.T) {
	ipv4, ipv6, both := catalog.Properties{IPv4: true}, catalog.Properties{IPv6: true}, catalog.Properties{IPv4: true, IPv6: true}
	v4, v6 := []corev1.IPFamily{"IPv4"}, []corev1.IPFamily{"IPv6"}
	for name, tt := range map[string]struct {
		next catalog.Backend
		want []corev1.IPFamily
		ips  int
	}{
		"single stack, IPv4":       {withProperties(backend("east-1@us-east/a h"), ipv4), v4, 1},
		"single stack, IPv6":       {withProperties(withIPv6Addresses(backend("east-1@us-east/a h")), ipv6), v6, 1},
		"IPv6, scaled to none":     {withProperties(backend("east-1@us-east/a "), ipv6), v6, 1},
		"headless":                 {headless(withProperties(backend("east-1@us-east/a h"), ipv4)), v4, 0},
		"headless, scaled to none": {headless(withProperties(backend("east-1@us-east/a "), ipv4)), v4, 0},
		"headless, of endpoints":   {headless(backend("east-1@us-east/a h")), v4, 0},
		"headless, of both":        {headless(withProperties(backend("east-1@us-east/a h"), both)), []corev1.IPFamily{"IPv4", "IPv6"}, 0},
	} {
		s := newStore(t, withProperties(backend("east-1@us-east/a h"), both))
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

func TestUnsupportedFamilyIsNotRequestedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := newServer(t), newWorld()
		w.export(t, withIPv6Addresses(backend("east-1@us-east/a h")))
		defer s.start(t, "replica-0", w.Catalog).stop()
		advance(5 * time.Second)
		i := s.serviceImport(t)
		if i == nil || !slices.Equal(i.Spec.IPFamilies, []corev1.IPFamily{"IPv4"}) {
			t.Fatalf("expected what the cluster has, found %+v", i)
		}
		if c := findCondition(t, i.Status.Conditions, "Ready"); c.Status != metav1.ConditionFalse || c.Reason != "IPFamilyNotSupported" {
			t.Errorf("expected Ready=False, IPFamilyNotSupported, found %+v", c)
		}
		s.clearWrites()
		advance(time.Minute)
		if found := s.written(); len(found) > 0 {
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
