package plainerror

import (
	"context"
	"net"
	"path/filepath"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"
)

func TestRewriteKeepsTheCause(t *testing.T) {
	for _, c := range []struct{ raw, want string }{
		{"no answer for 5s", "no answer for 5s"},
		{"context west has no transport policy", "context west has no transport policy"},
		{"not checked: context deadline exceeded", "not checked: timed out"},
		{"rpc error: code = Unavailable desc = error reading from server: EOF", "the connection was closed"},
		{
			"error reading from server: read tcp 10.0.0.1:4000->10.0.0.2:7443: read: connection reset by peer",
			"the connection broke: connection reset by peer",
		},
		{
			`stale: connection error: desc = "transport: authentication handshake failed: tls: bad certificate"; serving cached data`,
			"stale: tls: bad certificate; serving cached data",
		},
		{`connection error: desc = "transport: Error while dialing: connect to 10.0.0.2:7443: unre`, "connect to 10.0.0.2:7443: unre"},
		{
			`closing transport due to: connection error: desc = "error reading from server: EOF", received prior goaway: code: NO_ERROR`,
			"the server closed the connection",
		},
		{"received context error while waiting for new LB policy update: context deadline exceeded", "timed out"},
	} {
		if got := Rewrite(c.raw); got != c.want {
			t.Errorf("Rewrite(%q) = %q, want %q", c.raw, got, c.want)
		}
	}
}

// This test notices when a new version of gRPC words its errors differently.
func TestRewriteKnowsTheErrorsOfRealCalls(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	conn, err := grpc.NewClient("passthrough:///s", grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	expect := func(ctx context.Context, want string) {
		t.Helper()
		err := conn.Invoke(ctx, "/test.Service/Call", &emptypb.Empty{}, &emptypb.Empty{})
		if got := Rewrite(err.Error()); got != want {
			t.Errorf("Rewrite(%q) = %q, want %q", err, got, want)
		}
	}
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	expect(expired, "timed out")
	expect(t.Context(), "cannot connect to "+socket+": no such file or directory")
	_ = conn.Close()
	expect(t.Context(), "the connection was closed")
}
