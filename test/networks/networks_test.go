//go:build e2e

package networks

import (
	"testing"
	"time"
)

// The scenarios share one world, and each leaves it in working order.
//
// Three regions lie in three networks, 40 ms apart. Each has replicas, two Envoy gateways and three pods. Workloads have no route
// to other regions, and firewalls admit only the replicas' ports and port 7445. West and east use the same addresses for their
// pods and their gateways. The gateways of east are behind a TCP load balancer.
//
// Clients in west call services that run in east, with south as the backup: proxyless grpc-go with mTLS, and gRPC and HTTP/1.1
// through an Envoy sidecar. Each client starts 40 calls a second, which take 100 ms, and never retries one.
//
// No call may fail while weights and splits change, a remote pod is unhealthy, all keys rotate, the gateways are restarted one by
// one, or all replicas are killed. As a negative control, the test kills the gateways without draining them, and calls must then
// fail.
//
// It needs Linux, root, ip and nft, and takes about six minutes. FEDERATOR_LAB_RESULTS names a directory that keeps the logs.
func TestSeparateNetworks(t *testing.T) {
	w := newSite(t)
	w.scenario("no routes between workloads", w.noRoutesBetweenWorkloads)
	// The rotation comes before any gateway is restarted, and waits for short-lived certificates to expire.
	w.scenario("certificates rotate", w.certificatesRotate)
	w.setLifetime(time.Hour)

	w.scenario("remote calls", w.remoteCalls)
	w.scenario("unhealthy remote pod", w.unhealthyRemotePod)
	w.scenario("split across networks", w.splitAcrossNetworks)
	w.scenario("DNS answers", w.dnsAnswers)
	w.awaitLongCertificates()

	w.scenario("rolling restart of the servers' gateways", func() { w.rollingRestart(w.east, w.south) })
	w.scenario("rolling restart of the callers' gateways", func() { w.rollingRestart(w.west) })
	w.scenario("one local gateway killed", func() { w.oneGatewayKilled(w.west) })
	w.scenario("one remote gateway killed", func() { w.oneGatewayKilled(w.east) })
	w.scenario("remote pool killed", w.remotePoolKilled)
	w.scenario("path cut", w.pathCut)
	w.scenario("region dies", w.regionDies)
	// No timed scenario may follow, because Envoy can wait for 30 s before it reconnects to a replica.
	w.scenario("replicas killed", w.replicasKilled)
	w.scenario("a restart without draining fails calls", w.restartWithoutDraining)
}
