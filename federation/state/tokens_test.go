package state

import (
	"bytes"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

// newTokenFixture returns a region with the join token t1, which expires in one hour.
func newTokenFixture(t *testing.T) *fixture {
	f := newProtocol1Fixture(t)
	f.mustApply(&CreateToken{ID: "t1", Hash: sha256Of("secret"), Purpose: "join", Expires: testTime.Add(time.Hour)})
	return f
}

// redeem returns a command that uses token t1 with the named key of a certificate request, and admits r unless it is nil.
func redeem(key string, r *catalog.Replica) *RedeemToken {
	out := &RedeemToken{ID: "t1", SecretHash: sha256Of("secret"), CSRKey: sha256Of(key), Purpose: "join"}
	if r != nil {
		out.Admit = &AdmitReplica{*r}
	}
	return out
}

// Replica b joins with its key "kb". Only that key may repeat the request, and only while b is registered.
func TestRedeemTokenIsSingleUseAndIdempotent(t *testing.T) {
	f := newTokenFixture(t)
	b := replica("b", "west-2")
	first, delta := f.mustApply(redeem("kb", &b))
	if delta == nil || f.state.Replica("b") == nil {
		t.Fatal("the replica was not admitted in the same step")
	}
	f.now = f.now.Add(2 * time.Hour) // a slow retry, past the expiry
	again, delta := f.mustApply(redeem("kb", &b))
	if delta != nil || !bytes.Equal(first.Value, again.Value) {
		t.Fatal("a retry by the same key is not idempotent")
	}
	c := replica("c", "west-2")
	f.mustRefuse(redeem("kc", &c), ErrTokenUsed)
	f.mustApply(&RemoveReplica{Name: "b"})
	f.mustRefuse(redeem("kb", &b), ErrTokenUsed)
}

// The fixture has replica a, and the join token t1 that is valid for an hour. No refused join may use up the token.
func TestBadTokensChangeNothing(t *testing.T) {
	f := newTokenFixture(t)
	nameTaken, joiner := replica("a", "west-1"), replica("b", "west-1")
	nameTaken.PublicKey = []byte("another")
	// redeem builds a valid request for t1 with the key "k". Each of these then gets one wrong field.
	wrongSecret, unknownID, wrongPurpose := redeem("k", &joiner), redeem("k", &joiner), redeem("k", &joiner)
	wrongSecret.SecretHash = sha256Of("guess")
	unknownID.ID = "t2"
	wrongPurpose.Purpose = "operator"
	f.mustRefuse(wrongSecret, ErrTokenUnknown)
	f.mustRefuse(unknownID, ErrTokenUnknown)
	f.mustRefuse(wrongPurpose, ErrTokenPurpose)
	f.mustRefuse(redeem("k", &nameTaken), ErrNameTaken)
	if token, _ := f.state.Token("t1"); token.Redeemed != nil {
		t.Fatal("a refused join consumed the token")
	}
	f.now = testTime.Add(time.Hour)
	f.mustRefuse(redeem("k", &joiner), ErrTokenExpired)
	f.mustApply(&RevokeToken{ID: "t1"})
	f.mustRefuse(redeem("k", &joiner), ErrTokenUnknown)
	f.mustRefuse(&RevokeToken{ID: "t1"}, ErrTokenUnknown)
	// A token cannot be created with an expiry in the past.
	f.mustRefuse(&CreateToken{ID: "t3", Hash: sha256Of("x"), Purpose: "join", Expires: testTime}, ErrInvalid)
}

// The lookup of an unknown ID gives a zero Token. An empty secret and purpose must not match it.
func TestRedeemUnknownTokenWithEmptySecret(t *testing.T) {
	f := newTokenFixture(t)
	f.mustRefuse(&RedeemToken{ID: "none", SecretHash: sha256Of(""), CSRKey: sha256Of("k"), Purpose: ""}, ErrTokenUnknown)
}

// The fixture's token expires after an hour. Once tokenRetention has passed too, creating another token deletes it.
func TestCreateTokenEvictsExpiredTokens(t *testing.T) {
	f := newTokenFixture(t)
	f.now = testTime.Add(time.Hour + tokenRetention + time.Second)
	f.mustApply(&CreateToken{ID: "t2", Hash: sha256Of("x"), Purpose: "join", Expires: f.now.Add(time.Hour)})
	if got := f.state.Tokens(); len(got) != 1 || got[0].ID != "t2" {
		t.Fatalf("got the tokens %+v, want only t2", got)
	}
}

// The first replica of a new region redeems a join token, and the same command registers that region. A refused attempt does not use
// up the token.
func TestRedeemTokenRegistersRegion(t *testing.T) {
	f := newTokenFixture(t)
	// "k" is the joining replica's key. It joins another region, so there is no replica to admit to this one.
	cmd := redeem("k", nil)
	cmd.Register = &RegisterRegion{Region: "eu-central", Founder: "f1", Clusters: []string{"west-1"}}
	f.mustRefuse(cmd, ErrClusterTaken) // west-1 belongs to us-west
	cmd.Register.Clusters = []string{"eu-1"}
	result, _ := f.mustApply(cmd)
	got, err := Value[Redemption](result)
	if err != nil || got.Epoch != 1 || f.state.Region("eu-central") == nil {
		t.Fatalf("got %+v, %v, want eu-central to be registered with epoch 1", got, err)
	}
}

func register(name, founder string, clusters ...string) *RegisterRegion {
	return &RegisterRegion{Region: name, Founder: founder, Clusters: clusters}
}

func (f *fixture) epochOf(cmd Command) uint64 {
	f.t.Helper()
	result, _ := f.mustApply(cmd)
	issued, err := Value[Issued](result)
	if err != nil {
		f.t.Fatalf("decode the issued epoch: %v", err)
	}
	return issued.Epoch
}

// Region eu-central gets epoch 1 when it joins, 2 when it is recovered, and 3 when it joins again after a removal. A retry gets
// the same epoch. f1 to f4 are the keys of the replicas that create or recover a region.
func TestRegistryIssuesEpochsThatNeverRepeat(t *testing.T) {
	f := newProtocol1Fixture(t)
	if got := f.epochOf(register("eu-central", "f1", "eu-1")); got != 1 {
		t.Fatalf("the first epoch is %d, want 1", got)
	}
	if got := f.epochOf(register("eu-central", "f1", "eu-1")); got != 1 {
		t.Fatalf("the same founder got epoch %d, want 1", got)
	}
	f.mustRefuse(register("eu-central", "f2"), ErrRegionTaken)
	f.mustRefuse(register("asia-east", "f3", "eu-1"), ErrClusterTaken) // the cluster eu-1 belongs to eu-central
	next := &NextEpoch{Region: "eu-central", Founder: "f4", Attempt: "try-1"}
	if a, b := f.epochOf(next), f.epochOf(next); a != 2 || b != 2 {
		t.Fatalf("one attempt got the epochs %d and %d, want 2 both times", a, b)
	}
	f.mustApply(&RemoveRegion{Region: "eu-central"})
	f.mustRefuse(next, ErrRegionRemoved)
	f.mustRefuse(&ClaimCluster{Region: "eu-central", Cluster: "eu-9"}, ErrRegionRemoved)
	if !f.state.RegionRemoved("eu-central", 2) || f.state.RegionRemoved("eu-central", 3) {
		t.Fatal("the removed epoch is not remembered")
	}
	f.epochOf(register("asia-east", "f3", "eu-1")) // its clusters are free
	if got := f.epochOf(register("eu-central", "f2")); got != 3 {
		t.Fatalf("after the removal the epoch is %d, want 3", got)
	}
	if !f.state.RegionRemoved("eu-central", 2) {
		t.Fatal("a removed epoch was forgotten")
	}
	// us-west is the fixture's authority region. It can skip ahead to a requested epoch, but cannot be removed.
	if got := f.epochOf(&NextEpoch{Region: "us-west", Founder: "f", Attempt: "x", AtLeast: 9}); got != 9 {
		t.Fatalf("got epoch %d, want the requested 9", got)
	}
	f.mustRefuse(&RemoveRegion{Region: "us-west"}, ErrInvalid)
}

func TestRegistryRequiresAuthority(t *testing.T) {
	fx := newFixture(t)
	f := createUSWest()
	f.Authority = false
	fx.mustApply(f)
	for _, cmd := range []Command{
		register("eu-central", "f"), &ClaimCluster{Region: "us-west", Cluster: "x"}, &RemoveRegion{Region: "us-west"},
		&NextEpoch{Region: "us-west", Founder: "f", Attempt: "x"}, &PutTrust{List: []byte("t")}, &SetIntermediate{Region: "us-west"},
	} {
		fx.mustRefuse(cmd, ErrNotAuthority)
	}
}

// A write of the trust list succeeds only if Expect is its current generation, which starts at 0.
func TestPutTrustCompareAndSet(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(&PutTrust{List: []byte("one"), Expect: ptr(uint64(0))})
	f.mustRefuse(&PutTrust{List: []byte("two"), Expect: ptr(uint64(0))}, ErrConflict)
	f.mustApply(&PutTrust{List: []byte("two"), Expect: ptr(uint64(1))})
	if list, gen := f.state.Trust(); string(list) != "two" || gen != 2 {
		t.Fatalf("got the list %q in generation %d, want the second list in generation 2", list, gen)
	}
	f.mustApply(&SetIntermediate{Region: "us-west", Intermediate: []byte("der")})
	if string(f.state.Region("us-west").Intermediate) != "der" {
		t.Fatal("SetIntermediate did not store the certificate")
	}
}
