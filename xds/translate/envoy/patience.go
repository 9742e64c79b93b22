package envoy

import (
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/xds/ir"
)

// A cluster's connect timeout is short, so that a connection soon leaves a dead endpoint. But it includes the TLS handshake, which
// in a burst waits in the server's accept queue for much longer. Envoy has no separate timeouts for these two. So a connection
// that finds no quick endpoint goes on to a patient copy of the cluster.
//
// A connection gets only the short attempts, and is then closed, if it leads to an HTTP port, to a server without mTLS or to a
// service with a circuit breaker, or if it comes from an explicit Envoy.
//
// A caller that has given up looks like one that has sent its data and closed, so the server's Envoy serves both in the order of
// their arrival. The recovery from a flood therefore takes as long as the largest burst that the queues hold, which can be a
// minute.
const (
	// patientTimeout is about how long Linux lets a program wait for a connection.
	patientTimeout = 2 * time.Minute
	// patientSYNs is how often the kernel repeats a SYN. An endpoint that does not answer at all is left after 15 to 20 seconds.
	patientSYNs = 3
	// maxWaiting is the largest burst of one caller that is certain to complete. It is also the work that a flood leaves behind,
	// so a larger number would delay the recovery.
	maxWaiting = 5000
	// connectBackoff is the base of the pause between attempts.
	connectBackoff = 50 * time.Millisecond
)

// PauseBetweenAttempts prepares a proxy for a burst. When one attempt times out, Envoy fails all that wait for the same endpoint.
// Without a pause, the connections would use up their attempts before Envoy has ejected that endpoint.
func PauseBetweenAttempts(proxy *tcpv3.TcpProxy) {
	proxy.BackoffOptions = &corev3.BackoffStrategy{BaseInterval: durationpb.New(connectBackoff)}
}

// AttemptsCluster returns the name of the cluster that chooses between a cluster and its patient copy.
func AttemptsCluster(quick string) string { return quick + "/attempts" }

// LimitWaiting bounds the memory of the calls that wait for a connection of a cluster.
func LimitWaiting(c *clusterv3.Cluster) {
	c.GetCircuitBreakers().GetThresholds()[0].MaxPendingRequests = wrapperspb.UInt32(maxWaiting)
}

// BePatient makes a cluster wait for the handshakes of servers whose kernel has accepted the connection.
func BePatient(c *clusterv3.Cluster) {
	c.ConnectTimeout = durationpb.New(patientTimeout)
	LimitWaiting(c)
	AddSocketOptions(c, socketOption("TCP_SYNCNT", ipprotoTCP, tcpSynCount, patientSYNs))
}

// PatientCopy returns a cluster with the endpoints and the statistics of another one, and with [BePatient].
func PatientCopy(quick *clusterv3.Cluster) *clusterv3.Cluster {
	c := proto.CloneOf(quick)
	c.Name += ir.PatientSuffix
	if c.GetAltStatName() == "" {
		c.AltStatName = quick.GetName()
	}
	if eds := c.GetEdsClusterConfig(); eds != nil {
		eds.ServiceName = quick.GetName()
	}
	BePatient(c)
	return c
}
