package replica

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// This file has the clients for revocation_test.go. Each keeps one connection and never reconnects, so that a test sees
// whether a revocation affects connections that are already open.

// localOperator returns a client of the agent's socket.
func (a *agent) localOperator(t *testbed) pb.OperatorClient {
	return pb.NewOperatorClient(a.localConn(t))
}

// dialOnce creates a client, and repeats its first call until it succeeds. After that the client never reconnects.
func dialOnce(t *testbed, source *identity.Source, to *agent, firstCall func(*grpc.ClientConn) error) {
	t.Helper()
	var connected atomic.Bool
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		if connected.Load() {
			return nil, errors.New("the connection was closed")
		}
		return t.dial(ctx, address)
	}
	config := identity.TLS{Source: source, Verifier: to.verifier, Now: time.Now}.Client(port.GRPC, identity.AllowReplica(to.info.TrustDomain))
	protocol := grpc.WithUserAgent(fmt.Sprint("federator-protocol/", raftprotocol.Newest)) // a replica that states none is too old
	conn := must.Get(grpc.NewClient("passthrough:///"+to.info.Replica.PeerAddress, protocol,
		grpc.WithTransportCredentials(credentials.NewTLS(config)), grpc.WithContextDialer(dial)))
	t.Cleanup(func() { _ = conn.Close() })
	await.Until(t, 2*waitTimeout, "the first call", func() error { return firstCall(conn) })
	connected.Store(true)
}

// createOperator creates an admin and returns its certificate and key.
func createOperator(t *testbed, by pb.OperatorClient, name string) *identity.Source {
	t.Helper()
	source := must.Get(identity.NewSource())
	csr := must.Get(source.Request(identity.OperatorID("test.example", name), nil, nil))
	await.Until(t, 2*waitTimeout, "creating operator "+name, func() error {
		answer, err := by.CreateOperator(t.Context(), &pb.CreateOperatorRequest{Name: name, Role: "admin", Csr: csr})
		if err != nil {
			return err
		}
		return source.Replace(answer.GetChain())
	})
	return source
}

type operatorClient struct {
	pb.OperatorClient
	objects kindspb.ObjectsClient
}

// connectOperator returns once the operator's connection works.
func connectOperator(t *testbed, source *identity.Source, to *agent) *operatorClient {
	t.Helper()
	c := &operatorClient{}
	dialOnce(t, source, to, func(conn *grpc.ClientConn) error {
		c.OperatorClient = pb.NewOperatorClient(conn)
		c.objects = kindspb.NewObjectsClient(conn)
		return c.call(t)
	})
	return c
}

// call makes a read-only call, to find out whether the operator still has access.
func (c *operatorClient) call(t *testbed) error {
	_, err := c.ListTokens(timeoutContext(t, waitTimeout), &pb.ListTokensRequest{})
	return err
}

func (c *operatorClient) awaitDenial(t *testbed, reason string) {
	t.Helper()
	await.Until(t, 2*waitTimeout, "a denial", func() error {
		return containsAll(fmt.Sprint(c.call(t)), codes.PermissionDenied.String(), reason)
	})
}

func (c *operatorClient) awaitDisconnect(t *testbed) {
	t.Helper()
	await.True(t, waitTimeout, "the operator's connection is closed", func() bool { return status.Code(c.call(t)) == codes.Unavailable })
}

// replicaClient has a replica's certificate, and an open replication stream.
type replicaClient struct {
	conn  *grpc.ClientConn
	ended chan error
}

func connectReplica(t *testbed, source *identity.Source, to *agent) *replicaClient {
	t.Helper()
	c := &replicaClient{ended: make(chan error, 1)}
	dialOnce(t, source, to, func(conn *grpc.ClientConn) error { c.conn = conn; return c.call(t) })
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	stream := must.Get(pb.NewReplicationClient(c.conn).Watch(ctx, &pb.WatchRequest{Region: to.info.Replica.Region, CallerEpoch: 1}))
	must.Get(stream.Recv())
	go func() {
		for {
			if _, err := stream.Recv(); err != nil {
				c.ended <- err
				return
			}
		}
	}()
	return c
}

func (c *replicaClient) call(t *testbed) error {
	_, err := pb.NewFederationClient(c.conn).GetDirectory(timeoutContext(t, waitTimeout), &pb.GetDirectoryRequest{})
	return err
}

// streamEnds waits until the server ends the replication stream, and returns the stream's error.
func (c *replicaClient) streamEnds(t *testbed) error {
	t.Helper()
	select {
	case err := <-c.ended:
		return err
	case <-time.After(waitTimeout):
		t.Fatal("the replication stream is still open")
		return nil
	}
}

func (c *replicaClient) awaitDisconnect(t *testbed) {
	t.Helper()
	_ = c.streamEnds(t)
	await.True(t, waitTimeout, "the replica's connection is closed", func() bool { return status.Code(c.call(t)) == codes.Unavailable })
}

func newJoinToken(t *testbed, by pb.OperatorClient) (join token.Token) {
	t.Helper()
	await.Until(t, 2*waitTimeout, "creating a join token", func() error {
		answer, err := by.CreateToken(t.Context(), &pb.CreateTokenRequest{})
		if err == nil {
			join, err = token.Parse(answer.GetToken())
		}
		return err
	})
	return join
}

func joinWith(t *testbed, join token.Token, region, name string) Place {
	t.Helper()
	p := newPlace(t, region, name)
	await.Until(t, 2*waitTimeout, "the join of "+name, func() error {
		_, err := Join(t.Context(), JoinOptions{Place: p, Token: join})
		return err
	})
	return p
}

// enrol joins a replica without starting it, and returns its certificate and key.
func enrol(t *testbed, join token.Token, region, name string) *identity.Source {
	t.Helper()
	return must.Get(identity.OpenSource(datadir.Dir(joinWith(t, join, region, name).DataDir).IdentityDir()))
}

func enrolAndStart(t *testbed, join token.Token, region, name string) *agent {
	t.Helper()
	return start(t, joinWith(t, join, region, name), noServices)
}

func expectJoinTokenRevoked(t *testbed, join token.Token) {
	t.Helper()
	if _, err := Join(t.Context(), JoinOptions{Place: newPlace(t, join.Region, "late"), Token: join}); !errors.Is(err, enroll.ErrUnknownToken) {
		t.Errorf("expected the join token to be revoked, found %v", err)
	}
}

func createMachineToken(t *testbed, by pb.OperatorClient) enroll.MachineAttempt {
	t.Helper()
	created := must.Get(token.Parse(must.Get(by.CreateMachineToken(t.Context(), &pb.CreateMachineTokenRequest{Workload: "shop/db"})).GetToken()))
	return enroll.MachineAttempt{
		TokenID: created.ID,
		Secret:  created.Secret,
		Key:     identity.PublicKeyID(must.Get(identity.NewKey()).Public()),
	}
}

// redeemMachine creates and redeems a machine token, and returns the request that renews with it.
func redeemMachine(t *testbed, by pb.OperatorClient, at *agent) enroll.MachineAttempt {
	t.Helper()
	attempt := createMachineToken(t, by)
	must.Get(at.workloads.MachineSVID(t.Context(), attempt))
	attempt.Secret = token.Secret{}
	return attempt
}

func expectMachineTokenRevoked(t *testbed, at *agent, attempt enroll.MachineAttempt) {
	t.Helper()
	if _, err := at.workloads.MachineSVID(t.Context(), attempt); !errors.Is(err, enroll.ErrMachineToken) {
		t.Errorf("expected the machine token to be revoked, found %v", err)
	}
}

// awaitRemedy waits until "federator check" reports a problem with this code whose suggested action contains text.
func (a *agent) awaitRemedy(t *testbed, code, text string) {
	t.Helper()
	await.Until(t, 2*waitTimeout, "check to report "+code, func() error {
		found := must.Get(a.operatorServer().Check(t.Context(), &pb.CheckRequest{})).GetProblems()
		for _, p := range found {
			if p.GetCode() == code && strings.Contains(p.GetAction(), text) {
				return nil
			}
		}
		return fmt.Errorf("found %v", found)
	})
}

func containsAll(text string, parts ...string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("expected %q in %s", part, text)
		}
	}
	return nil
}
