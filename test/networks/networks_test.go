//go:build e2e

package networks

import (
	"testing"
	"time"
)

// The scenarios share one world, and each leaves it in working order.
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
