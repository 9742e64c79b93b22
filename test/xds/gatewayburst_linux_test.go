//go:build e2e

package xds

import (
	"bufio"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/test/internal/cgroup"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// After a failover, all clients connect at once. A gateway that began all their handshakes together would finish none within
// the connect timeout, and would repeat each of them.
func TestAGatewayServesABurstThatExceedsItsCPU(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	const limit = 3 * time.Minute
	const connections = 512
	group, err := cgroup.New(cgroup.Limits{MilliCPU: 100})
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, group.Remove()) })
	n := newNetworks(t)
	west, _ := n.pair()
	echo := echoSet(t, "shop/echo", "hello")
	n.export(echo)
	lane := west.port(n.openLanes(1, echo)[0])
	held := awaitSession(t, lane, "")
	before := failedHandshakes(t, west)
	must.OK(t, group.Add(west.Cmd.Process.Pid))

	var clients errgroup.Group
	for range connections {
		conn, err := net.Dial("tcp", lane.String())
		must.OK(t, err)
		defer conn.Close()
		must.OK(t, conn.SetDeadline(time.Now().Add(limit)))
		clients.Go(func() error {
			_, err := bufio.NewReader(conn).ReadString('\n')
			return err
		})
	}
	if err := clients.Wait(); err != nil {
		t.Errorf("expected every connection to get the server's greeting, found %v", err)
	}
	must.OK(t, held.roundTrip())
	if after := failedHandshakes(t, west); after != before {
		t.Errorf("expected no handshake to time out, found %d", after-before)
	}
	if periods, err := group.Throttled(); periods == 0 {
		t.Errorf("expected the gateway to reach its limit, found no throttling (%v)", err)
	}
}

var connectFailures = regexp.MustCompile(`envoy_cluster_upstream_cx_connect_fail\{envoy_cluster_name="tunnel_east"\} (\d+)`)

func failedHandshakes(t *testing.T, g *gateway) int {
	t.Helper()
	metrics := g.answers(t, "/stats/prometheus", http.StatusOK)
	match := connectFailures.FindStringSubmatch(metrics)
	if match == nil {
		t.Fatalf("expected %s in the metrics, found:\n%s", connectFailures, metrics)
	}
	n, err := strconv.Atoi(match[1])
	must.OK(t, err)
	return n
}
