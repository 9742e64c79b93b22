package lrs

import (
	"fmt"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/signals"
)

func TestLoadReportsTellWhatIsOpen(t *testing.T) {
	r := newReplica(t, 1, 1)
	inProgress := func(cluster string, at *corev3.Locality) *endpointv3.ClusterStats {
		return &endpointv3.ClusterStats{
			ClusterName: cluster, LoadReportInterval: durationpb.New(2 * time.Second), TotalDroppedRequests: 4,
			UpstreamLocalityStats: []*endpointv3.UpstreamLocalityStats{
				{Locality: at, TotalIssuedRequests: 10, TotalSuccessfulRequests: 7, TotalRequestsInProgress: 5},
			},
		}
	}
	valid := inProgress("s00000.n:80", inClusterC)
	current := Sender{Envoy: true, Signals: true}
	forwarding := current
	forwarding.TCPTargets = []string{"s00000.n"}
	for name, tt := range map[string]struct {
		sender Sender
		stats  *endpointv3.ClusterStats
		want   []signals.Saturation
	}{
		"gRPC":                   {Sender{}, valid, []signals.Saturation{{Open: 10_000, Waiting: 10_000}}},
		"Envoy has answers":      {current, valid, []signals.Saturation{{Open: 10_000, Waiting: 6000}}},
		"no golden signals":      {Sender{Envoy: true}, valid, []signals.Saturation{{Open: 10_000, Waiting: 6000}, {Unreported: 1, Overflows: 4}}},
		"connections never wait": {forwarding, valid, nil},
		"an idle cluster":        {Sender{Envoy: true}, &endpointv3.ClusterStats{ClusterName: "s00000.n:80"}, nil},
		"an unknown service":     {current, inProgress("other.n:80", inClusterC), nil},
		"an unknown region":      {current, inProgress("s00000.n:80", &corev3.Locality{Region: "x", SubZone: "c"}), nil},
	} {
		var found []signals.Saturation
		c := &reporter{Sender: tt.sender, history: newCallHistory(time.Now())}
		for _, row := range r.readSaturation(c, []*endpointv3.ClusterStats{tt.stats}, time.Now()) {
			found = append(found, row.Saturation)
		}
		if fmt.Sprint(found) != fmt.Sprint(tt.want) {
			t.Errorf("%s: expected %+v, found %+v", name, tt.want, found)
		}
	}
}

func TestAClientCannotMakeAReplicaRememberMuch(t *testing.T) {
	r := newReplica(t, 1, 1)
	c := &reporter{history: newCallHistory(time.Now())}
	stats := &endpointv3.ClusterStats{ClusterName: "s00000.n:80"}
	for i := range 2 * maxRememberedLocalities {
		invented := &endpointv3.UpstreamLocalityStats{Locality: &corev3.Locality{Region: fmt.Sprint(i)}, TotalRequestsInProgress: 1}
		stats.UpstreamLocalityStats = append(stats.UpstreamLocalityStats, invented)
	}
	rows := r.readSaturation(c, []*endpointv3.ClusterStats{stats}, time.Now())
	if len(rows) > 0 || len(c.history.open.waits) > maxRememberedLocalities {
		t.Errorf("found %d rows and %d localities", len(rows), len(c.history.open.waits))
	}
	r.readSaturation(c, nil, time.Now().Add(time.Hour))
	if len(c.history.open.waits) > 0 {
		t.Errorf("expected the localities to be forgotten, found %d", len(c.history.open.waits))
	}
}
