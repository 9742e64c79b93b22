package traffic

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/e2e/fleet"
)

// BenchmarkLoadReports measures the CPU time of a real replica, first idle and then while 1,000
// clients with 20 identities report on three services each. Every client has its own mTLS
// connection, and sends one report a second. One iteration takes a second.
func BenchmarkLoadReports(b *testing.B) {
	clients := 1000
	if testing.Short() {
		clients = 20
	}
	const identities, services, requestsPerReport = 20, 30, 30
	f := sharedFederation()
	replica := f.Replicas("west")[0]
	documents := ""
	for i := range services {
		documents += serviceYAML(fmt.Sprint("s", i), "", &echoServer{ip: "127.0.0.1"})
	}
	f.Pipe(strings.ReplaceAll(documents, "$NS", "bench"), "apply", "-f", "-", "--socket", replica.Sock).OK(b)
	measure := func(b *testing.B) {
		start := time.Now()
		cpuBefore, requestsBefore := usageOf(b, replica)
		for b.Loop() {
			time.Sleep(time.Second)
		}
		elapsed := time.Since(start).Seconds()
		cpu, requests := usageOf(b, replica)
		b.ReportMetric(100*(cpu-cpuBefore)/elapsed, "%core")
		b.ReportMetric((requests-requestsBefore)/requestsPerReport/elapsed, "reports/s")
	}
	b.Run("idle", measure)

	var reporting sync.WaitGroup
	b.Cleanup(reporting.Wait)
	var configs []*tls.Config
	for i := range identities {
		configs = append(configs, workloadTLS(b, replica, fmt.Sprint("bench/caller", i)))
	}
	for i := range clients {
		report := &lrsv3.LoadStatsRequest{}
		for j := range 3 {
			report.ClusterStats = append(report.ClusterStats, &endpointv3.ClusterStats{
				ClusterName: fmt.Sprintf("s%d.bench:%d", (i/identities+j)%services, servicePort),
				UpstreamLocalityStats: []*endpointv3.UpstreamLocalityStats{{
					Locality: &corev3.Locality{Region: "west", SubZone: replica.Cluster}, TotalSuccessfulRequests: 9, TotalErrorRequests: 1,
				}},
			})
		}
		stream := openReports(b, replica, configs[i%identities])
		reporting.Go(func() {
			for pause := time.Duration(i) * time.Millisecond; wait.For(b.Context(), pause) && stream.Send(report) == nil; {
				pause = time.Second
			}
		})
	}
	time.Sleep(2 * time.Second)
	b.Run(fmt.Sprint(clients, " clients"), measure)
	if _, requests := usageOf(b, replica); requests == 0 {
		b.Fatal("expected the replica to count the reports")
	}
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

func workloadTLS(b *testing.B, r *fleet.Replica, identity string) *tls.Config {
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

func openReports(b *testing.B, r *fleet.Replica, config *tls.Config) lrsv3.LoadReportingService_StreamLoadStatsClient {
	address := strings.Replace(r.Peer, ":7443", ":7444", 1)
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(config)), grpc.WithNoProxy())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	stream, err := lrsv3.NewLoadReportingServiceClient(conn).StreamLoadStats(b.Context(), grpc.WaitForReady(true))
	if err == nil {
		err = stream.Send(&lrsv3.LoadStatsRequest{Node: &corev3.Node{Id: "bench"}})
	}
	if err == nil {
		_, err = stream.Recv()
	}
	if err != nil {
		b.Fatal(err)
	}
	return stream
}
