//go:build e2e

package monitoring

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
)

const patience = 90 * time.Second

func TestMain(m *testing.M) { fleet.Main(m) }

// start runs a program until the test ends.
func start(t *testing.T, program string, args ...string) {
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, program, args...)
	var output strings.Builder
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &output, &output, time.Minute
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s:\n%s", program, &output)
		}
	})
}

// startDev returns the HTTP addresses of the replicas.
func startDev(t *testing.T, binary, dir string) (targets []string) {
	start(t, binary, "dev", "--dir", dir)
	var manifest struct{ Replicas []struct{ HTTP string } }
	await.Until(t, patience, "the manifest of dev", func() error {
		content, err := os.ReadFile(filepath.Join(dir, "dev.json"))
		return errors.Join(err, json.Unmarshal(content, &manifest))
	})
	for _, r := range manifest.Replicas {
		targets = append(targets, r.HTTP)
	}
	return targets
}

// freeAddress returns a loopback address on which nothing listens.
func freeAddress(t *testing.T) netip.AddrPort {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer free.Close()
	return netip.MustParseAddrPort(free.Addr().String())
}

// callThroughEnvoy calls shop/checkout over an HTTP port and a TCP port of an Envoy until the test ends.
func callThroughEnvoy(t *testing.T, binary, devDir string) {
	dir, forwarded := t.TempDir(), freeAddress(t)
	federator := func(args ...string) (out []byte) {
		await.Until(t, patience, fmt.Sprint(args), func() (err error) {
			socket := filepath.Join(devDir, "us-west", "us-west-0", "federator.sock")
			out, err = exec.Command(binary, append(args, "--socket", socket)...).Output()
			return err
		})
		return out
	}
	federator("svid", "issue", "shop/monitored", "--out", dir+"/svid")
	bootstrap := federator("xds", "bootstrap", "--envoy", "--svid", dir+"/svid", "--forward", fmt.Sprint(forwarded.Port(), "=checkout.shop"))
	envoy.Start(t, envoy.Options{Bootstrap: string(bootstrap)})
	var calling sync.WaitGroup
	t.Cleanup(calling.Wait)
	calling.Go(func() {
		transport := &http.Transport{DisableKeepAlives: true}
		for wait.For(t.Context(), 200*time.Millisecond) {
			for _, address := range []string{"127.0.0.1:15001", forwarded.String()} {
				request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address, nil)
				request.Host = "checkout.shop"
				if response, err := transport.RoundTrip(request); err == nil {
					response.Body.Close()
				}
			}
		}
	})
}

// prometheus is the address of a running server.
type prometheus string

func startPrometheus(t *testing.T, targets []string) prometheus {
	address := freeAddress(t).String()
	rules, _ := filepath.Abs(shipped + "rules.yaml")
	dir := t.TempDir()
	config := fmt.Sprintf(`{global: {scrape_interval: 1s, evaluation_interval: 1s}, rule_files: [%q], scrape_configs: [{job_name: any, static_configs: [{targets: ["%s"]}]}]}`,
		rules, strings.Join(targets, `", "`))
	if err := os.WriteFile(dir+"/prometheus.yml", []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	start(t, "prometheus", "--config.file", dir+"/prometheus.yml", "--storage.tsdb.path", dir+"/data", "--web.listen-address", address)
	return prometheus(address)
}

// returnsNumbers fails unless a query returns a sample that is a number.
func (p prometheus) returnsNumbers(query string) error {
	response, err := http.PostForm("http://"+string(p)+"/api/v1/query", url.Values{"query": {query}})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var answer struct {
		Error string
		Data  struct{ Result []struct{ Value [2]any } }
	}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
		return err
	}
	for _, sample := range answer.Data.Result {
		if sample.Value[1] != "NaN" {
			return nil
		}
	}
	return fmt.Errorf("%s returned no number: %+v", query, answer)
}

// queriesOf returns the queries of a dashboard's variables and panels, as Grafana would send them.
func queriesOf(t *testing.T, file string) (queries []string) {
	var dashboard struct {
		Templating struct {
			List []struct{ Type, Query string }
		}
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(read(t, shipped+file)), &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, v := range dashboard.Templating.List {
		if v.Type == "query" {
			labelValues := regexp.MustCompile(`label_values\((.+), (\w+)\)`)
			queries = append(queries, labelValues.ReplaceAllString(v.Query, `count by ($2) ($1) unless vector(0)`))
		}
	}
	variables := strings.NewReplacer(
		"$region", "us-west|eu-central", "$service", "shop/checkout", "$kind", "federated", "$__rate_interval", "1m",
	)
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, variables.Replace(target.Expr))
		}
	}
	if len(queries) < 10 {
		t.Fatalf("found only %d queries in %s", len(queries), file)
	}
	return queries
}

func TestEveryQueryReturnsDataFromDev(t *testing.T) {
	binary := fleet.Program(t)
	dir := t.TempDir()
	p := startPrometheus(t, startDev(t, binary, dir))
	callThroughEnvoy(t, binary, dir)
	queries := append(queriesOf(t, "federation.json"), queriesOf(t, "service.json")...)
	for _, record := range regexp.MustCompile(`- record: (\S+)`).FindAllStringSubmatch(read(t, shipped+"rules.yaml"), -1) {
		queries = append(queries, record[1])
	}
	// These have no series without failures, or without a policy. Some panels then show zero instead.
	needsFailure := regexp.MustCompile(`\(federator_(saturation_|traffic_failures|traffic_refusals|problems)|federator_objective_`)
	var failureQueries []string
	queries = slices.DeleteFunc(queries, func(query string) bool {
		withoutZero, _, showsZero := strings.Cut(query, " or on () ")
		if needsFailure.MatchString(query) {
			failureQueries = append(failureQueries, "last_over_time(("+strings.ReplaceAll(withoutZero, "shop/checkout", "shop/failing")+")[10m:2s])")
		}
		return needsFailure.MatchString(query) && !showsZero
	})
	// A healthy federation has nine ready replicas, and raises no alert.
	queries = append(queries, "sum(federator_replica_ready) == 9", `absent(ALERTS{alertstate="firing"})`)
	for _, query := range queries {
		if strings.Contains(query, "federator_gateway_") { // dev has one network, and so none of these metrics
			query = "absent(" + query + ")"
		}
		await.Until(t, patience, "data", func() error { return p.returnsNumbers(query) })
	}

	causeFailures(t, binary, dir)
	failureQueries = append(failureQueries,
		// The errors were the first counts of their series. Prometheus extrapolates a little.
		`50 <= sum(increase(federator_traffic_errors_total{destination_service="shop/burst"}[10m])) < 56`,
		`50 <= sum(increase(federator_traffic_failures_total{destination_service="shop/burst"}[10m])) < 56`,
		`ALERTS{alertname="FederatorRequestsHanging",service="shop/failing"}`,
		`ALERTS{alertname="FederatorCircuitBreakerSaturated",service="shop/failing"}`,
		`ALERTS{alertname="FederatorCircuitBreakerOverflowing",service="shop/failing",alertstate="firing"}`,
	)
	for _, query := range failureQueries {
		await.Until(t, patience, "data", func() error { return p.returnsNumbers(query) })
	}
	t.Logf("%d queries returned data", len(queries)+len(failureQueries))
}
