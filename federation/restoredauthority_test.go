package federation

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/suite"
)

// After the backup, a region joins and a key is revoked. The restored authority region must learn of both, and must not issue the
// same epoch twice from one backup.
func TestRestoredAuthorityCatchesUpFromOtherRegions(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	west := startFirstReplica(t, "us-west", "a", "")
	eu := west.admit(t, "eu-central", "a", "")
	await.True(t, patience, "eu trusts", func() bool { return eu.members.AllImported() })
	key, err := identity.NewSealKey()
	if err != nil {
		t.Fatal(err)
	}
	backup, err := os.ReadFile(west.backup(t, key.Recipient()))
	if err != nil {
		t.Fatal(err)
	}
	west.admit(t, "asia-east", "a", "") // after the backup
	stolen := identity.KeyID{1}
	if err := west.authority.RevokeKey(timeoutContext(t, patience), "eu-central", stolen, "test", west.region.Meta()); err != nil {
		t.Fatal(err)
	}
	await.True(t, patience, "eu knows both", func() bool {
		return len(eu.verifier.List().Revoked) == 1 && len(eu.members.Registry()) == 3
	})
	for epoch := uint64(2); epoch <= 3; epoch++ { // twice from the same backup
		_ = west.stop()
		p := newPlace(t, "us-west", "a")
		p.PeerAddress, p.GossipAddress = west.info.Replica.PeerAddress, west.info.Replica.GossipAddress
		if _, err := Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: key.Secret()}); err != nil {
			t.Fatal(err)
		}
		west = start(t, p, "")
		await.True(t, patience, "eu takes the new epoch", func() bool { return eu.catalog.Version("us-west").Epoch == epoch })
		if asia := west.region.Record("asia-east"); asia == nil || asia.Removed || !slices.Contains(asia.Clusters, "asia-east-1") {
			t.Errorf("asia-east is not entered again: %+v", asia)
		}
		await.True(t, patience, "the list in force is that of the others, or newer", func() bool {
			var signed []byte
			west.region.Read(func(s *state.State) { signed, _ = s.Trust() })
			list, err := identity.ReadList(signed)
			return err == nil && list.Sequence >= eu.verifier.List().Sequence && len(list.Intermediates) == 3 && len(list.Revoked) == 1
		})
	}
}

// The only other region joined after the backup, so the restored authority region cannot ask for it.
func TestRestoredAuthorityAdmitsRegionByCertificate(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	west := startFirstReplica(t, "us-west", "a", "")
	key, err := identity.NewSealKey()
	if err != nil {
		t.Fatal(err)
	}
	backup, err := os.ReadFile(west.backup(t, key.Recipient()))
	if err != nil {
		t.Fatal(err)
	}
	eu := west.admit(t, "eu-central", "a", "")
	await.True(t, patience, "eu knows west", func() bool { return eu.members.AllImported() })
	_ = west.stop()
	p := newPlace(t, "us-west", "a")
	p.PeerAddress, p.GossipAddress = west.info.Replica.PeerAddress, west.info.Replica.GossipAddress
	if _, err := Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: key.Secret()}); err != nil {
		t.Fatal(err)
	}
	west = start(t, p, "")
	await.True(t, patience, "west has the data of eu", func() bool { return west.catalog.Version("eu-central").Epoch == 1 })
	if record := west.region.Record("eu-central"); record == nil || !slices.Equal(record.Clusters, []string{"eu-central-1"}) {
		t.Fatalf("expected eu-central with its cluster in the registry, found %+v", record)
	}

	// A registry that has lost a later cluster and a later epoch gets them from the region's own records.
	record := west.region.Record("eu-central")
	older := &state.RegisterRegion{Region: "eu-central", Founder: record.Founder, Intermediate: record.Intermediate, Seed: record.Seed, Epoch: 2}
	for _, write := range []struct {
		region  *agent
		command state.Command
	}{{west, older}, {eu, &state.SetEpoch{Epoch: 3}}} {
		if _, err := write.region.region.Propose(timeoutContext(t, patience), write.region.region.Meta(), write.command); err != nil {
			t.Fatal(err)
		}
	}
	await.True(t, patience, "the registry follows the region", func() bool {
		record := west.region.Record("eu-central")
		return record.Epoch == 3 && slices.Equal(record.Clusters, []string{"eu-central-1"})
	})
}
