//go:build e2e

package performance

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
)

const (
	// A service has three endpoints, and so five names: its own, its port's and its endpoints'.
	dnsEndpoints    = 3
	namesPerService = 2 + dnsEndpoints

	// The offered loads, in queries a second.
	standardRate = 20_000
	modestRate   = 2_000

	// All endpoints of checkedServices services change their health at every probe.
	checkedServices  = 200
	changesPerSecond = 1000
)

// queryKind is a kind of query for a service.
type queryKind struct {
	label  string
	qtype  uint16
	prefix string
	rcode  string
}

var (
	noQueries  = queryKind{}
	queryA     = queryKind{"A", dns.TypeA, "", "NOERROR"}
	querySRV   = queryKind{"SRV", dns.TypeSRV, "_http._tcp.", "NOERROR"}
	queryKinds = []queryKind{queryA, querySRV, {"NXDOMAIN", dns.TypeA, "no-", "NXDOMAIN"}}
)

func (k queryKind) queryName(s *Services, i int) string { return k.prefix + dns.Fqdn(s.DNSName(i)) }

// dnsBench measures one agent, and NSD with the same records.
type dnsBench struct {
	*testing.T
	agent          *Agent
	federator, nsd dnsServer
	names          string // their number, for the rows
	endpoints      []string
}

// TestPerformanceDNS compares the CPU time for a query with that of NSD.
//
// dnsperf sends UDP queries with EDNS for random services over loopback, in bursts from eight sockets. A service has three
// endpoints and five names, so 1,000 names are 200 services. Every service is queried once before the measurement, which consists
// of runs of one second.
//
// The figure is the CPU time of all the server's processes, divided by the answered queries. It includes the agent's idle CPU,
// which matters at the lower rate. The baseline is NSD with the same records, one server process and no rate limit. Debian builds
// NSD without recvmmsg. The rows that are compared with both servers use 1,000 names and 20,000 queries a second. CoreDNS 1.15
// has only the plugins cache and forward, and its cache holds every answer.
//
// For the rows with health changes, the agent runs real HTTP checks whose result changes at every probe. The baseline is the sum
// of the CPU time for the queries alone and for the changes alone.
func TestPerformanceDNS(t *testing.T) {
	result.Require(t)
	findProgram(t, "nsd")
	findProgram(t, "dnsperf")
	for _, names := range result.Size([]int{1000, 100_000}, []int{1000}) {
		t.Run(strconv.Itoa(names), func(t *testing.T) {
			b := newDNSBench(t, names)
			for _, kind := range queryKinds {
				b.compareWithNSD(kind, standardRate, result.Size(5, 1))
			}
			b.compareWithNSD(queryA, modestRate, result.Size(3, 1))
			b.compareWithRest()
		})
	}
}

func newDNSBench(t *testing.T, names int) *dnsBench {
	f := NewFleet(t)
	a := &Agent{Fleet: f, Services: &Services{Count: names / namesPerService, Endpoints: dnsEndpoints}}
	b := &dnsBench{T: t, agent: a, names: result.Thousands(names) + " names"}
	for range dnsEndpoints {
		b.endpoints = append(b.endpoints, f.Address())
	}
	b.serve(false)
	a.Replica = f.Init(region)
	Poll(t, "DNS to answer for all services", func() error {
		for _, i := range []int{0, checkedServices - 1} {
			if err := a.Answers(a.Services.DNSName(i), b.endpoints...); err != nil {
				return err
			}
		}
		return nil
	})
	if a.Services.Count > checkedServices {
		a.AwaitService(a.Services.Count - 1)
	}
	b.federator, b.nsd = dnsServer{a.DNS, a.CPUTime}, startNSD(t, a)
	a.AwaitIdle(result.Size(5*time.Second, 100*time.Millisecond)) // it collects the garbage of its start first
	return b
}

// serve writes the services file. The first services have endpoints on loopback addresses of the
// test, and a health check if checks is set.
func (b *dnsBench) serve(checks bool) {
	s := b.agent.Services
	var file strings.Builder
	file.WriteString("services:\n")
	for i := range checkedServices {
		fmt.Fprintf(&file, "  - name: %s\n    ports: [{name: http, port: %d}]\n", s.Name(i), fleet.EndpointPort)
		fmt.Fprintf(&file, "    endpoints: [{address: %s}]\n", strings.Join(b.endpoints, "}, {address: "))
		if checks {
			interval := checkedServices * dnsEndpoints * time.Second / changesPerSecond
			fmt.Fprintf(&file, "    check: {http: {path: /%d}, interval: %v, healthyThreshold: 1, unhealthyThreshold: 1}\n", i, interval)
		}
	}
	_, others, _ := strings.Cut(s.Document(checkedServices, s.Count), "\n")
	b.agent.Fleet.Serve(region, file.String()+others)
}

// compareWithNSD queries the two servers in turns. Their CPU time includes everything that they do.
func (b *dnsBench) compareWithNSD(kind queryKind, rate, rounds int) {
	var federator, nsd []float64
	for range rounds {
		federator = append(federator, b.cpuPerQuery(b.federator, kind, rate, time.Second))
		nsd = append(nsd, b.cpuPerQuery(b.nsd, kind, rate, time.Second))
	}
	result.Record(b, result.Row{
		Table: "dns", What: fmt.Sprintf("CPU for a query: %s, %s, %s queries a second", kind.label, b.names, result.Thousands(rate)),
		Unit: result.Seconds, Value: result.Median(federator), Baseline: result.Median(nsd), BaselineName: "NSD", MaxRatio: 1,
	})
}

// compareWithRest measures queries without health changes, and then with them. It reports totals, because the changes
// cost more than the queries: a difference would be mostly noise.
func (b *dnsBench) compareWithRest() {
	rest := b.cpuShares(time.Second)
	changes := b.startHealthChanges()
	began, before := time.Now(), changes.Load()
	changing := b.cpuShares(2 * time.Second) // the period in which the owner commits health to Raft
	rate := float64(changes.Load()-before) / time.Since(began).Seconds()
	if b.Logf("%.0f health changes a second", rate); rate < result.Size(0.9*changesPerSecond, 1) {
		b.Errorf("only %.0f health changes a second, want %d; measure on a quiet machine", rate, changesPerSecond)
	}
	changesAlone := result.Median(changing[noQueries]) - result.Median(rest[noQueries])
	load := fmt.Sprintf("%s queries and %s health changes a second", result.Thousands(standardRate), result.Thousands(changesPerSecond))
	for _, kind := range queryKinds {
		result.Record(b, result.Row{
			Table: "dns", What: fmt.Sprintf("Share of one core for %s: %s, %s", load, kind.label, b.names),
			Unit: result.Percent, Value: result.Median(changing[kind]),
			Baseline: result.Median(rest[kind]) + changesAlone, BaselineName: "each alone", MaxRatio: 1.1,
		})
	}
}

// cpuShares returns samples of the percentage of a core that the agent uses with each kind of query, and with [noQueries].
func (b *dnsBench) cpuShares(window time.Duration) map[queryKind][]float64 {
	samples := map[queryKind][]float64{}
	for range result.Size(3, 1) {
		began, before := time.Now(), b.federator.cpuTime()
		time.Sleep(window)
		samples[noQueries] = append(samples[noQueries], 100*(b.federator.cpuTime()-before).Seconds()/time.Since(began).Seconds())
		for _, kind := range queryKinds {
			samples[kind] = append(samples[kind], 100*standardRate*b.cpuPerQuery(b.federator, kind, standardRate, window))
		}
	}
	return samples
}

// startHealthChanges makes every probe get the opposite result of the one before it. It returns the
// number of probes so far.
func (b *dnsBench) startHealthChanges() *atomic.Int64 {
	var probes atomic.Int64
	for _, address := range b.endpoints {
		var failing sync.Map // by path
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			probes.Add(1)
			if _, failed := failing.LoadAndDelete(r.URL.Path); !failed {
				failing.Store(r.URL.Path, true)
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		})}
		l, err := net.Listen("tcp", net.JoinHostPort(address, strconv.Itoa(fleet.EndpointPort)))
		if err != nil {
			b.Fatal(err)
		}
		go server.Serve(l)
		b.Cleanup(func() { server.Close() })
	}
	b.serve(true)
	Poll(b, "DNS to follow the health changes", func() error {
		found, _ := b.agent.Lookup(b.agent.Services.DNSName(0))
		if n := probes.Load(); n < 2*changesPerSecond || len(found) == 0 || len(found) == dnsEndpoints {
			return fmt.Errorf("the answer is %v after %d probes", found, n)
		}
		return nil
	})
	return &probes
}

// cpuPerQuery sends queries for random services with dnsperf. It returns the server's CPU seconds
// for each answered query.
func (b *dnsBench) cpuPerQuery(server dnsServer, kind queryKind, rate int, length time.Duration) float64 {
	s, count := b.agent.Services, int(float64(rate)*length.Seconds()/result.Size(1.0, 10))
	var queries strings.Builder
	for range count {
		queries.WriteString(kind.queryName(s, rand.IntN(s.Count)) + " " + dns.TypeToString[kind.qtype] + "\n")
	}
	host, port, _ := net.SplitHostPort(server.address)
	dnsperf := exec.Command(findProgram(b.T, "dnsperf"), "-s", host, "-p", port, "-e", "-c", "8", "-n", "1",
		"-Q", strconv.Itoa(rate), "-d", b.agent.Fleet.Write("queries.txt", queries.String()))
	before := server.cpuTime()
	run := b.agent.Fleet.Exec(dnsperf, "")
	used := (server.cpuTime() - before).Seconds()
	var answered int
	_, codes, _ := strings.Cut(run.OK(b).Out, "Response codes:")
	if _, err := fmt.Sscanf(strings.TrimSpace(codes), kind.rcode+" %d", &answered); err != nil || answered < count*99/100 {
		b.Fatalf("want %s for %d queries to %s, got:\n%s", kind.rcode, count, server.address, run.Out)
	}
	return used / float64(answered)
}
