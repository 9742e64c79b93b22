package main

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/rolloutpb"
)

// warningRollouts answers every command with a warning that would clear the terminal.
type warningRollouts struct {
	rolloutpb.UnimplementedRolloutsServer
}

func (warningRollouts) Command(context.Context, *rolloutpb.CommandRequest) (*rolloutpb.StatusResponse, error) {
	return &rolloutpb.StatusResponse{Status: []byte(`{"id":"one","warnings":["late\u001b[2J"]}`)}, nil
}

// The fake agent warns with "late" and the escape sequence that clears the screen. The ESC character must be printed as "?".
func TestRolloutCommandsSanitizeWarnings(t *testing.T) {
	server := grpc.NewServer()
	rolloutpb.RegisterRolloutsServer(server, warningRollouts{})
	socket := serveOnSocket(t, server)
	for _, verb := range []string{"pause", "resume", "promote", "abort"} {
		_, errOut, code := runCLI(t, noStdin, "rollout", verb, "shop/checkout", "--socket", socket)
		if want := "warning: late?[2J\n"; code != exitOK || errOut != want {
			t.Errorf("%s: exit code %d, stderr %q; want %q", verb, code, errOut, want)
		}
	}
}
