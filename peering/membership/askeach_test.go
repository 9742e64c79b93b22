package membership

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
)

func TestAskEachWaitsOnceForAllDeadReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := errors.New("refused")
		connect := func(r catalog.Replica) (*grpc.ClientConn, error) {
			return nil, map[string]error{"d": refused}[r.Name]
		}
		call := func(ctx context.Context, r catalog.Replica, _ *grpc.ClientConn) (string, error) {
			if r.PeerAddress == "" {
				<-ctx.Done()
			}
			return r.PeerAddress, ctx.Err()
		}
		known := []catalog.Replica{{Name: "d"}, {Name: "c", PeerAddress: "first"}, {Name: "c", PeerAddress: "second"}, {Name: "b"}, {Name: "a"}}
		want := []Reply[string]{
			{Replica: known[4], Err: context.DeadlineExceeded},
			{Replica: known[3], Err: context.DeadlineExceeded},
			{Replica: known[1], Answer: "first"},
			{Replica: known[0], Err: refused},
		}
		start := time.Now()
		got := AskEach(t.Context(), connect, Distinct(known), call)
		if diff := cmp.Diff(want, got, cmpopts.EquateErrors()); diff != "" || time.Since(start) != askEachTimeout {
			t.Errorf("after %s, the replies differ (-want +got):\n%s", time.Since(start), diff)
		}
	})
}
