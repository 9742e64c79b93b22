//go:build e2e

package percentiles

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/xds/ir"
)

// Each sidecar calls all services of one group. Ten sidecars share an identity.
const groups, servicesOfAGroup, sidecarsOfAnIdentity = 10, 10, 10

func serviceName(group, i int) string { return fmt.Sprintf("group%d-service%d", group, i) }

// report is a call as Envoy has encoded it.
type report struct {
	message []byte
	headers metadata.MD
}

// recorder is a server that keeps the latest report.
type recorder struct {
	mu     sync.Mutex
	latest report
}

func (r *recorder) handle(_ any, stream grpc.ServerStream) error {
	var encoded emptypb.Empty
	if err := stream.RecvMsg(&encoded); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest.message = encoded.ProtoReflect().GetUnknown()
	r.latest.headers, _ = metadata.FromIncomingContext(stream.Context())
	return stream.SendMsg(&emptypb.Empty{})
}

// redirect makes a printed bootstrap send its golden signals to an address.
func redirect(printed string, to netip.AddrPort) string {
	const cluster = `{"name": "recorder", "http2_protocol_options": {}, "load_assignment": {"cluster_name": "recorder", "endpoints": [
		{"lb_endpoints": [{"endpoint": {"address": {"socket_address": {"address": "%s", "port_value": %d}}}}]}]}}`
	var config map[string]any
	_ = json.Unmarshal([]byte(printed), &config) // Envoy reports any mistake
	static := config["static_resources"].(map[string]any)
	static["clusters"] = append(static["clusters"].([]any), json.RawMessage(fmt.Sprintf(cluster, to.Addr(), to.Port())))
	sinks, _ := json.Marshal(config["stats_sinks"])
	config["stats_sinks"] = json.RawMessage(strings.ReplaceAll(string(sinks), `"`+ir.ReplicasCluster+`"`, `"recorder"`))
	text, _ := json.Marshal(config)
	return string(text)
}

// recordReport returns what a real Envoy sends when it calls the first group. Three of the services also have errors.
func (f federation) recordReport() (recorded report) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(f, err)
	r := &recorder{}
	server := grpc.NewServer(grpc.UnknownServiceHandler(r.handle))
	go server.Serve(l)
	defer server.Stop()
	at := netip.MustParseAddrPort(l.Addr().String())
	e := f.startEnvoy("west", "shop/recorded", func(printed string) string { return redirect(printed, at) })
	f.Await("an answer", func() error { return e.get(serviceName(0, 0), "") })

	const failing = 3
	ctx, stop := context.WithCancel(f.Context())
	var calls sync.WaitGroup
	defer calls.Wait()
	defer stop()
	for i := range servicesOfAGroup {
		calls.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				query := "delay=" + delayAt(float64(n*37%100)/100, 10*time.Millisecond).String()
				if i < failing && n%20 == 0 {
					query += "&fail"
				}
				_ = e.get(serviceName(0, i), query) // some are meant to fail
			}
		})
	}
	wait.For(ctx, 2*ir.SignalsInterval) // so that the load covers a whole report
	f.Await("a report about all services", func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		recorded = r.latest
		if n := bytes.Count(recorded.message, []byte(ir.SignalsPrefix(ir.AnsweredRequests))); n != servicesOfAGroup+failing {
			return fmt.Errorf("found %d series", n)
		}
		return nil
	})
	return recorded
}

// usage is what a replica has used during a period.
type usage struct{ percentOfCore, resident float64 }

// scrape returns the values of a replica's metrics by their names.
func (f federation) scrape(r *fleet.Replica) func(name string) float64 {
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + r.HTTP + "/metrics")
	must.OK(f, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	must.OK(f, err)
	if response.StatusCode != http.StatusOK {
		f.Fatalf("scraping the metrics: %s: %s", response.Status, page)
	}
	return func(name string) float64 {
		value, err := strconv.ParseFloat(string(regexp.MustCompile(`\n` + regexp.QuoteMeta(name) + ` (\S+)`).FindSubmatch(page)[1]), 64)
		must.OK(f, err)
		return value
	}
}

// measure adds the cost of one scrape a minute to what the replica uses in a period.
func (f federation) measure(r *fleet.Replica, period time.Duration) usage {
	inReplica := func() float64 { return performance.CPUTime(f, r.PID()).Seconds() }
	f.Logf("measuring the replica in process %d", r.PID())
	before := inReplica()
	began := time.Now()
	time.Sleep(period)
	after := inReplica()
	percent := 100 / time.Since(began).Seconds()
	metric := f.scrape(r)
	forScrapes := 100 * (inReplica() - after) / time.Minute.Seconds()
	ignored := metric("federator_traffic_ignored_entries_total") + metric(`federator_load_ignored_entries_total{reason="invalid"}`)
	if ignored > 0 {
		f.Errorf("expected the replica to accept all reports, found %v ignored entries", ignored)
	}
	return usage{
		percentOfCore: percent*(after-before) + forScrapes,
		resident:      metric("process_resident_memory_bytes"),
	}
}

// TestPerformanceGoldenSignalsInAReplica measures what the reports of many sidecars cost a replica.
//
// A real Envoy calls ten services with varying delays, of which three also return errors. The test records one
// of its reports. 1,000 simulated sidecars then send that report every 5 seconds to one real replica, each over its own mTLS
// connection. They have 100 identities, and call 100 services in groups of ten. The baseline is the same replica with the same
// connections, before the reports begin. The simulated sidecars have no xDS streams. In a region of several replicas, each
// receives a part of the reports, and copies the results of the others.
//
// The sidecars then also send load reports about their ten services. Each period lasts 30 seconds, and the cost of one scrape of
// the replica's metrics a minute is added. "go test -run '^$' -bench Report ./telemetry/envoystats" measures the work on a report
// alone.
func TestPerformanceGoldenSignalsInAReplica(t *testing.T) {
	result.Require(t)
	sidecars := result.Size(1000, 20)
	period := result.Size(30*time.Second, ir.SignalsInterval) // in which the replica pings each idle connection once
	f := newFederation(t, "west")
	replica := f.Replicas("west")[0]
	var services []string
	for i := range groups * servicesOfAGroup {
		services = append(services, serviceName(i/servicesOfAGroup, i%servicesOfAGroup))
	}
	f.serve("west", services...)
	recorded := f.recordReport()

	all := f.startSidecars(sidecars, replica)
	silent := f.measure(replica, period)

	// An identity's load reports slow down a minute after its first stream. These streams send none.
	for i := 0; i < sidecars; i += sidecarsOfAnIdentity {
		_, err := all[i].openLoadStream(t.Context())
		must.OK(f, err)
	}
	f.runEach(all, func(ctx context.Context, s sidecar) error { return recorded.repeat(ctx, s.toReplica, s.group) })
	time.Sleep(2 * period) // the history of the last minute fills
	loaded := f.measure(replica, period)
	top, err := f.load("west").Top(t.Context(), &loadpb.TopRequest{
		By:     []string{"caller", "service"},
		Window: durationpb.New(2 * ir.SignalsInterval), // which has only the reports of the simulated sidecars
	})
	must.OK(f, err)
	if want := sidecars / sidecarsOfAnIdentity * servicesOfAGroup; len(top.GetRows()) != want || top.GetTotal().GetPercentiles() == nil {
		t.Errorf("expected %d rows with percentiles, found %d and the total %v", want, len(top.GetRows()), top.GetTotal())
	}
	if dir := os.Getenv("FEDERATOR_PERFORMANCE_PROFILES"); dir != "" {
		f.Admin("west", "debug", filepath.Join(dir, "signals.tar.gz"))
	}

	f.runEach(all, func(ctx context.Context, s sidecar) error { return s.reportLoad(ctx, replica.Cluster) })
	time.Sleep(ir.SignalsInterval)
	withLoad := f.measure(replica, period)

	const table, baseline = "signals", "without their reports"
	result.Record(t, result.Row{
		Table: table, What: "Share of one core in a replica with " + result.Thousands(sidecars) + " reporting sidecars", Unit: result.Percent,
		Value: loaded.percentOfCore, Baseline: silent.percentOfCore, BaselineName: baseline,
	})
	result.Record(t, result.Row{
		Table: table, What: "Its resident memory", Unit: result.Bytes,
		Value: loaded.resident, Baseline: silent.resident, BaselineName: baseline,
	})
	result.Record(t, result.Row{
		Table: table, What: "Its share of one core if they also send load reports", Unit: result.Percent,
		Value: withLoad.percentOfCore, Baseline: silent.percentOfCore, BaselineName: baseline,
	})
	result.Record(t, result.Row{Table: table, What: "One report of a sidecar", Unit: result.Bytes, Value: float64(len(recorded.message))})
}
