package membership

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/test/support/await"
)

// workingConnection returns an open connection to a server without services.
func workingConnection(t *testing.T) *grpc.ClientConn {
	listener, server := bufconn.Listen(1<<16), grpc.NewServer()
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }
	conn, err := grpc.NewClient("passthrough:///replica", grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	conn.Connect()
	await.True(t, time.Minute, "the connection opens", func() bool { return conn.GetState() == connectivity.Ready })
	return conn
}

func TestOnlyBrokenConnectionsToDepartedReplicasAreClosed(t *testing.T) {
	replica := catalog.Replica{Region: "us-west", Name: "a", PeerAddress: "127.0.0.1:1"}
	moved := catalog.Replica{Region: "us-west", Name: "a", PeerAddress: "127.0.0.1:2"}
	for name, c := range map[string]struct {
		known           []catalog.Replica
		unused          time.Duration
		working, closed bool
	}{
		"removed":                    {unused: 2 * DepartedGrace, closed: true},
		"moved":                      {known: []catalog.Replica{moved}, unused: 2 * DepartedGrace, closed: true},
		"known, but down":            {known: []catalog.Replica{replica}, unused: time.Hour},
		"unknown, but just called":   {},
		"unknown, but still streams": {unused: time.Hour, working: true},
	} {
		t.Run(name, func(t *testing.T) {
			p := NewPeers("test.example", &port.Dialer{}, func(string, string) string { return "" })
			defer p.Close()
			if c.working {
				p.clients[clientKey(replica)] = &client{ClientConn: workingConnection(t)}
			}
			conn, err := p.Client(replica)
			if err != nil {
				t.Fatal(err)
			}
			p.clients[clientKey(replica)].used = time.Now().Add(-c.unused)
			p.CloseDeparted(c.known)
			if state := conn.GetState(); (state == connectivity.Shutdown) != c.closed {
				t.Errorf("expected closed=%t, found the state %s", c.closed, state)
			}
			if next, err := p.Client(replica); err != nil || (next != conn) != c.closed {
				t.Errorf("expected a new connection only after a closed one, found new=%t and %v", next != conn, err)
			}
		})
	}
}

func TestTheCauseOfAnUnansweredQuestionIsKept(t *testing.T) {
	p := NewPeers("test.example", &port.Dialer{}, func(string, string) string { return "" })
	defer p.Close()
	cause := errors.New("cause")
	replicas := []catalog.Replica{{Region: "us-west", Name: "a", PeerAddress: "127.0.0.1:1"}}
	try := func(err error) error {
		_, err = Ask(context.Background(), p, replicas, time.Second, func(context.Context, *grpc.ClientConn) (int, error) { return 0, err })
		return err
	}
	if err := try(cause); !errors.Is(err, cause) {
		t.Errorf("expected the cause, found %v", err)
	}
	if err := try(status.Error(codes.Unavailable, "down")); status.Code(err) != codes.Unavailable {
		t.Errorf("expected the code, found %v", err)
	}
}
