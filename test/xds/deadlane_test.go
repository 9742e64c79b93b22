//go:build e2e

package xds

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// exportBehindLanes exports shop/checkout from another network. Its two endpoints have the lanes
// [catalog.FirstLanePort] and the next on a gateway that the test provides.
func exportBehindLanes(t *testing.T, s *xdsserver.Server, gateway netip.Addr) {
	set := xdsserver.Set("shop/checkout", "east", "192.0.2.1:80", "192.0.2.2:80")
	var page catalog.LanePage
	for i := range set.Endpoints {
		set.Endpoints[i].Slot = uint8(i + 1)
		target := catalog.LaneTarget{SetKey: set.SetKey, Port: 80, Slot: uint8(i + 1)}
		page.Lanes = append(page.Lanes, catalog.Lane{Number: catalog.FirstLanePort + 2*uint16(i), LaneTarget: target, State: catalog.LaneOpen})
	}
	remote, err := json.Marshal(catalog.Gateway{Address: gateway, Advertise: []string{"192.0.2.9:7445"}})
	must.OK(t, err)
	s.Publish("east",
		catalog.Record{Replica: &catalog.Replica{Name: "e", Region: "east", Cluster: "east-1", Network: "far"}},
		catalog.Record{Object: &catalog.Object{ObjectKey: catalog.GatewayKey("east", "g"), Spec: remote, Version: catalog.ObjectVersion{Generation: 1, Region: "east"}}})
	s.Export(set)
	s.Object(catalog.KindGateway, catalog.GatewayKey(xdsserver.Region, "g").Name, catalog.Gateway{Address: gateway})
	s.Object(catalog.KindLanes, catalog.LanePageKey(xdsserver.Region, 0).Name, page)
	s.Catalog.SetGatewayHealth(map[string]catalog.GatewayHealth{"g": {State: catalog.GatewayReady, Reaches: map[string]bool{"east": true}}})
}

func serveLane(t *testing.T, at netip.AddrPort, handler http.HandlerFunc) {
	l, err := net.Listen("tcp", at.String())
	must.OK(t, err)
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
}

// A lane with nothing behind it reads the request and closes the connection. Envoy cannot know whether a
// server has received such a request, so it must not repeat a POST.
func TestEnvoyEjectsADeadLaneAndDoesNotRepeatAPost(t *testing.T) {
	t.Parallel()
	s, gateway := xdsserver.New(t), freeAddress(t).Addr()
	var swallowed atomic.Int64
	serveLane(t, netip.AddrPortFrom(gateway, catalog.FirstLanePort), func(http.ResponseWriter, *http.Request) {})
	serveLane(t, netip.AddrPortFrom(gateway, catalog.FirstLanePort+2), func(http.ResponseWriter, *http.Request) {
		swallowed.Add(1)
		panic(http.ErrAbortHandler)
	})
	exportBehindLanes(t, s, gateway)
	proxy := envoy(t, s.Bootstrap("shop/frontend"), xdsenvoy.Proxy{}, delta)
	gets(t, proxy, "checkout.shop", "200")

	web := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	await.Until(t, patience, "Envoy to eject the dead lane", func() error {
		before, failed := swallowed.Load(), int64(0)
		for range 10 {
			request, err := http.NewRequest(http.MethodPost, "http://"+proxy.String(), nil)
			must.OK(t, err)
			request.Host = "checkout.shop"
			answer, err := web.Do(request)
			must.OK(t, err)
			if must.OK(t, answer.Body.Close()); answer.StatusCode != http.StatusOK {
				failed++
			}
		}
		if lost := swallowed.Load() - before; lost != failed {
			t.Fatalf("the dead lane got %d requests, and %d failed", lost, failed)
		}
		if failed > 0 {
			return fmt.Errorf("%d of 10 requests failed", failed)
		}
		return nil
	})
}
