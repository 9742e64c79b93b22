package loadreport

import (
	"bytes"
	"compress/flate"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

// callHundredServices reports five seconds of one Envoy, which calls 100 services in three zones about once a second each.
func callHundredServices(x *Service, random *rand.Rand) {
	var loads Rows
	report := reportOf("front", "west")
	for i := range 100 {
		golden := answered("west-1", 0, 0)
		golden.Service.Name = fmt.Sprint("service-", i)
		golden.Version = golden.Service
		for _, zone := range []string{"us-east-1a", "us-east-1b", "us-east-1c"} {
			r := row("front", "west-1", 1+random.Uint64N(2), 0)
			r.Kind, r.Service, r.Version, r.Locality.Zone, r.Covered = Envoy, golden.Service, golden.Service, zone, r.Requests
			loads = append(loads, r)
			golden.Status2xx += r.Requests
		}
		for range golden.Status2xx {
			golden.Latency.Add(time.Duration(1e6*math.Exp(random.NormFloat64()/2)), 1)
		}
		report.Rows = append(report.Rows, golden)
		report.Saturation = append(report.Saturation, signals.SaturationRow{
			Kind: golden.Kind, Service: golden.Service, Version: golden.Version, Locality: golden.Locality, Cluster: golden.Cluster,
			Saturation: signals.Saturation{Open: 1 + random.Uint64N(20)},
		})
	}
	x.Receive(loads, 0)
	x.ReceiveGolden(report)
}

// The figures are those of the messages, without the headers of gRPC, TLS and TCP.
func TestSummariesOfAHundredServicesAreCheap(t *testing.T) {
	var want *loadpb.TopResponse
	for _, c := range []struct {
		name         string
		plain, fresh bool
		maxKiB       float64
	}{
		{name: "release 0.6.0", plain: true, fresh: true, maxKiB: 70},
		{name: "while failover on errors decides", fresh: true, maxKiB: 6},
		{name: "by default", maxKiB: 2},
	} {
		inNetwork(t, []string{"west-0", "east-0"}, func(n *network) {
			n.mu.Lock()
			n.plain["west-0"] = c.plain
			n.mu.Unlock()
			east, random := n.replicas["east-0"], rand.New(rand.NewPCG(1, 2))
			east.Store.WantFreshSummaries(c.fresh)
			sentUntil := func(period time.Duration) int {
				everyFiveSeconds(period, func() { callHundredServices(n.replicas["west-0"], random) })
				n.mu.Lock()
				defer n.mu.Unlock()
				return n.sent["west-0"]
			}
			before := sentUntil(15 * time.Second)
			rate := float64(sentUntil(20*time.Second)-before) / 20.5 / 1024
			if t.Logf("%s: %.2f KiB/s", c.name, rate); rate > c.maxKiB {
				t.Errorf("%s: expected at most %g KiB/s", c.name, c.maxKiB)
			}
			top, err := east.Top(t.Context(), &loadpb.TopRequest{})
			if err != nil || len(top.GetRows()) != 100 {
				t.Fatalf("%s: expected 100 rows, found %d, %v", c.name, len(top.GetRows()), err)
			}
			if c.plain {
				want = top
			} else if diff := cmp.Diff(want.GetRows(), top.GetRows(), protocmp.Transform()); c.fresh && diff != "" {
				t.Errorf("compression changes the rows (-want +got):\n%s", diff)
			}
		})
	}
}

func TestAFreshSummaryArrivesSoonAfterItIsWanted(t *testing.T) {
	inNetwork(t, []string{"west-0", "east-0"}, func(n *network) {
		east, random := n.replicas["east-0"], rand.New(rand.NewPCG(1, 2))
		for phase := time.Duration(0); phase < summaryEvery; phase += 300 * time.Millisecond {
			east.Store.WantFreshSummaries(false)
			callHundredServices(n.replicas["west-0"], random)
			time.Sleep(2*summaryEvery + phase)
			wanted := time.Now()
			east.Store.WantFreshSummaries(true)
			time.Sleep(freshSummaryEvery + time.Millisecond)
			if age := wanted.Sub(east.Store.Summaries()[0].Time); age > summaryReuse {
				t.Errorf("phase %v: the summary is %v older than the wish for it", phase, age)
			}
		}
	})
}

// fixedAnswer is a replica that always gives the same summary.
type fixedAnswer struct {
	loadpb.LoadExchangeClient
	deflated []byte
}

func (f fixedAnswer) Summary(context.Context, *loadpb.SummaryRequest, ...grpc.CallOption) (*loadpb.SummaryResponse, error) {
	return &loadpb.SummaryResponse{Deflated: f.deflated}, nil
}

func TestAskForSummaryRefusesWhatItCannotInflate(t *testing.T) {
	var large bytes.Buffer
	w, _ := flate.NewWriter(&large, flate.BestSpeed)
	_, _ = w.Write(make([]byte, maxInflatedBytes+1))
	_ = w.Close()
	for want, deflated := range map[string][]byte{"more than": large.Bytes(), "unexpected EOF": large.Bytes()[:100]} {
		if _, err := askForSummary(t.Context(), fixedAnswer{deflated: deflated}, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("expected an error with %q, found %v", want, err)
		}
	}
}

func BenchmarkSummary(b *testing.B) {
	x := NewService(Config{Store: NewStore(), Metrics: prometheus.NewRegistry()})
	callHundredServices(x, rand.New(rand.NewPCG(1, 2)))
	for _, deflated := range []bool{false, true} {
		b.Run(fmt.Sprint("deflated=", deflated), func(b *testing.B) {
			for b.Loop() {
				answer, _ := x.Summary(b.Context(), &loadpb.SummaryRequest{AcceptsDeflated: deflated})
				message, _ := proto.Marshal(answer)
				b.ReportMetric(float64(len(message)), "bytes")
			}
		})
	}
}
