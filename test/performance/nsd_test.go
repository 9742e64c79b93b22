//go:build e2e

package performance

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/internal/host/child"
)

// dnsServer is a server whose CPU time for a query is measured.
type dnsServer struct {
	address string
	cpuTime func() time.Duration
}

// findProgram returns the path of a program from the Debian package of the same name.
func findProgram(t *testing.T, name string) string {
	t.Helper()
	for _, candidate := range []string{name, "/usr/sbin/" + name} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	t.Skipf("%s is not installed; run: apt-get install nsd dnsperf", name)
	return ""
}

// nsdConfig turns rate limiting off, and keeps NSD's default of one server process.
const nsdConfig = `server:
  ip-address: %[1]s@8600
  username: ""
  zonesdir: "%[2]s"
  database: ""
  pidfile: ""
  zonelistfile: "%[2]s/zone.list"
  xfrdfile: "%[2]s/xfrd.state"
  xfrdir: "%[2]s"
  rrl-ratelimit: 0
  rrl-whitelist-ratelimit: 0
remote-control:
  control-enable: no
zone:
  name: clusterset.local
  zonefile: clusterset.zone
`

// startNSD starts NSD with a copy of the agent's records, and checks that their answers are equal.
func startNSD(t *testing.T, a *Agent) dnsServer {
	t.Helper()
	host := a.Fleet.Address()
	a.Fleet.Write("clusterset.zone", copyZone(t, a))
	config := a.Fleet.Write("nsd.conf", fmt.Sprintf(nsdConfig, host, a.Fleet.Dir))
	log := filepath.Join(a.Fleet.Dir, "nsd.log")
	process, err := child.Launch(a.Fleet.Start, log, exec.Command(findProgram(t, "nsd"), "-d", "-c", config))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { process.End(syscall.SIGTERM, 10*time.Second) })
	address := net.JoinHostPort(host, "8600")
	Poll(t, "NSD to answer", func() error {
		if !process.Running() {
			t.Fatalf("NSD has exited:\n%s", child.Tail(log, 20))
		}
		_, err := exchangeDNS(address, "clusterset.local.", dns.TypeSOA)
		return err
	})
	for _, kind := range queryKinds {
		name := kind.queryName(a.Services, a.Services.Count-1)
		if got, want := describeAnswer(t, address, name, kind.qtype), describeAnswer(t, a.DNS, name, kind.qtype); got != want {
			t.Fatalf("NSD answers\n%s\nand federator answers\n%s", got, want)
		}
	}
	return dnsServer{address, func() time.Duration { return groupCPUTime(t, process.Cmd.Process.Pid) }}
}

// copyZone returns a zone file with the agent's answers. It queries every service, so the agent has
// prepared all its answers afterwards, as NSD has after it loads the file. The zone has no NS
// record, which NSD would add to every answer.
func copyZone(t *testing.T, a *Agent) string {
	var zone strings.Builder
	add := func(name string, qtype uint16) {
		for _, rr := range lookupRecords(t, a.DNS, name, qtype) {
			zone.WriteString(rr.String() + "\n")
		}
	}
	add("clusterset.local.", dns.TypeSOA)
	for i := range a.Services.Count {
		add(queryA.queryName(a.Services, i), dns.TypeA)
		add(querySRV.queryName(a.Services, i), dns.TypeSRV)
	}
	return zone.String()
}

func exchangeDNS(address, name string, qtype uint16) (*dns.Msg, error) {
	client := dns.Client{Timeout: 10 * time.Second}
	response, _, err := client.Exchange(new(dns.Msg).SetQuestion(name, qtype).SetEdns0(1232, false), address)
	return response, err
}

// lookupRecords returns the records of all sections of a response, except OPT.
func lookupRecords(t *testing.T, address, name string, qtype uint16) []dns.RR {
	t.Helper()
	response, err := exchangeDNS(address, name, qtype)
	if err != nil {
		t.Fatalf("query %s for %s: %v", address, name, err)
	}
	return slices.DeleteFunc(slices.Concat(response.Answer, response.Ns, response.Extra), func(rr dns.RR) bool {
		return rr.Header().Rrtype == dns.TypeOPT
	})
}

func describeAnswer(t *testing.T, address, name string, qtype uint16) string {
	t.Helper()
	var lines []string
	for _, rr := range lookupRecords(t, address, name, qtype) {
		if soa, ok := rr.(*dns.SOA); ok {
			soa.Serial = 0
		}
		lines = append(lines, rr.String())
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// groupCPUTime returns the CPU time of all processes in a process group. NSD has three.
func groupCPUTime(t *testing.T, group int) (total time.Duration) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		var pid int
		if _, err := fmt.Sscan(entry.Name(), &pid); err != nil {
			continue
		}
		if id, err := syscall.Getpgid(pid); err == nil && id == group {
			total += CPUTime(t, pid)
		}
	}
	return total
}
