package publicdns

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/internal/wait"
)

func TestWhatAProbeOfAPublicAddressFinds(t *testing.T) {
	serve := func(status int, config *tls.Config) net.Addr {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		s.Config.DisableGeneralOptionsHandler = true
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		s.TLS = config
		if config != nil {
			s.StartTLS()
		} else {
			s.Start()
		}
		t.Cleanup(s.Close)
		return s.Listener.Addr()
	}
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	secure := serve(200, &tls.Config{})
	for name, c := range map[string]struct {
		at       net.Addr
		protocol publiczone.Protocol
		host     string
		want     catalog.Health
	}{
		"HTTPS":                     {secure, publiczone.HTTPS, "example.com", catalog.Healthy},
		"another name":              {secure, publiczone.HTTPS, "example.org", catalog.Degraded},
		"a wildcard of other names": {secure, publiczone.HTTPS, "*.example.org", catalog.Degraded},
		"client certificates": {
			serve(200, &tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12}),
			publiczone.HTTPS, "example.com", catalog.Healthy,
		},
		"no TLS":                         {serve(200, nil), publiczone.HTTPS, "example.com", catalog.Unhealthy},
		"HTTP":                           {serve(404, nil), publiczone.HTTP, "example.com", catalog.Healthy},
		"a load balancer without Envoys": {serve(503, nil), publiczone.HTTP, "example.com", catalog.Unhealthy},
		"a frozen process":               {mute.Addr(), publiczone.HTTP, "example.com", catalog.Unhealthy},
		"TCP proves nothing":             {mute.Addr(), publiczone.TCP, "example.com", catalog.Unknown},
	} {
		at := netip.MustParseAddrPort(c.at.String())
		e := catalog.Endpoint{Address: at.Addr(), Ports: publiczone.Probe{Protocol: c.protocol, Port: at.Port()}.Ports()}
		timeout := time.Minute
		if name == "a frozen process" {
			timeout = 50 * time.Millisecond
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		to, _ := publicTarget(&e, c.host)
		if got, _ := publicHealth(to, probeListener(ctx, to), c.host); got != c.want {
			t.Errorf("%s: expected %s, found %s", name, c.want, got)
		}
		cancel()
	}
}

func TestAPortWithManyHostNamesFailsAndRecoversAsAWhole(t *testing.T) {
	var probes atomic.Int32
	answer := answered
	p := &prober{timeout: time.Minute, probe: func(context.Context, target) result {
		probes.Add(1)
		return result{verdict: answer}
	}}
	targets := map[target]bool{}
	for i := range 100 {
		targets[target{serverName: fmt.Sprint(i)}] = true
	}
	p.setTargets(targets)
	now := time.Unix(0, 0)
	failedAfter := func(rounds int) (failed int) {
		for range rounds {
			now = now.Add(time.Second)
			p.update(t.Context(), now)
			if n := probes.Swap(0); n > maxProbesOfPort {
				t.Errorf("%d probes in one round", n)
			}
		}
		for _, s := range p.states {
			if s.failed() {
				failed++
			}
		}
		return failed
	}
	failedAfter(13)
	answer = refused
	if first, second := failedAfter(1), failedAfter(1); first != 0 || second != len(targets) {
		t.Errorf("expected all to fail in the second round, found %d and then %d", first, second)
	}
	answer = answered
	if failed := failedAfter(1); failed > 2*maxProbesOfPort {
		t.Errorf("%d still fail after the port has answered", failed)
	}
}

func TestARegionThatADrillCutsOffSendsNoProbe(t *testing.T) {
	gateways := &prober{probe: func(context.Context, target) result {
		t.Error("a probe was sent")
		return result{}
	}}
	set := withHTTPS(published("east", 0, "shop/192.0.2.1", catalog.Healthy)).Set
	found := Remote{Zone: "app.example.com"}.probe(t.Context(), gateways, []*catalog.EndpointSet{set}, true)
	if health := found[set.SetKey]["shop/192.0.2.1"]; health != catalog.Unhealthy {
		t.Errorf("expected the gateway to count as unreachable, found %s", health)
	}
}

func TestProberDoesNotHoldAPauseAgainstAGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pausedAt := time.Now()
		ctx := (&wait.Clock{Source: func() time.Time { return pausedAt }}).In(t.Context())
		p := &prober{timeout: checkTimeout, probe: func(ctx context.Context, _ target) result {
			if !wait.For(ctx, 10*checkTimeout) {
				return result{verdict: unreachable}
			}
			return result{verdict: answered}
		}}
		p.setTargets(map[target]bool{{}: true})
		p.update(ctx, time.Now())
		if state := p.states[target{}]; state.failed() {
			t.Errorf("the target has failed: %+v", state)
		}
	})
}
