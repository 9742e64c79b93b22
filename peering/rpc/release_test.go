package rpc

import (
	"log/slog"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

func TestCheckRelease(t *testing.T) {
	const tooOld, watch = raftprotocol.OldestPeer - 1, pb.Replication_Watch_FullMethodName
	for name, c := range map[string]struct {
		userAgent, method string
		recorded          int
		isRefused         bool
	}{
		"an old record":                     {userAgent: "grpc-go/1.85.0", method: watch, recorded: tooOld, isRefused: true},
		"the record of the oldest peer":     {userAgent: "grpc-go/1.85.0", method: watch, recorded: raftprotocol.OldestPeer},
		"no record":                         {userAgent: "grpc-go/1.85.0", method: watch},
		"an upgrade that is not on record":  {userAgent: "federator-protocol/20 grpc-go/1.85.0", method: watch, recorded: tooOld},
		"a downgrade that is not on record": {userAgent: "federator-protocol/19", method: watch, recorded: 20, isRefused: true},
		"an invalid number":                 {userAgent: "federator-protocol/x", method: watch, recorded: tooOld, isRefused: true},
		"the call that updates the record":  {method: pb.Siblings_Propose_FullMethodName, recorded: tooOld},
	} {
		var log strings.Builder
		access := &Access{RecordedProtocol: func(string, string) int { return c.recorded }, Log: slog.New(slog.NewTextHandler(&log, nil))}
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("user-agent", c.userAgent))
		for range 2 {
			err := access.checkRelease(ctx, identity.ID{Region: "east", Name: "a"}, c.method)
			if (err != nil) != c.isRefused || err != nil && Reason(err) != ReasonIncompatible {
				t.Errorf("%s: got %v, want a refusal: %t", name, err, c.isRefused)
			}
		}
		if lines := strings.Count(log.String(), "replica east/a is too old"); c.isRefused && lines != 1 {
			t.Errorf("%s: the refusal was logged %d times, want once", name, lines)
		}
	}
}
