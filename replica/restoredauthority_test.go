package replica

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/await"
)

// After the backup, a region joins and a key is revoked. The restored authority region must learn of both, and must not issue the
// same epoch twice from one backup.
func TestRestoredAuthorityCatchesUpFromOtherRegions(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		eu := west.admit(t, "eu-central", "a", noServices)
		await.True(t, waitTimeout, "eu-central has replicated us-west", func() bool { return eu.members.AllImported() })
		key, err := identity.NewSealKey()
		if err != nil {
			t.Fatal(err)
		}
		backup, err := os.ReadFile(west.backup(t, key.Recipient()))
		if err != nil {
			t.Fatal(err)
		}

		// These two changes are missing from the backup.
		west.admit(t, "asia-east", "a", noServices)
		stolen := identity.KeyID{1}
		if err := west.authority.RevokeKey(timeoutContext(t, waitTimeout), "eu-central", stolen, "test", west.region.Meta()); err != nil {
			t.Fatal(err)
		}
		await.True(t, waitTimeout, "eu-central knows of the revocation and of asia-east", func() bool {
			return len(eu.verifier.List().Revoked) == 1 && len(eu.members.Registry()) == 3
		})

		// us-west is restored twice from the same backup, at its old addresses. Each restore must get the next epoch.
		for epoch := uint64(2); epoch <= 3; epoch++ {
			_ = west.stop()
			p := newPlace(t, "us-west", "a")
			p.PeerAddress = west.info.Replica.PeerAddress
			p.GossipAddress = west.info.Replica.GossipAddress
			if _, err := Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: key.Secret()}); err != nil {
				t.Fatal(err)
			}
			west = start(t, p, noServices)
			await.True(t, waitTimeout, "eu takes the new epoch", func() bool { return eu.catalog.Version("us-west").Epoch == epoch })
			if asia := west.region.Record("asia-east"); asia == nil || asia.Removed || !slices.Contains(asia.Clusters, "asia-east-1") {
				t.Errorf("asia-east is not back in the registry with its cluster: %+v", asia)
			}
			await.True(t, waitTimeout, "us-west has a current trust list, with all three regions and the revocation", func() bool {
				var signed []byte
				west.region.Read(func(s *state.State) { signed, _ = s.Trust() })
				list, err := identity.ReadList(signed)
				return err == nil && list.Sequence >= eu.verifier.List().Sequence && len(list.Intermediates) == 3 && len(list.Revoked) == 1
			})
		}
	})
}

// eu-central joined after the backup, and there is no third region to tell the restored authority region about it. The
// authority region must accept eu-central by its certificate, and register it again.
func TestRestoredAuthorityAdmitsRegionByCertificate(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		key, err := identity.NewSealKey()
		if err != nil {
			t.Fatal(err)
		}
		backup, err := os.ReadFile(west.backup(t, key.Recipient()))
		if err != nil {
			t.Fatal(err)
		}
		eu := west.admit(t, "eu-central", "a", noServices)
		await.True(t, waitTimeout, "eu knows west", func() bool { return eu.members.AllImported() })
		_ = west.stop()
		p := newPlace(t, "us-west", "a")
		p.PeerAddress = west.info.Replica.PeerAddress
		p.GossipAddress = west.info.Replica.GossipAddress
		if _, err := Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(backup), Key: key.Secret()}); err != nil {
			t.Fatal(err)
		}
		west = start(t, p, noServices)
		await.True(t, waitTimeout, "west has the data of eu", func() bool { return west.catalog.Version("eu-central").Epoch == 1 })
		if record := west.region.Record("eu-central"); record == nil || !slices.Equal(record.Clusters, []string{"eu-central-1"}) {
			t.Fatalf("expected eu-central with its cluster in the registry, found %+v", record)
		}

		// Make the registry outdated: it has epoch 2 and no cluster, while eu-central is at epoch 3. The authority region must correct
		// both from the records of eu-central.
		record := west.region.Record("eu-central")
		older := &state.RegisterRegion{
			Region:       "eu-central",
			Founder:      record.Founder,
			Intermediate: record.Intermediate,
			Seed:         record.Seed,
			Epoch:        2,
		}
		for _, write := range []struct {
			at      *agent
			command state.Command
		}{{west, older}, {eu, &state.SetEpoch{Epoch: 3}}} {
			if _, err := write.at.region.Propose(timeoutContext(t, waitTimeout), write.at.region.Meta(), write.command); err != nil {
				t.Fatal(err)
			}
		}
		await.True(t, waitTimeout, "the registry follows the region", func() bool {
			record := west.region.Record("eu-central")
			return record.Epoch == 3 && slices.Equal(record.Clusters, []string{"eu-central-1"})
		})
	})
}
