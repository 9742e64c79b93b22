package membership

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/peering/port"
)

func TestUnusedConnectionsAreClosed(t *testing.T) {
	p := NewPeers("test.example", &port.Dialer{}, func(string, string) string { return "" })
	defer p.Close()
	old, err := p.Client(catalog.Replica{Region: "us-west", Name: "a", PeerAddress: "127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range p.clients {
		c.used = c.used.Add(-2 * clientIdle)
	}
	moved := catalog.Replica{Region: "us-west", Name: "a", PeerAddress: "127.0.0.1:2"}
	for range 2 {
		if _, err := p.Client(moved); err != nil {
			t.Fatal(err)
		}
	}
	if len(p.clients) != 1 || old.GetState().String() != "SHUTDOWN" {
		t.Fatalf("expected only the connection to the new address, found %d, the old one %s", len(p.clients), old.GetState())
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
