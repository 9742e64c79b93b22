package reachability

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/probe"
)

var remoteSet = catalog.SetKey{Cluster: "far-1", Service: catalog.ServiceName{Namespace: "n", Name: "web"}}

// remoteRegion stands for the gateways and the endpoints of the unreachable region "far".
type remoteRegion struct {
	mu sync.Mutex
	conditions
}

type conditions struct {
	noTunnel, blocked bool
	// broken means that the tunnel has failed, and the monitor of gateways has not noticed yet.
	broken bool
	// status is the HTTP status of the endpoint in each slot, or "" if it is down. Slots start at 1.
	status [3]string
}

func (r *remoteRegion) now() conditions {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.conditions
}

func (r *remoteRegion) Reach() (map[string]bool, bool) { return map[string]bool{"far": true}, true }
func (r *remoteRegion) RTTs() map[string]time.Duration { return nil }

func (r *remoteRegion) tunnels(string) (Tunnel, bool) {
	if c := r.now(); c.noTunnel {
		return nil, c.blocked
	}
	return r, false
}

func (r *remoteRegion) Check(context.Context) error {
	if r.now().broken {
		return errors.New("broken")
	}
	return nil
}

func (r *remoteRegion) Dial(_ context.Context, to catalog.LaneTarget) (net.Conn, error) {
	c := r.now()
	if c.broken || to.SetKey != remoteSet || to.Port != 9000 || c.status[to.Slot] == "" {
		return nil, errors.New("status 503")
	}
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		if request, err := http.ReadRequest(bufio.NewReader(server)); err == nil && request.URL.Path == "/healthz" {
			_, _ = io.WriteString(server, "HTTP/1.1 "+c.status[to.Slot]+"\r\nContent-Length: 0\r\n\r\n")
		}
	}()
	return client, nil
}

func catalogWithRemoteRegion(t *testing.T) *catalog.Catalog {
	set := &catalog.EndpointSet{
		SetKey: remoteSet, Source: "file",
		Ports: []catalog.Port{{Name: "http", Number: 80, Protocol: catalog.TCP}, {Name: "admin", Number: 9000, Protocol: catalog.TCP}},
		Check: &catalog.Check{
			Kind:               catalog.CheckHTTP,
			Port:               "admin",
			Path:               "/healthz",
			Timeout:            time.Second,
			HealthyThreshold:   1,
			UnhealthyThreshold: 1,
		},
	}
	for i, id := range []string{"a", "b"} {
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{
			ID:      id,
			Slot:    uint8(i + 1),
			Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}),
			Weight:  1,
			Health:  catalog.Healthy,
		})
	}
	c := catalog.New("home", "home")
	records := []catalog.Record{
		{Cluster: &catalog.Cluster{Name: "far-1"}},
		{Replica: &catalog.Replica{Name: "a", Region: "far", Network: "other"}},
		{Set: set},
	}
	if err := c.Reset(catalog.Snapshot{Region: "far", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
		t.Fatal(err)
	}
	return c
}

// The replicas of far are unreachable throughout, and the steps run in order. A failure of the local gateway proves nothing about
// far, so the previous verdict stays. far is the only other region, so this one is isolated when far is out.
func TestRegionInAnotherNetworkIsProbedThroughAGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, far := catalogWithRemoteRegion(t), &remoteRegion{conditions: conditions{noTunnel: true}}
		o := New(c, far, func(_ context.Context, target probe.Target) error {
			t.Errorf("dialed %s, which is an address of another network", target.Address)
			return nil
		}, slog.New(slog.DiscardHandler))
		o.Tunnels = far.tunnels
		go func() { _ = o.Run(t.Context()) }()
		time.Sleep(sweepEvery / 2) // the steps begin between two sweeps
		// Silent means that the endpoints have not been probed yet, ControlPlaneLost that one answers, and Out that none does.
		// An endpoint keeps its last health while no probe can get through. status has the answer in each slot, or "" for none.
		for _, step := range []struct {
			name string
			conditions
			want    catalog.Reach
			healthy [2]bool // of the endpoints in slots 1 and 2
		}{
			{
				name:       "no local gateway",
				conditions: conditions{noTunnel: true},
				want:       catalog.Silent,
				healthy:    [2]bool{true, true},
			},
			{
				name:       "one endpoint passes its check",
				conditions: conditions{status: [3]string{1: "500 Error", 2: "200 OK"}},
				want:       catalog.ControlPlaneLost,
				healthy:    [2]bool{false, true},
			},
			{
				name:       "the local gateway dies",
				conditions: conditions{broken: true},
				want:       catalog.ControlPlaneLost,
				healthy:    [2]bool{false, true},
			},
			{
				name:       "its death is noticed",
				conditions: conditions{noTunnel: true},
				want:       catalog.ControlPlaneLost,
				healthy:    [2]bool{false, true},
			},
			{
				name:       "the remote gateways are unreachable",
				conditions: conditions{noTunnel: true, blocked: true},
				want:       catalog.Out,
				healthy:    [2]bool{false, true},
			},
			{
				name:       "the remote gateways return",
				conditions: conditions{status: [3]string{1: "200 OK", 2: "200 OK"}},
				want:       catalog.ControlPlaneLost,
				healthy:    [2]bool{true, true},
			},
			{
				name:       "the gateways answer, but no endpoint does",
				conditions: conditions{},
				want:       catalog.Out,
				healthy:    [2]bool{},
			},
		} {
			far.mu.Lock()
			far.conditions = step.conditions
			far.mu.Unlock()
			time.Sleep(5 * time.Second)
			cond := c.Conditions()
			if cond.Reach["far"] != step.want || cond.Isolated != (step.want == catalog.Out) {
				t.Errorf("%s: the region is %s and isolated is %t, want %s", step.name, cond.Reach["far"], cond.Isolated, step.want)
			}
			b, _ := c.Part("far", remoteSet)
			if got := [2]bool{b.Health[0] != catalog.Unhealthy, b.Health[1] != catalog.Unhealthy}; got != step.healthy {
				t.Errorf("%s: the endpoints are %v, want healthy to be %v", step.name, b.Health, step.healthy)
			}
		}
	})
}

// Tunnels between networks carry only TCP. A health check of the UDP port "dns" is therefore not checkable, and goes to the first
// TCP port. A check that names no port also goes there, and is checkable.
func TestCheckOfAUDPPortFallsBackToTheFirstTCPPort(t *testing.T) {
	set := &catalog.EndpointSet{
		Ports: []catalog.Port{
			{Name: "dns", Number: 53, Protocol: catalog.UDP},
			{Name: "a", Number: 80, Protocol: catalog.TCP},
			{Name: "b", Number: 81, Protocol: catalog.TCP},
		},
		Endpoints: []catalog.Endpoint{{ID: "e", Slot: 7}},
	}
	for _, tt := range []struct {
		checkedPort   string
		wantPort      uint16
		wantCheckable bool
	}{
		{checkedPort: "", wantPort: 80, wantCheckable: true},
		{checkedPort: "b", wantPort: 81, wantCheckable: true},
		{checkedPort: "dns", wantPort: 80, wantCheckable: false},
	} {
		to, checkable := laneTarget(set, probe.Target{Key: probe.Key{Endpoint: "e"}, Check: catalog.Check{Port: tt.checkedPort}})
		if to.Port != tt.wantPort || to.Slot != 7 {
			t.Errorf("a check of port %q goes to %+v, want port %d of slot 7", tt.checkedPort, to, tt.wantPort)
		}
		if checkable != tt.wantCheckable {
			t.Errorf("port %q: checkable is %t, want %t", tt.checkedPort, checkable, tt.wantCheckable)
		}
	}
}
