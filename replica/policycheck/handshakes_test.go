package policycheck

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
)

// manyMTLSServices has services that require mTLS, with endpoints in two regions.
func manyMTLSServices(services, endpoints int) *feature.Facts {
	v := &feature.Facts{Region: "here", Conditions: &catalog.Conditions{MTLS: map[string]*catalog.MTLS{}}}
	for i := range services {
		s := &catalog.Service{}
		for _, region := range []string{"here", "there"} {
			b := catalog.Backend{Region: region, Set: &catalog.EndpointSet{
				SetKey: catalog.SetKey{Cluster: region, Service: catalog.ServiceName{Namespace: "shop", Name: fmt.Sprint("s", i)}},
				Ports:  []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}},
			}}
			for n := range endpoints {
				b.Set.Endpoints = append(b.Set.Endpoints, catalog.Endpoint{Address: netip.AddrFrom4([4]byte{127, 0, 0, byte(n)})})
				b.Health = append(b.Health, []catalog.Health{catalog.Healthy, catalog.Unhealthy}[n%2])
			}
			s.Name, s.Backends = b.Set.Service, append(s.Backends, b)
		}
		v.Services, v.Conditions.MTLS[s.Name.String()] = append(v.Services, s), &catalog.MTLS{}
	}
	return v
}

func always(ClusterPort) bool { return true }

func TestHandshakesCoverEveryServiceAndAreBounded(t *testing.T) {
	if n := len(sampleMTLSEndpoints(manyMTLSServices(1, 100), always, nil)); n != maxHandshakesPerPort {
		t.Errorf("one port: expected %d handshakes, found %d", maxHandshakesPerPort, n)
	}
	v, covered := manyMTLSServices(500, 20), map[catalog.SetKey]bool{}
	sample := sampleMTLSEndpoints(v, always, nil)
	for _, e := range sample {
		covered[e.Set] = true
		if e.Set.Cluster != "here" || e.Address.Addr().As4()[3]%2 == 1 {
			t.Fatalf("expected healthy endpoints of the own region only, found %+v", e)
		}
	}
	if len(sample) != maxHandshakes || len(covered) != 500 {
		t.Errorf("expected %d handshakes with 500 services, found %d with %d", maxHandshakes, len(sample), len(covered))
	}
	synctest.Test(t, func(t *testing.T) {
		handshakes := new(Prober).Probe(t.Context(), v, func(context.Context, string, string) (net.Conn, error) {
			conn, _ := net.Pipe() // nobody ever answers
			return conn, nil
		}, nil, 0)
		silent := 0
		for _, e := range handshakes {
			if e.Answer == NoAnswer {
				silent++
			}
		}
		if silent != handshakeWorkers {
			t.Errorf("expected only the %d endpoints that had their full time to be called silent, found %d", handshakeWorkers, silent)
		}
	})
}

func TestOnlyPortsThatFailAreTriedAgainAtOnceAndWithTheFailedEndpoint(t *testing.T) {
	facts := manyMTLSServices(1, 200)
	facts.Now = time.Now()
	var dials atomic.Int32
	var broken atomic.Pointer[string]
	dial := func(_ context.Context, _, address string) (net.Conn, error) {
		dials.Add(1)
		if broken.CompareAndSwap(nil, &address); *broken.Load() != address {
			return nil, errors.New("connection refused")
		}
		conn, other := net.Pipe()
		return conn, other.Close()
	}
	var prober Prober
	for range 10 {
		ports := Ports{Handshakes: prober.Probe(t.Context(), facts, dial, nil, time.Minute)}
		if len(ports.checkHandshakes()) != 1 {
			t.Fatal("the problem of one of 100 endpoints has gone by itself")
		}
	}
	broken.Store(new(""))
	for _, step := range []struct {
		after time.Duration
		want  int32
	}{{0, maxHandshakesPerPort}, {time.Second, 0}, {time.Minute, maxHandshakesPerPort}} {
		dials.Store(0)
		facts.Now = facts.Now.Add(step.after)
		if prober.Probe(t.Context(), facts, dial, nil, time.Minute); dials.Load() != step.want {
			t.Errorf("after %s: expected %d handshakes, found %d", step.after, step.want, dials.Load())
		}
	}
}
