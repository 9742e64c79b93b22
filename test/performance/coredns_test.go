//go:build e2e

package performance

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/performance/result"
)

// corefile makes CoreDNS ask the agent once for each name, and answer from its cache for an hour.
const corefile = `clusterset.local:8600 {
  bind %s
  cache {
    success 9984 3600 3600
  }
  forward . %s
}
`

// TestPerformanceDNSServers compares the most common query with CoreDNS and NSD.
func TestPerformanceDNSServers(t *testing.T) {
	result.Require(t)
	findProgram(t, "nsd")
	findProgram(t, "dnsperf")
	b := newDNSBench(t, 1000)
	servers := map[string]dnsServer{"federator": b.federator, "CoreDNS": startCoreDNS(t, b.agent), "NSD": b.nsd}
	cpu := map[string][]float64{}
	for range result.Size(3, 1) {
		for name, server := range servers {
			cpu[name] = append(cpu[name], b.cpuPerQuery(server, queryA, standardRate, time.Second))
		}
	}
	for _, other := range []string{"CoreDNS", "NSD"} {
		result.Record(t, result.Row{
			Table: "dns", What: "CPU for an A query, compared with " + other, Unit: result.Seconds,
			Value: result.Median(cpu["federator"]), Baseline: result.Median(cpu[other]), BaselineName: other,
		})
	}
}

// startCoreDNS starts the CoreDNS of the test clusters, and fills its cache with the agent's A records.
func startCoreDNS(t *testing.T, a *Agent) dnsServer {
	t.Helper()
	programs, err := controlplane.BuildPrograms(t.Context(), t.Output())
	if err != nil {
		t.Fatal(err)
	}
	host := a.Fleet.Address()
	config := a.Fleet.Write("Corefile", fmt.Sprintf(corefile, host, a.DNS))
	log := filepath.Join(a.Fleet.Dir, "coredns.log")
	process, err := child.Launch(a.Fleet.Start, log, exec.Command(programs["coredns"], "-conf", config))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { process.End(syscall.SIGTERM, 10*time.Second) })
	address := net.JoinHostPort(host, "8600")
	Poll(t, "CoreDNS to answer", func() error {
		if !process.Running() {
			t.Fatalf("CoreDNS has exited:\n%s", child.Tail(log, 20))
		}
		_, err := exchangeDNS(address, "clusterset.local.", dns.TypeSOA)
		return err
	})
	for i := range a.Services.Count {
		if records := lookupRecords(t, address, queryA.queryName(a.Services, i), dns.TypeA); len(records) != dnsEndpoints {
			t.Fatalf("CoreDNS answers %v, want %d addresses", records, dnsEndpoints)
		}
	}
	return dnsServer{address, func() time.Duration { return CPUTime(t, process.Cmd.Process.Pid) }}
}
