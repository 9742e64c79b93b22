//go:build e2e

package overload

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/machines"
	"github.com/federator/federator/test/support/suite"
)

// replicaCPU is the limit of the overloaded replica, in millicores.
const replicaCPU = 100

// replicaRecovery is how soon after a flood a replica must work normally.
const replicaRecovery = 10 * time.Second

// regions has two regions of one replica each. The replica in west gets the load, and the one in east watches its heartbeats.
type regions struct {
	*world.World
	t    *testing.T
	west *fleet.Replica
}

// startRegions starts the replicas. West has the services shop/s0 to shop/s199.
func startRegions(t *testing.T) *regions {
	suite.Full.Require(t)
	w := world.OnLoopback(t)
	services := "services:\n"
	for i := range 200 {
		services += fmt.Sprintf("- {name: shop/s%d, ports: [{name: http, port: 80}], endpoints: [{address: %s}]}\n", i, clientAddress(i))
	}
	w.Serve("west", services)
	w.Federate(world.Region{Name: "west"}, world.Region{Name: "east"})
	r := &regions{World: w, t: t, west: w.Replica("west")}
	w.Await("the services", func() error { return r.west.Answers(fleet.ServiceName("shop/s199"), clientAddress(199).String()) })
	return r
}

// clientAddress returns one of 1,024 loopback addresses, with which clients stay within the limits for one address.
func clientAddress(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{127, 0, byte(1 + n/256%4), byte(n)})
}

func dialFrom(ctx context.Context, client int, address string) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: clientAddress(client).AsSlice()}}
	return dialer.DialContext(ctx, "tcp", address)
}

// xds returns the address of west's xDS port, and a workload's TLS configuration for it.
func (r *regions) xds() (string, *tls.Config) {
	dir := r.NewMachine("west").SVID("shop/web")
	certificate, err := tls.LoadX509KeyPair(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
	r.Must(err)
	host, _, err := net.SplitHostPort(r.west.Peer)
	r.Must(err)
	config := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{certificate}, NextProtos: []string{port.GRPC}}
	return net.JoinHostPort(host, "7444"), config
}

// connections opens gRPC connections from different addresses, and returns a function that takes them in turn.
func (r *regions) connections(n int, address string, config *tls.Config) func() *grpc.ClientConn {
	var conns []*grpc.ClientConn
	for i := range n {
		conn, err := rpc.Client(func(ctx context.Context) (net.Conn, error) {
			raw, err := dialFrom(ctx, i, address)
			return tls.Client(raw, config), err
		}, grpc.WithStaticStreamWindowSize(1<<20), grpc.WithStaticConnWindowSize(1<<20))
		r.Must(err)
		r.Cleanup(func() { _ = conn.Close() })
		conn.Connect()
		await.True(r.t, r.Patience, "a connection", func() bool { return conn.GetState() == connectivity.Ready })
		conns = append(conns, conn)
	}
	var turn atomic.Int32
	return func() *grpc.ClientConn { return conns[int(turn.Add(1))%n] }
}

func (r *regions) expectOverloadReported() {
	if err := reports(r.west, "replica-overloaded", "replica west-0"); err != nil {
		r.Error(err)
	}
}

// expectUnharmed checks that the overload is no longer reported, and that it has never stopped west's heartbeats.
func (r *regions) expectUnharmed() {
	r.Await("check to be quiet", func() error { return reports(r.west, "replica-overloaded", "") })
	if log := r.Replica("east").Log(1000); strings.Contains(log, "unreachable") {
		r.Errorf("expected east to reach west all the time, found:\n%s", log)
	}
}

// overloadReplica offers west ten times the calls that it can serve. prepare returns the call for one federation.
func overloadReplica(t *testing.T, prepare func(*regions) load.Call) {
	r := startRegions(t)
	call := prepare(r).Within(callerPatience)
	r.AwaitAnswer(call, "")
	server{
		pid:            r.west.PID(),
		milliCPU:       replicaCPU,
		call:           call,
		recovery:       replicaRecovery,
		expectReported: r.expectOverloadReported,
		expectUnharmed: r.expectUnharmed,
	}.flood(t)
}

// TestAReplicaKeepsItsHeartbeatsAheadOfHandshakes tests that a replica refuses the work that it has no CPU for.
//
// Like the next tests, it offers a replica with 100 millicores ten times its peak rate, and logs the useful work and the time of
// the recovery.
func TestAReplicaKeepsItsHeartbeatsAheadOfHandshakes(t *testing.T) {
	overloadReplica(t, (*regions).handshake)
}

// handshake returns a call that connects to the xDS port, and reads the server's greeting.
func (r *regions) handshake() load.Call {
	address, config := r.xds()
	var clients atomic.Int32
	return func(ctx context.Context) (string, error) {
		conn, err := dialFrom(ctx, int(clients.Add(1)), address)
		if err != nil {
			return "", err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		_, err = tls.Client(conn, config).Read(make([]byte, 1))
		return "", err
	}
}

func TestAReplicaKeepsEnrollingMachines(t *testing.T) {
	overloadReplica(t, (*regions).enrolment)
}

// enrolment returns a call that redeems a group token for a new machine.
func (r *regions) enrolment() load.Call {
	token, err := machines.NewToken(r.west, "shop")
	r.Must(err)
	var clients atomic.Int32
	return func(ctx context.Context) (string, error) {
		_, err := machines.Redeem(ctx, token, clientAddress(int(clients.Add(1))), 0)
		return "", err
	}
}

func TestAReplicaKeepsIssuingCertificatesOnOpenConnections(t *testing.T) {
	overloadReplica(t, (*regions).certificateRequest)
}

// certificateRequest returns a call that requests a certificate on one of many open connections.
func (r *regions) certificateRequest() load.Call {
	token, err := machines.NewToken(r.west, "shop")
	r.Must(err)
	key, err := identity.NewKey()
	r.Must(err)
	request := &pb.MachineSVIDRequest{TokenId: token.ID, Secret: token.Secret[:]}
	request.MachineKey, err = identity.MarshalPublic(key.Public())
	r.Must(err)
	request.Csr, err = identity.NewRequest(key, identity.WorkloadID(token.TrustDomain, "shop", "default"), nil, nil)
	r.Must(err)
	request.Signature, err = identity.MachineRequest.Sign(append([]byte(token.ID), request.Csr...), key)
	r.Must(err)
	next := r.connections(256, r.west.Peer, identity.Pins{TrustDomain: token.TrustDomain, Roots: token.Pins}.ClientTLS(port.Enroll))
	return func(ctx context.Context) (string, error) {
		_, err := pb.NewEnrollmentClient(next()).MachineSVID(ctx, request)
		return "", err
	}
}

func TestAReplicaKeepsServingNewStreamsOnOpenConnections(t *testing.T) {
	overloadReplica(t, (*regions).newStream)
}

// newStream returns a call that opens an xDS stream on an open connection, gets the clusters of all services, and ends.
func (r *regions) newStream() load.Call {
	address, config := r.xds()
	next := r.connections(32, address, config)
	request := &discoveryv3.DiscoveryRequest{
		Node:    &corev3.Node{Id: "web", UserAgentName: "envoy"},
		TypeUrl: "type.googleapis.com/envoy.config.cluster.v3.Cluster",
	}
	return func(ctx context.Context) (string, error) {
		stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(next()).StreamAggregatedResources(ctx)
		if err != nil {
			return "", err
		}
		_ = stream.Send(request) // Recv returns the cause of a failure
		response, err := stream.Recv()
		if err == nil && len(response.GetResources()) < 200 {
			err = fmt.Errorf("found only %d clusters", len(response.GetResources()))
		}
		return "", err
	}
}
