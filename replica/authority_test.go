package replica

import (
	"context"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/test/support/await"
)

// A replica of asia-east knows the public record of a replica of eu-central. The authority region must let it neither register a CA
// for eu-central nor revoke that replica's key.
func TestReplicaCannotObtainAuthorityOfOtherRegion(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		eu := west.admit(t, "eu-central", "a", noServices)
		asia := west.admit(t, "asia-east", "a", noServices)
		await.True(t, waitTimeout, "asia knows eu", func() bool {
			return len(asia.members.Of("eu-central")) > 0 && len(asia.members.Of("us-west")) > 0
		})
		victim := eu.info.Replica
		for _, r := range asia.members.Of("eu-central") {
			victim = r // the record contains only public data
		}
		victim.PublicKey = eu.info.Replica.PublicKey
		key, err := identity.NewKey()
		if err != nil {
			t.Fatal(err)
		}
		csr, err := identity.NewRequest(key, identity.ID{}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		founder := enroll.ReplicaToWire(&victim)
		founder.PublicKey = victim.PublicKey
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		asiaToWest, err := asia.peers.Client(west.info.Replica)
		if err != nil {
			t.Fatal(err)
		}
		// asia-east asks for a CA of eu-central, for a key of its own.
		answer, err := pb.NewFederationClient(asiaToWest).RegisterRegion(ctx, &pb.RegisterRegionRequest{
			Region:          "eu-central",
			Cluster:         victim.Cluster,
			Founder:         founder,
			IntermediateCsr: csr,
			IssuingRegion:   "asia-east",
			TokenId:         "none",
		})
		if err == nil {
			t.Errorf("asia-east/a got a CA certificate of %d bytes for eu-central, want a refusal; eu-central has the state of us-west: %v",
				len(answer.GetIntermediate()), eu.catalog.Version("us-west") != (catalog.Version{}))
		} else {
			t.Log("refused: ", err)
		}
		// asia-east asks to revoke the victim's key, and claims that the key belongs to asia-east.
		id := identity.SPKIKeyID(victim.PublicKey)
		revocation := &pb.RevokeRequest{
			Region: "asia-east",
			Name:   "x",
			Key:    id.String(),
			Reason: "x",
		}
		if _, err := pb.NewFederationClient(asiaToWest).Revoke(ctx, revocation); err == nil {
			t.Error("asia-east/a revoked the key of eu-central/a")
		} else {
			t.Log("refused: ", err)
		}
	})
}
