package probe

import (
	"fmt"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

// backend is service name with endpoints 0 to n-1 spread over zones a and b.
func backend(name string, n int, check *catalog.Check, ports ...catalog.Port) catalog.Backend {
	set := &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: "c", Service: catalog.ServiceName{Namespace: "shop", Name: name}},
		Ports:  ports, Check: check,
	}
	b := catalog.Backend{Region: "r", Set: set}
	for i := range n {
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{
			ID: fmt.Sprint(i), Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), Zone: string(rune('a' + i%2)),
		})
		b.Health = append(b.Health, catalog.Healthy)
	}
	return b
}

func tcpPort(name string, n uint16) catalog.Port {
	return catalog.Port{Name: name, Protocol: catalog.TCP, Number: n}
}

func TestTargetsDialThePortTheCheckNames(t *testing.T) {
	udp := catalog.Port{Name: "dns", Protocol: catalog.UDP, Number: 53}
	tests := []struct {
		name  string
		check *catalog.Check
		ports []catalog.Port
		own   map[string]uint16
		want  []string
	}{
		{"no check", nil, []catalog.Port{tcpPort("http", 80)}, nil, nil},
		{"first TCP port", &catalog.Check{}, []catalog.Port{udp, tcpPort("http", 80)}, nil, []string{"10.0.0.0:80"}},
		{"named port", &catalog.Check{Port: "admin"}, []catalog.Port{tcpPort("http", 80), tcpPort("admin", 81)}, nil, []string{"10.0.0.0:81"}},
		{"own number", &catalog.Check{}, []catalog.Port{tcpPort("http", 80)}, map[string]uint16{"http": 8080}, []string{"10.0.0.0:8080"}},
		{"no such port", &catalog.Check{Port: "x"}, []catalog.Port{tcpPort("http", 80)}, nil, nil},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			set := backend("s", 1, tc.check, tc.ports...).Set
			set.Endpoints[0].Ports = tc.own
			var got []string
			for _, target := range Targets(set) {
				got = append(got, target.Address)
			}
			if !reflect.DeepEqual(got, tc.want) {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}

func TestTargetsOfAHostileCheckAreBounded(t *testing.T) {
	for _, check := range []catalog.Check{{}, {Interval: -1, Timeout: 1 << 60, HealthyThreshold: 1000}} {
		c := Targets(backend("s", 1, &check, tcpPort("http", 80)).Set)[0].Check
		if c.Interval < 100*time.Millisecond || c.Timeout < time.Millisecond || c.Timeout > time.Minute || c.HealthyThreshold > 10 || c.HealthyThreshold < 1 {
			t.Errorf("got %+v", c)
		}
	}
}
