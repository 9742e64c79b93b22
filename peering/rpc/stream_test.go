package rpc

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

// discardingStream accepts every message.
type discardingStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s discardingStream) Context() context.Context { return s.ctx }
func (discardingStream) SendMsg(any) error          { return nil }

// An operator loses its role one minute into a streaming call. The handler keeps sending until a second after that. The
// interceptor authorizes the caller again as it sends, so it must fail the stream within that second, and not before.
func TestBackupEndsWithinASecondOfItsOperatorsDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		deletedAt := time.Now().Add(time.Minute)
		access := &Access{TrustDomain: "test.example", Log: slog.New(slog.DiscardHandler), Role: func(string) (catalog.Role, bool) {
			return catalog.RoleAdmin, time.Now().Before(deletedAt)
		}}
		metrics, err := newMetrics(nil)
		if err != nil {
			t.Fatal(err)
		}
		ctx := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: Peer{ID: identity.OperatorID("test.example", "ada")}})
		err = newInterceptors(access, metrics).stream(nil, discardingStream{ctx: ctx},
			&grpc.StreamServerInfo{FullMethod: pb.Operator_Backup_FullMethodName},
			func(_ any, stream grpc.ServerStream) error {
				for ; time.Since(deletedAt) < time.Second; time.Sleep(70 * time.Millisecond) {
					if err := stream.SendMsg(nil); err != nil {
						return err
					}
				}
				return nil
			})
		if status.Code(err) != codes.PermissionDenied || time.Now().Before(deletedAt) {
			t.Errorf("expected a denial within a second of the deletion, found %v after %s", err, time.Since(deletedAt))
		}
	})
}
