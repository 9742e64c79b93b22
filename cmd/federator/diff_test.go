package main

import (
	"context"
	"net"
	"path/filepath"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/test/support/must"
)

// objectsByName answers a dry run with the action that the object is named after. Package objects tests diff with a real region.
type objectsByName struct {
	kindspb.UnimplementedObjectsServer
}

func (objectsByName) Apply(_ context.Context, r *kindspb.ChangeRequest) (*kindspb.ChangeResponse, error) {
	o := r.GetObjects()[0]
	if o.GetName() == "refused" || !r.GetDryRun() {
		return nil, status.Error(codes.FailedPrecondition, "refused")
	}
	change := &kindspb.Change{Kind: o.GetKind(), Name: o.GetName(), Action: o.GetName(), After: o.GetSpec()}
	return &kindspb.ChangeResponse{Changes: []*kindspb.Change{change}}, nil
}

func TestDiffExitsWithOneOnlyForDifferences(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	must.OK(t, err)
	server := grpc.NewServer()
	kindspb.RegisterObjectsServer(server, objectsByName{})
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	defer serving.Wait()
	defer server.Stop()

	gate := func(name string) string {
		return "{apiVersion: federator.dev/v1alpha1, kind: DrillGate, metadata: {name: " + name + "}, spec: {operators: [ada]}}"
	}
	for _, test := range []struct {
		name, input string
		flags       []string
		want        int
	}{
		{"the same", gate("unchanged"), []string{"--socket", socket}, 0},
		{"different", gate("created"), []string{"--socket", socket}, 1},
		{"different, as JSON", gate("created"), []string{"--socket", socket, "-o", "json"}, 1},
		{"refused", gate("refused"), []string{"--socket", socket}, 2},
		{"an invalid file", "kind: Nothing", []string{"--socket", socket}, 2},
		{"no certificate", gate("created"), []string{"--address", "127.0.0.1:1", "--identity", t.TempDir()}, 2},
		{"no replica", gate("created"), []string{"--socket", socket + "x"}, 4},
	} {
		_, errOut, code := runCLI(t, test.input, append([]string{"diff", "-f", "-"}, test.flags...)...)
		if code != test.want || (errOut != "") != (test.want > 1) {
			t.Errorf("%s: expected the exit code %d, found %d and the error %q", test.name, test.want, code, errOut)
		}
	}
}
