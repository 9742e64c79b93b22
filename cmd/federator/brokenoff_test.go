package main

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
)

// stoppingAgent is an agent that shuts down in the middle of a call.
type stoppingAgent struct {
	fakeEvacuations
	stop func()
}

func (s *stoppingAgent) Start(ctx context.Context, _ *evacuationpb.StartRequest) (*pb.EvacuationInfo, error) {
	go s.stop()
	<-ctx.Done()
	return nil, ctx.Err()
}

// The agent stops after it has received a request to evacuate. The error must say that the request may have taken effect: the
// usual "no agent answers" would wrongly imply that nothing was changed.
func TestInterruptedCallReportsUnknownOutcome(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	evacuationpb.RegisterEvacuationsServer(server, &stoppingAgent{stop: server.Stop})
	done := make(chan error, 1)
	go func() { done <- server.Serve(l) }()
	_, errOut, code := runCLI(t, noStdin, "evacuate", "us-west", "--for", "10m", "--socket", socket)
	if code != exitFailed || !strings.Contains(errOut, "see whether it did") {
		t.Errorf("expected an error that says the call may have taken effect, found %d, %q", code, errOut)
	}
	server.Stop()
	<-done
}
