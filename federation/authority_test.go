package federation

import (
	"context"
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/pb"
)

// A replica of asia-east knows the public record of a replica of eu-central. The authority region must let it neither register a CA
// for eu-central nor revoke that replica's key.
func TestReplicaCannotObtainAuthorityOfOtherRegion(t *testing.T) {
	west := startFirstReplica(t, "us-west", "a", "")
	eu := west.admit(t, "eu-central", "a", "")
	asia := west.admit(t, "asia-east", "a", "")
	await.True(t, patience, "asia knows eu", func() bool {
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
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c, err := asia.peers.Client(west.info.Replica)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := pb.NewFederationClient(c).RegisterRegion(ctx, &pb.RegisterRegionRequest{Region: "eu-central", Cluster: victim.Cluster, Founder: founder, IntermediateCsr: csr, IssuingRegion: "asia-east", TokenId: "none"})
	if err == nil {
		t.Errorf("asia-east/a was given the authority of eu-central: certificate of %d bytes; eu-central's own is now distrusted: %v",
			len(answer.GetIntermediate()), eu.catalog.Version("us-west") != (catalog.Version{}))
	} else {
		t.Log("refused: ", err)
	}
	id := identity.SPKIKeyID(victim.PublicKey)
	if _, err := pb.NewFederationClient(c).Revoke(ctx, &pb.RevokeRequest{Region: "asia-east", Name: "x", Key: id.String(), Reason: "x"}); err == nil {
		t.Error("asia-east/a revoked the key of eu-central/a")
	} else {
		t.Log("refused: ", err)
	}
}
