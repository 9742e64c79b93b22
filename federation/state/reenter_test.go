package state

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

// The authority region us-west was restored from a backup that lists eu-central and asia-east. RegisterRegion with an Epoch
// feeds it the records that other regions hold. Only newer information may change the registry.
func TestRegisterRegionCatchesUpRestoredRegistry(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(register("eu-central", "f1", "eu-1"))
	f.mustApply(register("asia-east", "f2", "asia-1"))

	// An unknown region is added, and a record of an earlier epoch does not replace it.
	if got := f.epochOf(&RegisterRegion{Region: "mars", Founder: "f3", Clusters: []string{"mars-1"}, Epoch: 7}); got != 7 {
		t.Errorf("a region that came after the backup has epoch %d, expected 7", got)
	}
	if got := f.epochOf(&RegisterRegion{Region: "mars", Founder: "f0", Epoch: 6}); got != 7 || f.state.Region("mars").Founder != "f3" {
		t.Errorf("an older record won: epoch %d", got)
	}
	// In the same epoch, new clusters are added, except asia-1, which belongs to asia-east.
	f.mustApply(&RegisterRegion{Region: "eu-central", Founder: "f1", Clusters: []string{"eu-2", "asia-1"}, Epoch: 1})
	if got := f.state.Region("eu-central").Clusters; len(got) != 2 || got[1] != "eu-2" {
		t.Errorf("expected the clusters eu-1 and eu-2, found %v", got)
	}

	// A removal is final within its epoch.
	f.mustApply(&RegisterRegion{Region: "asia-east", Founder: "f2", Epoch: 1, Removed: true})
	f.mustApply(&RegisterRegion{Region: "asia-east", Founder: "f2", Clusters: []string{"asia-1"}, Epoch: 1})
	if got := f.state.Region("asia-east"); !got.Removed || len(got.Clusters) != 0 {
		t.Errorf("a removed region came back: %+v", got)
	}

	// The authority region's own record is never replaced, and epochs have an upper limit.
	f.mustApply(&RegisterRegion{Region: "us-west", Founder: "thief", Epoch: 99})
	if got := f.state.Region("us-west"); !got.Authority || got.Epoch != 1 {
		t.Errorf("the authority region's own record was replaced: %+v", got)
	}
	f.mustRefuse(&RegisterRegion{Region: "eu-central", Founder: "f", Epoch: MaxEpoch + 1}, ErrInvalid)
	f.mustRefuse(&NextEpoch{Region: "eu-central", Founder: "f", Attempt: "x", AtLeast: MaxEpoch + 1}, ErrInvalid)
}

// A used token may be retried with the same key ("kb"), but not for another cluster or disk.
func TestRedeemTokenRetryRequiresSameReplica(t *testing.T) {
	f := newTokenFixture(t)
	b := replica("b", "west-2")
	f.mustApply(redeem("kb", &b))
	elsewhere, recreated := b, b
	elsewhere.Cluster, recreated.DiskID = "west-3", "another"
	f.mustRefuse(redeem("kb", &elsewhere), ErrTokenUsed)
	f.mustRefuse(redeem("kb", &recreated), ErrTokenUsed)
	f.mustApply(redeem("kb", &b))
}

// A replica can use this region's token to join another region. The command then has no replica to admit here (nil). This region
// does not learn when that replica is removed, so unlimited retries would let it rejoin. A retry with the same key ("kb") is
// therefore accepted only within crossRegionRetryWindow.
func TestRedeemTokenRetryExpiresAcrossRegions(t *testing.T) {
	f := newTokenFixture(t)
	f.mustApply(redeem("kb", nil))
	f.now = f.now.Add(crossRegionRetryWindow)
	f.mustApply(redeem("kb", nil))
	f.now = f.now.Add(time.Second)
	f.mustRefuse(redeem("kb", nil), ErrTokenUsed)
}

func TestUpdateReplicaKeepsKey(t *testing.T) {
	f := newProtocol1Fixture(t)
	next := replica("a", "west-1")
	next.PublicKey, next.PeerAddress = []byte("key of another"), "127.0.0.1:9"
	f.mustApply(&UpdateReplica{next})
	if got := f.state.Replica("a"); string(got.PublicKey) != "key-a" || got.PeerAddress != "127.0.0.1:9" {
		t.Errorf("got %+v, want the original key and the new address", got)
	}
}

// A restore marks the objects as possibly outdated. In a federation of one region no newer versions can exist, so a merge with
// Trusted keeps the objects and clears the mark.
func TestMergeObjectsTrustsOnlyRegionAfterRestore(t *testing.T) {
	f := newProtocol1Fixture(t)
	key := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "default"}
	f.mustApply(&PutObject{ObjectKey: key, Spec: []byte(`{}`)})
	f.state.about.ObjectsSuspect = true
	f.mustApply(&MergeObjects{Regions: []string{"us-west"}, Trusted: true})
	if f.state.about.ObjectsSuspect || f.state.Object(key) == nil {
		t.Errorf("got suspect = %v and the object %v, want the object to be kept and no longer suspect",
			f.state.about.ObjectsSuspect, f.state.Object(key))
	}
}
