package demo

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/federator/federator/internal/lists"
)

// Guide returns what "federator dev" prints when it is ready: the web page and a few commands to try. It saves more in
// guide.txt.
func (l *Lab) Guide(pageURL string) string {
	socket := l.replicasIn("asia-east")[0].Socket
	endpoint := l.endpointsIn("us-west", "shop/checkout")[0]
	first := fmt.Sprintf(`%s
Try these in another terminal:
  export FEDERATOR_SOCKET=%s
  %s %s  # look up a service in us-west
  curl -X POST %s  # fail one of its endpoints
  kill -KILL %s %d  # all of us-west
  federator check
`, l.alias(), socket, dig(l.replicasIn("us-west")[0]), l.hostName("checkout"), endpoint.FailURL, l.replicaPIDs("us-west"), endpoint.PID)

	path := filepath.Join(l.dir, "guide.txt")
	more := "More commands to try are in " + path
	if err := os.WriteFile(path, []byte(first+l.furtherCommands()), 0o600); err != nil {
		more = fmt.Sprintf("More commands could not be saved: %v", err)
	}
	return fmt.Sprintf("\nThree regions are up. Watch them at %s\n%s%s\n%s\nPress Ctrl-C to stop the demo.\n",
		pageURL, first, l.gatewayProblem, more)
}

func (l *Lab) furtherCommands() string {
	return fmt.Sprintf(`
An address 127.10.k.n is an endpoint of region k: us-west 1, eu-central 2, asia-east 3.
State, logs and the setup commands (commands.txt) are in %[1]s

Look up the nearest endpoints from the other regions:
  %[3]s %[5]s
  %[4]s %[6]s        # asia-east has none of its own
  %[2]s _http._tcp.%[5]s SRV
  %[2]s -b 127.10.2.1 %[5]s   # as a client in eu-central

Explain an answer, and inspect the federation:
  federator resolve shop/catalog --from asia-east
  federator status; federator members; federator services

Change something, then repeat the lookups:
  curl -X POST %[7]s
  kill -KILL %[8]s         # us-west loses its replicas; its endpoints live
  federator evacuate us-west --for 10m --reason practice
  federator evacuate us-west --stop
  federator evacuate us-west/a --percent 50 --for 10m --dry-run

%[9]s
Run a failover drill, and read its report:
  federator drill plan --evacuate us-west
  federator drill start --evacuate us-west --ramp 10s --hold 30s --return 10s --wait
  federator drill report -o html --file report.html

A proxyless gRPC client in each region calls xds:///checkout.shop. The demo prints its
destination whenever that changes. To connect your own client or Envoy, see docs/clients/grpc.md:
  federator xds clients
`,
		l.dir, dig(l.replicasIn("us-west")[0]), dig(l.replicasIn("eu-central")[0]), dig(l.replicasIn("asia-east")[0]),
		l.hostName("checkout"), l.hostName("catalog"), l.endpointsIn("us-west", "shop/checkout")[0].RecoverURL, l.replicaPIDs("us-west"),
		l.capacityGuide()+l.canaryGuide()+"\n"+rolloutGuide+ordersGuide+l.gatewayGuide)
}

func (l *Lab) hostName(service string) string { return strings.TrimSuffix(dnsName(service, l), ".") }

func (l *Lab) replicaPIDs(region string) string {
	pids := lists.Map(l.replicasIn(region), func(r *Replica) string { return fmt.Sprint(r.PID) })
	return strings.Join(pids, " ")
}

// alias returns advice to define a shell alias, or "" if "federator" in PATH is already this program.
func (l *Lab) alias() string {
	if found, err := exec.LookPath("federator"); err == nil {
		inPath, pathErr := os.Stat(found)
		running, runningErr := os.Stat(l.binary)
		if pathErr == nil && runningErr == nil && os.SameFile(inPath, running) {
			return ""
		}
	}
	return "\nTo run the commands below, define this alias:\n  alias federator='" + l.binary + "'\n"
}

func dig(r *Replica) string {
	host, port, err := net.SplitHostPort(r.DNS)
	if err != nil {
		return "dig"
	}
	return "dig +short @" + host + " -p " + port
}
