package replica

import (
	"bytes"
	"context"
	"os"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/await"
)

// A recovery marks a region's objects as possibly outdated (ObjectsSuspect). If there is no other region to compare them with,
// the region must keep them.
func TestRecoveredOnlyRegionKeepsItsObjects(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		p := newPlace(t, "us-west", "a")
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		west := start(t, p, noServices)
		await.True(t, waitTimeout, "founded", func() bool { return west.keystore.Keyring().Version > 0 })
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		key := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "default"}
		policy := &state.PutObject{
			ObjectKey: key,
			Spec:      []byte(`{"panicThresholdPercent":0}`),
		}
		if _, err := west.region.Propose(ctx, west.region.Meta(), policy); err != nil {
			t.Fatal(err)
		}
		_ = west.stop()
		if _, err := RecoverRegion(p.DataDir); err != nil {
			t.Fatal(err)
		}
		west = start(t, p, noServices)
		var about state.About
		await.True(t, waitTimeout, "the new epoch, and the objects are no longer suspect", func() bool {
			west.region.Read(func(s *state.State) { about = s.About() })
			return about.Epoch > 1 && !about.NeedsEpoch && !about.ObjectsSuspect
		})
		var o *catalog.Object
		west.region.Read(func(s *state.State) { o = s.Object(key) })
		if o == nil {
			t.Error("the policy is gone after the recovery")
		}
	})
}

// The authority region is restored from a backup with an outdated trust list, which has one intermediate CA for each region.
// It must continue from the newer list that eu-central holds, or eu-central would ignore the lists that it publishes later.
func TestRestoredAuthorityPublishesNewerTrustList(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		eu := west.admit(t, "eu-central", "a", noServices)
		await.True(t, waitTimeout, "eu-central has replicated us-west", func() bool { return eu.members.AllImported() })
		key, err := identity.NewSealKey()
		if err != nil {
			t.Fatal(err)
		}
		path := west.backup(t, key.Recipient())
		west.admit(t, "asia-east", "a", noServices) // after the backup
		await.True(t, waitTimeout, "eu trusts asia-east", func() bool { return len(eu.verifier.List().Intermediates) == 3 })
		before := eu.verifier.List()

		// us-west is lost, and restored at its old addresses.
		_ = west.stop()
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		p := newPlace(t, "us-west", "a")
		p.PeerAddress = west.info.Replica.PeerAddress
		p.GossipAddress = west.info.Replica.GossipAddress
		if _, err := Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(b), Key: key.Secret()}); err != nil {
			t.Fatal(err)
		}
		restored := start(t, p, noServices)
		var about state.About
		await.True(t, waitTimeout, "a new epoch", func() bool {
			restored.region.Read(func(s *state.State) { about = s.About() })
			return about.Epoch > 1 && !about.NeedsEpoch
		})
		published := func() (list identity.List) {
			var signed []byte
			restored.region.Read(func(s *state.State) { signed, _ = s.Trust() })
			list, _ = identity.ReadList(signed)
			return list
		}
		await.True(t, waitTimeout, "a trust list at least as new as that of the other regions", func() bool {
			return published().Sequence >= before.Sequence
		})

		// A fourth region joins, which makes the restored region publish a list.
		restored.join(t, newPlace(t, "mars", "a"))
		await.True(t, waitTimeout, "eu takes the list with one more region", func() bool {
			list := eu.verifier.List()
			return len(list.Intermediates) == 4 && list.Sequence > before.Sequence
		})
	})
}
