package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/test/support/must"
)

// reachForKeys tries each call by which an admin could obtain the keys of a region.
func reachForKeys(t *testbed, c *operatorClient, region string) map[string]error {
	ctx, errs := t.Context(), map[string]error{}
	backup := must.Get(c.Backup(ctx, &pb.BackupRequest{Recipients: []string{must.Get(identity.NewSealKey()).Recipient()}}))
	_, errs["backup to an own key"] = backup.Recv()
	_, errs["join token"] = c.CreateToken(ctx, &pb.CreateTokenRequest{})
	csr := must.Get(identity.NewRequest(must.Get(identity.NewKey()), identity.ID{}, nil, nil))
	_, errs["operator"] = c.CreateOperator(ctx, &pb.CreateOperatorRequest{Name: "mallory", Role: "admin", Csr: csr})
	_, errs["change of the CA"] = c.ChangeCA(ctx, &pb.ChangeCARequest{Action: "rotate", Level: "root", DryRun: true})
	_, errs["list of trusted regions"] = c.SetRegionTrust(ctx, &pb.SetRegionTrustRequest{All: true})
	_, errs["applied list"] = c.objects.Apply(ctx, &kindspb.ChangeRequest{Force: true,
		Objects: []*kindspb.Object{{Kind: kinds.KindRegionTrust, Name: region, Spec: []byte(`{"regions":["edge"]}`)}}})
	return errs
}

func TestOnlyNamedRegionsReachTheRoot(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east, edge := west.admit(t, "east", "a", noServices), west.admit(t, "edge", "a", noServices)
		eve := createOperator(t, edge.localOperator(t), "eve")
		expectKeysAreClosed := func(at *agent) {
			t.Helper()
			region := at.info.Replica.Region
			for name, err := range reachForKeys(t, connectOperator(t, eve, at), region) {
				if !strings.Contains(fmt.Sprint(err), "has not named region edge") {
					t.Errorf("%s in %s: expected a refusal, found %v", name, region, err)
				}
			}
			edge.expectInvitationRefused(t, region)
			expectRefusal(t, edge.admitsWithoutToken(t, at, "x"), "has not named region edge")
			_, err := edge.localOperator(t).CreateToken(t.Context(), &pb.CreateTokenRequest{Region: region})
			expectRefusal(t, err, "has not named region edge")
		}

		expectKeysAreClosed(west)
		if t.Failed() {
			return
		}
		// All else works as before: a backup that only the recovery key opens, new regions, and the admin's work in other regions.
		must.Get(must.Get(connectOperator(t, eve, west).Backup(t.Context(), &pb.BackupRequest{})).Recv())
		newJoinToken(t, connectOperator(t, eve, east))
		north := edge.admit(t, "north", "a", noServices)

		// A named region reaches the root, so it must not let edge in either.
		_ = north.stop()
		west.trustOnly(t, "east", "north")
		awaitExchange(t, west, east)
		awaitExchange(t, west, edge)
		expectKeysAreClosed(east)
		ada := connectOperator(t, createOperator(t, east.localOperator(t), "ada"), west)
		must.Get(must.Get(ada.Backup(t.Context(), &pb.BackupRequest{Recipients: []string{must.Get(identity.NewSealKey()).Recipient()}})).Recv())
		east.join(t, newPlace(t, "west", "b"))
	})
}
