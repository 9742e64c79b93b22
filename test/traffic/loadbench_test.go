//go:build e2e

package traffic

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
)

const benchIdentities, benchServices, benchRequestsPerReport = 20, 30, 30

var profiles = flag.String("profiles", "", "the `directory` for the support bundles of BenchmarkLoadReports")

// BenchmarkLoadReports measures the CPU time of a real replica: idle, then while 1,000 clients with
// 20 identities report on three services each, and then with failover on errors for all of those
// services. Every client has its own mTLS connection, and reports as often as the replica asks.
// One iteration takes a second. With -profiles DIR each case also writes a support bundle,
// which has a CPU profile.
func BenchmarkLoadReports(b *testing.B) {
	clients := 1000
	if testing.Short() {
		clients = 20
	}
	f := sharedFederation()
	replica := f.Replicas("west")[0]
	applyToAll := func(document func(service string) string) {
		documents := ""
		for i := range benchServices {
			documents += document(fmt.Sprint("s", i))
		}
		f.Pipe(strings.ReplaceAll(documents, "$NS", "bench"), "apply", "-f", "-", "--socket", replica.Sock).OK(b)
	}
	applyToAll(func(service string) string { return serviceYAML(service, "", &echoServer{ip: "127.0.0.1"}) })
	measureReplica(b, "idle", replica)

	reporters := startReporters(b, replica, clients)
	if !testing.Short() { // clients slow down only after a minute
		reporters.await(b, 2500*time.Millisecond)
		measureReplica(b, "every 2.5s", replica)
	}
	applyToAll(func(service string) string {
		return "\n---" + strings.ReplaceAll(errorFailoverPolicy, "shop", service)
	})
	reporters.await(b, time.Second)
	measureReplica(b, "every second", replica)
	if _, requests := usageOf(b, replica); requests == 0 {
		b.Fatal("expected the replica to count the reports")
	}
}

func measureReplica(b *testing.B, name string, replica *fleet.Replica) {
	usageOf(b, replica)         // a new series is zero in its first scrape
	time.Sleep(3 * time.Second) // the work of the setup is not part of the case
	b.Run(name, func(b *testing.B) {
		start := time.Now()
		cpuBefore, requestsBefore := usageOf(b, replica)
		for b.Loop() {
			time.Sleep(time.Second)
		}
		elapsed := time.Since(start).Seconds()
		cpu, requests := usageOf(b, replica)
		b.ReportMetric(100*(cpu-cpuBefore)/elapsed, "%core")
		b.ReportMetric((requests-requestsBefore)/benchRequestsPerReport/elapsed, "reports/s")
	})
	if *profiles != "" {
		replica.CLI("debug", filepath.Join(*profiles, strings.ReplaceAll(name, " ", "-")+".tar.gz")).OK(b)
	}
}

// reporters holds the interval that the replica has last asked of each client.
type reporters []atomic.Int64

func startReporters(b *testing.B, replica *fleet.Replica, clients int) reporters {
	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	var configs []*tls.Config
	for i := range benchIdentities {
		configs = append(configs, workloadTLS(b, replica, fmt.Sprint("bench/caller", i)))
	}
	intervals := make(reporters, clients)
	for i := range clients {
		report := &lrsv3.LoadStatsRequest{}
		for j := range 3 {
			report.ClusterStats = append(report.ClusterStats, &endpointv3.ClusterStats{
				ClusterName: fmt.Sprintf("s%d.bench:%d", (i/benchIdentities+j)%benchServices, servicePort),
				UpstreamLocalityStats: []*endpointv3.UpstreamLocalityStats{{
					Locality: &corev3.Locality{Region: "west", SubZone: replica.Cluster}, TotalSuccessfulRequests: 9, TotalErrorRequests: 1,
				}},
			})
		}
		stream, interval := openReports(b, replica, configs[i%benchIdentities], &corev3.Node{Id: "bench"})
		intervals[i].Store(int64(interval))
		running.Go(func() {
			for r, err := stream.Recv(); err == nil; r, err = stream.Recv() {
				intervals[i].Store(int64(r.GetLoadReportingInterval().AsDuration()))
			}
		})
		running.Go(func() {
			// Five seconds spread the clients evenly at both intervals.
			for pause := 5 * time.Second * time.Duration(i) / time.Duration(clients); wait.For(b.Context(), pause) && stream.Send(report) == nil; {
				pause = time.Duration(intervals[i].Load())
			}
		})
	}
	return intervals
}

func (all reporters) await(b *testing.B, want time.Duration) {
	await.Until(b, 3*time.Minute, fmt.Sprint("all clients to be asked for a report every ", want), func() error {
		for i := range all {
			if found := time.Duration(all[i].Load()); found != want {
				return fmt.Errorf("client %d has %s", i, found)
			}
		}
		return nil
	})
}

// usageOf returns the CPU time of a replica, and the number of requests that were reported to it.
func usageOf(b *testing.B, r *fleet.Replica) (cpuSeconds, requests float64) {
	answer, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + r.HTTP + "/metrics")
	if err != nil {
		b.Fatal(err)
	}
	defer answer.Body.Close()
	page, _ := io.ReadAll(answer.Body)
	return sumOfMetric(string(page), "process_cpu_seconds_total "), sumOfMetric(string(page), "federator_load_requests_total{")
}

func workloadTLS(b testing.TB, r *fleet.Replica, identity string) *tls.Config {
	dir := b.TempDir()
	r.CLI("svid", "issue", identity, "--out", dir).OK(b)
	certificate, err := tls.LoadX509KeyPair(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
	bundle, _ := os.ReadFile(filepath.Join(dir, svid.BundleFile))
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(bundle) {
		b.Fatal("cannot read the certificate: ", err)
	}
	return &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: roots}
}

func openReports(b testing.TB, r *fleet.Replica, config *tls.Config, node *corev3.Node) (lrsv3.LoadReportingService_StreamLoadStatsClient, time.Duration) {
	address := strings.Replace(r.Peer, ":7443", ":7444", 1)
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(config)), grpc.WithNoProxy())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	stream, err := lrsv3.NewLoadReportingServiceClient(conn).StreamLoadStats(b.Context(), grpc.WaitForReady(true))
	if err == nil {
		err = stream.Send(&lrsv3.LoadStatsRequest{Node: node})
	}
	var first *lrsv3.LoadStatsResponse
	if err == nil {
		first, err = stream.Recv()
	}
	if err != nil {
		b.Fatal(err)
	}
	return stream, first.GetLoadReportingInterval().AsDuration()
}
