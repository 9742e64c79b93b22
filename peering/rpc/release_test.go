package rpc

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

func TestCheckRelease(t *testing.T) {
	const watch = pb.Replication_Watch_FullMethodName
	stating := func(protocol int) string { return fmt.Sprintf("federator-protocol/%d grpc-go/1.85.0", protocol) }
	for name, c := range map[string]struct {
		userAgent, method string
		isRefused         bool
	}{
		"the oldest peer":                  {userAgent: stating(raftprotocol.OldestPeer), method: watch},
		"a later release":                  {userAgent: stating(raftprotocol.Newest + 1), method: watch},
		"an older protocol":                {userAgent: stating(raftprotocol.OldestPeer - 1), method: watch, isRefused: true},
		"no protocol":                      {userAgent: "grpc-go/1.85.0", method: watch, isRefused: true},
		"an invalid number":                {userAgent: "federator-protocol/x", method: watch, isRefused: true},
		"the call that updates the record": {method: pb.Siblings_Propose_FullMethodName},
	} {
		var log strings.Builder
		access := &Access{Log: slog.New(slog.NewTextHandler(&log, nil))}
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
