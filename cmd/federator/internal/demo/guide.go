package demo

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
)

// Guide says what to try with the running federation.
func (l *Lab) Guide() string {
	west, central, east := l.in("us-west"), l.in("eu-central"), l.in("asia-east")
	checkout, catalog := strings.TrimSuffix(name("checkout", l), "."), strings.TrimSuffix(name("catalog", l), ".")
	unhealthy := l.at("us-west", "shop/checkout")[0]
	var pids []string
	for _, r := range west {
		pids = append(pids, fmt.Sprint(r.PID))
	}
	agents := strings.Join(pids, " ")
	return fmt.Sprintf(`
Three regions of three replicas are up. An address 127.10.k.n is an endpoint of
region k: us-west 1, eu-central 2, asia-east 3. Demo clients query every replica
continuously. State, logs and the setup commands (commands.txt) are in %[1]s
%[12]s
Look up the nearest endpoints from each region:
  %[2]s %[5]s
  %[3]s %[5]s
  %[4]s %[6]s        # asia-east has none of its own
  %[2]s _http._tcp.%[5]s SRV
  %[2]s -b 127.10.2.1 %[5]s   # as a client in eu-central

Explain an answer, and inspect the federation:
  export FEDERATOR_SOCKET=%[7]s
  federator resolve shop/catalog --from asia-east
  federator status; federator members; federator services; federator check

Cause a failure, then repeat the lookups:
  curl -X POST %[8]s     # an endpoint of us-west fails
  curl -X POST %[9]s
  kill -KILL %[10]s         # us-west loses its replicas; its endpoints live
  kill -KILL %[10]s %[11]d  # all of us-west
  federator evacuate us-west --for 10m --reason practice
  federator evacuate us-west --stop
  federator evacuate us-west/a --percent 50 --for 10m --dry-run

%[13]s
Run a failover drill, and read its report:
  federator drill plan --evacuate us-west
  federator drill start --evacuate us-west --ramp 10s --hold 30s --return 10s --wait
  federator drill report -o html --file report.html

A proxyless gRPC client in each region calls xds:///checkout.shop. Its destination is
printed below whenever it changes. To connect your own client or Envoy, see docs/xds.md:
  federator xds clients

Press Ctrl-C to stop the demo.`,
		l.dir, dig(west[0]), dig(central[0]), dig(east[0]), checkout, catalog,
		east[0].Socket, unhealthy.FailURL, unhealthy.RecoverURL, agents, unhealthy.PID, l.alias(), l.capacityGuide()+l.canaryGuide()+"\n"+rolloutGuide+ordersGuide+l.gatewayGuide)
}

// alias makes the commands below work in a shell that does not find this program.
func (l *Lab) alias() string {
	if found, err := exec.LookPath("federator"); err == nil {
		a, err1 := os.Stat(found)
		b, err2 := os.Stat(l.binary)
		if err1 == nil && err2 == nil && os.SameFile(a, b) {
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
