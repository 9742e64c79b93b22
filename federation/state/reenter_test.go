package state

import (
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
)

func TestRegisterRegionCatchesUpRestoredRegistry(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(register("eu-central", "f1", "eu-1"))
	f.accept(register("asia-east", "f2", "asia-1"))
	if got := f.epochOf(&RegisterRegion{Region: "mars", Founder: "f3", Clusters: []string{"mars-1"}, Epoch: 7}); got != 7 {
		t.Errorf("a region that came after the backup has epoch %d, expected 7", got)
	}
	if got := f.epochOf(&RegisterRegion{Region: "mars", Founder: "f0", Epoch: 6}); got != 7 || f.s.Region("mars").Founder != "f3" {
		t.Errorf("an older record won: epoch %d", got)
	}
	f.accept(&RegisterRegion{Region: "eu-central", Founder: "f1", Clusters: []string{"eu-2", "asia-1"}, Epoch: 1})
	if got := f.s.Region("eu-central").Clusters; len(got) != 2 || got[1] != "eu-2" {
		t.Errorf("expected the clusters eu-1 and eu-2, found %v", got)
	}
	f.accept(&RegisterRegion{Region: "asia-east", Founder: "f2", Epoch: 1, Removed: true})
	f.accept(&RegisterRegion{Region: "asia-east", Founder: "f2", Clusters: []string{"asia-1"}, Epoch: 1})
	if got := f.s.Region("asia-east"); !got.Removed || len(got.Clusters) != 0 {
		t.Errorf("a removed region came back: %+v", got)
	}
	f.accept(&RegisterRegion{Region: "us-west", Founder: "thief", Epoch: 99})
	if got := f.s.Region("us-west"); !got.Authority || got.Epoch != 1 {
		t.Errorf("the authority region's own record was replaced: %+v", got)
	}
	f.refuse(&RegisterRegion{Region: "eu-central", Founder: "f", Epoch: MaxEpoch + 1}, ErrInvalid)
	f.refuse(&NextEpoch{Region: "eu-central", Founder: "f", Attempt: "x", AtLeast: MaxEpoch + 1}, ErrInvalid)
}

func TestRedeemTokenRetryRequiresSameReplica(t *testing.T) {
	f := withToken(t)
	b := replica("b", "west-2")
	f.accept(redeem("kb", &b))
	elsewhere, recreated := b, b
	elsewhere.Cluster, recreated.DiskID = "west-3", "another"
	f.refuse(redeem("kb", &elsewhere), ErrTokenUsed)
	f.refuse(redeem("kb", &recreated), ErrTokenUsed)
	f.accept(redeem("kb", &b))
}

// A redemption without a replica admits one to another region. It can be repeated only within crossRegionRetryWindow.
func TestRedeemTokenRetryExpiresAcrossRegions(t *testing.T) {
	f := withToken(t)
	f.accept(redeem("kb", nil))
	f.now = f.now.Add(crossRegionRetryWindow)
	f.accept(redeem("kb", nil))
	f.now = f.now.Add(time.Second)
	f.refuse(redeem("kb", nil), ErrTokenUsed)
}

func TestUpdateReplicaKeepsKey(t *testing.T) {
	f := newFoundedFixture(t)
	next := replica("a", "west-1")
	next.PublicKey, next.PeerAddress = []byte("key of another"), "127.0.0.1:9"
	f.accept(&UpdateReplica{next})
	if got := f.s.Replica("a"); string(got.PublicKey) != "key-a" || got.PeerAddress != "127.0.0.1:9" {
		t.Errorf("got %+v, want the original key and the new address", got)
	}
}

func TestMergeObjectsTrustsOnlyRegionAfterRestore(t *testing.T) {
	f := newFoundedFixture(t)
	key := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "default"}
	f.accept(&PutObject{ObjectKey: key, Spec: []byte(`{}`)})
	f.s.about.ObjectsSuspect = true
	f.accept(&MergeObjects{Regions: []string{"us-west"}, Trusted: true})
	if f.s.about.ObjectsSuspect || f.s.Object(key) == nil {
		t.Errorf("got suspect = %v and the object %v, want the object to be kept and no longer suspect", f.s.about.ObjectsSuspect, f.s.Object(key))
	}
}
