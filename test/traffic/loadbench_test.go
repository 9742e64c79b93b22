package traffic

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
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
	f.Pipe(regexp.MustCompile(`\$NS`).ReplaceAllString(documents, "bench"), "apply", "-f", "-", "--socket", replica.Sock).OK(b)
	measure := func(b *testing.B) {
		cpu, requests, start := metricOf(b, replica, "process_cpu_seconds_total"), metricOf(b, replica, "federator_load_requests_total"), time.Now()
		for b.Loop() {
			time.Sleep(time.Second)
		}
		elapsed := time.Since(start).Seconds()
		b.ReportMetric(100*(metricOf(b, replica, "process_cpu_seconds_total")-cpu)/elapsed, "%core")
		b.ReportMetric((metricOf(b, replica, "federator_load_requests_total")-requests)/requestsPerReport/elapsed, "reports/s")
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
	if b.Run(fmt.Sprint(clients, " clients"), measure); metricOf(b, replica, "federator_load_requests_total") == 0 {
		b.Fatal("expected the replica to count the reports")
	}
}

// metricOf returns the sum of all series of a metric.
func metricOf(b *testing.B, r *fleet.Replica, name string) (sum float64) {
	answer, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + r.HTTP + "/metrics")
	if err != nil {
		b.Fatal(err)
	}
	defer answer.Body.Close()
	page, _ := io.ReadAll(answer.Body)
	for _, match := range regexp.MustCompile(`(?m)^`+name+`\S* (\S+)$`).FindAllSubmatch(page, -1) {
		value, _ := strconv.ParseFloat(string(match[1]), 64)
		sum += value
	}
	return sum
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
	address := regexp.MustCompile(`\d+$`).ReplaceAllString(r.Peer, "7444")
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
