package state

import (
	"bytes"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
)

func withToken(t *testing.T) *fixture {
	f := newFoundedFixture(t)
	f.accept(&CreateToken{ID: "t1", Hash: sha256Of("secret"), Purpose: "join", Expires: testTime.Add(time.Hour)})
	return f
}

func redeem(key string, r *catalog.Replica) *RedeemToken {
	out := &RedeemToken{ID: "t1", SecretHash: sha256Of("secret"), CSRKey: sha256Of(key), Purpose: "join"}
	if r != nil {
		out.Admit = &AdmitReplica{*r}
	}
	return out
}

func TestRedeemTokenIsSingleUseAndIdempotent(t *testing.T) {
	f := withToken(t)
	b := replica("b", "west-2")
	first, delta := f.accept(redeem("kb", &b))
	if delta == nil || f.s.Replica("b") == nil {
		t.Fatal("the replica was not admitted in the same step")
	}
	f.now = f.now.Add(2 * time.Hour) // a slow retry, past the expiry
	again, delta := f.accept(redeem("kb", &b))
	if delta != nil || !bytes.Equal(first.Value, again.Value) {
		t.Fatal("a retry by the same key is not idempotent")
	}
	c := replica("c", "west-2")
	f.refuse(redeem("kc", &c), ErrTokenUsed)
	f.accept(&RemoveReplica{Name: "b"})
	f.refuse(redeem("kb", &b), ErrTokenUsed)
}

func TestBadTokensChangeNothing(t *testing.T) {
	f := withToken(t)
	taken, free := replica("a", "west-1"), replica("b", "west-1")
	taken.PublicKey = []byte("another")
	wrong, unknown, purpose := redeem("k", &free), redeem("k", &free), redeem("k", &free)
	wrong.SecretHash, unknown.ID, purpose.Purpose = sha256Of("guess"), "t2", "operator"
	f.refuse(wrong, ErrTokenUnknown)
	f.refuse(unknown, ErrTokenUnknown)
	f.refuse(purpose, ErrTokenPurpose)
	f.refuse(redeem("k", &taken), ErrNameTaken)
	if token, _ := f.s.Token("t1"); token.Redeemed != nil {
		t.Fatal("a refused join consumed the token")
	}
	f.now = testTime.Add(time.Hour)
	f.refuse(redeem("k", &free), ErrTokenExpired)
	f.accept(&RevokeToken{ID: "t1"})
	f.refuse(redeem("k", &free), ErrTokenUnknown)
	f.refuse(&RevokeToken{ID: "t1"}, ErrTokenUnknown)
	f.refuse(&CreateToken{ID: "t3", Hash: sha256Of("x"), Purpose: "join", Expires: testTime}, ErrInvalid)
}

func TestRedeemUnknownTokenWithEmptySecret(t *testing.T) {
	f := withToken(t)
	f.refuse(&RedeemToken{ID: "none", SecretHash: sha256Of(""), CSRKey: sha256Of("k"), Purpose: ""}, ErrTokenUnknown)
}

func TestCreateTokenEvictsExpiredTokens(t *testing.T) {
	f := withToken(t)
	f.now = testTime.Add(time.Hour + tokenRetention + time.Second)
	f.accept(&CreateToken{ID: "t2", Hash: sha256Of("x"), Purpose: "join", Expires: f.now.Add(time.Hour)})
	if got := f.s.Tokens(); len(got) != 1 || got[0].ID != "t2" {
		t.Fatalf("got the tokens %+v, want only t2", got)
	}
}

func TestRedeemTokenRegistersRegion(t *testing.T) {
	f := withToken(t)
	cmd := redeem("k", nil)
	cmd.Register = &RegisterRegion{Region: "eu-central", Founder: "f1", Clusters: []string{"west-1"}}
	f.refuse(cmd, ErrClusterTaken) // west-1 belongs to us-west
	cmd.Register.Clusters = []string{"eu-1"}
	result, _ := f.accept(cmd)
	got, err := Value[Redemption](result)
	if err != nil || got.Epoch != 1 || f.s.Region("eu-central") == nil {
		t.Fatalf("got %+v, %v, want eu-central to be registered with epoch 1", got, err)
	}
}

func register(name, founder string, clusters ...string) *RegisterRegion {
	return &RegisterRegion{Region: name, Founder: founder, Clusters: clusters}
}

func (f *fixture) epochOf(cmd Command) uint64 {
	f.t.Helper()
	result, _ := f.accept(cmd)
	issued, err := Value[Issued](result)
	if err != nil {
		f.t.Fatalf("%v", err)
	}
	return issued.Epoch
}

func TestRegistryIssuesEpochsThatNeverRepeat(t *testing.T) {
	f := newFoundedFixture(t)
	if got := f.epochOf(register("eu-central", "f1", "eu-1")); got != 1 {
		t.Fatalf("first epoch %d", got)
	}
	if got := f.epochOf(register("eu-central", "f1", "eu-1")); got != 1 {
		t.Fatalf("the same founder got %d", got)
	}
	f.refuse(register("eu-central", "f2"), ErrRegionTaken)
	f.refuse(register("asia-east", "f3", "eu-1"), ErrClusterTaken)
	next := &NextEpoch{Region: "eu-central", Founder: "f4", Attempt: "try-1"}
	if a, b := f.epochOf(next), f.epochOf(next); a != 2 || b != 2 {
		t.Fatalf("one attempt got %d and %d", a, b)
	}
	f.accept(&RemoveRegion{Region: "eu-central"})
	f.refuse(next, ErrRegionRemoved)
	f.refuse(&ClaimCluster{Region: "eu-central", Cluster: "eu-9"}, ErrRegionRemoved)
	if !f.s.RegionRemoved("eu-central", 2) || f.s.RegionRemoved("eu-central", 3) {
		t.Fatal("the removed epoch is not remembered")
	}
	f.epochOf(register("asia-east", "f3", "eu-1")) // its clusters are free
	if got := f.epochOf(register("eu-central", "f2")); got != 3 {
		t.Fatalf("after removal epoch %d", got)
	}
	if !f.s.RegionRemoved("eu-central", 2) {
		t.Fatal("a removed epoch was forgotten")
	}
	if got := f.epochOf(&NextEpoch{Region: "us-west", Founder: "f", Attempt: "x", AtLeast: 9}); got != 9 {
		t.Fatalf("epoch %d", got)
	}
	f.refuse(&RemoveRegion{Region: "us-west"}, ErrInvalid)
}

func TestRegistryRequiresAuthority(t *testing.T) {
	fx := newFixture(t)
	f := foundUSWest()
	f.Authority = false
	fx.accept(f)
	for _, cmd := range []Command{
		register("eu-central", "f"), &ClaimCluster{Region: "us-west", Cluster: "x"}, &RemoveRegion{Region: "us-west"},
		&NextEpoch{Region: "us-west", Founder: "f", Attempt: "x"}, &PutTrust{List: []byte("t")}, &SetIntermediate{Region: "us-west"},
	} {
		fx.refuse(cmd, ErrNotAuthority)
	}
}

func TestPutTrustCompareAndSet(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(&PutTrust{List: []byte("one"), Expect: ptr(uint64(0))})
	f.refuse(&PutTrust{List: []byte("two"), Expect: ptr(uint64(0))}, ErrConflict)
	f.accept(&PutTrust{List: []byte("two"), Expect: ptr(uint64(1))})
	if list, gen := f.s.Trust(); string(list) != "two" || gen != 2 {
		t.Fatalf("got the list %q in generation %d, want the second list in generation 2", list, gen)
	}
	f.accept(&SetIntermediate{Region: "us-west", Intermediate: []byte("der")})
	if string(f.s.Region("us-west").Intermediate) != "der" {
		t.Fatal("no intermediate")
	}
}
