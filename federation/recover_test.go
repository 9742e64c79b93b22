package federation

import (
	"bytes"
	"context"
	"os"
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/suite"
)

// A federation of one region that is recovered keeps its policies and operators.
func TestRecoveredOnlyRegionKeepsItsObjects(t *testing.T) {
	p := newPlace(t, "us-west", "a")
	if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
		t.Fatal(err)
	}
	west := start(t, p, "")
	await.True(t, patience, "founded", func() bool { return west.keystore.Keyring().Version > 0 })
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	key := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "default"}
	if _, err := west.region.Propose(ctx, west.region.Meta(), &state.PutObject{ObjectKey: key, Spec: []byte(`{"panicThresholdPercent":0}`)}); err != nil {
		t.Fatal(err)
	}
	_ = west.stop()
	if _, err := RecoverRegion(p.DataDir); err != nil {
		t.Fatal(err)
	}
	west = start(t, p, "")
	var about state.About
	await.True(t, patience, "the new epoch, and the objects are no longer suspect", func() bool {
		west.region.Read(func(s *state.State) { about = s.About() })
		return about.Epoch > 1 && !about.NeedsEpoch && !about.ObjectsSuspect
	})
	var o *catalog.Object
	west.region.Read(func(s *state.State) { o = s.Object(key) })
	if o == nil {
		t.Error("the policy is gone after the recovery")
	}
}

// An authority region that is restored must not fall behind the list that others hold.
func TestRestoredAuthorityPublishesNewerTrustList(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	west := startFirstReplica(t, "us-west", "a", "")
	eu := west.admit(t, "eu-central", "a", "")
	await.True(t, patience, "eu trusts", func() bool { return eu.members.AllImported() })
	key, err := identity.NewSealKey()
	if err != nil {
		t.Fatal(err)
	}
	path := west.backup(t, key.Recipient())
	west.admit(t, "asia-east", "a", "") // after the backup
	await.True(t, patience, "eu trusts asia-east", func() bool { return len(eu.verifier.List().Intermediates) == 3 })
	before := eu.verifier.List()
	_ = west.stop()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	p := newPlace(t, "us-west", "a")
	p.PeerAddress, p.GossipAddress = west.info.Replica.PeerAddress, west.info.Replica.GossipAddress
	if _, err := Restore(RestoreOptions{Place: p, Archive: bytes.NewReader(b), Key: key.Secret()}); err != nil {
		t.Fatal(err)
	}
	again := start(t, p, "")
	var about state.About
	await.True(t, patience, "a new epoch", func() bool {
		again.region.Read(func(s *state.State) { about = s.About() })
		return about.Epoch > 1 && !about.NeedsEpoch
	})
	published := func() (list identity.List) {
		var signed []byte
		again.region.Read(func(s *state.State) { signed, _ = s.Trust() })
		list, _ = identity.ReadList(signed)
		return list
	}
	await.True(t, patience, "a trust list at least as new as that of the other regions", func() bool {
		return published().Sequence >= before.Sequence
	})
	again.join(t, newPlace(t, "mars", "a"))
	await.True(t, patience, "eu takes the list with one more region", func() bool {
		list := eu.verifier.List()
		return len(list.Intermediates) == 4 && list.Sequence > before.Sequence
	})
}
