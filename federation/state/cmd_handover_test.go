package state

import (
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
)

func TestHandOverFreezesTheRegistry(t *testing.T) {
	f := newUpgradedFixture(t)
	f.mustApply(register("eu-central", "f"))
	plan := func(expect uint64) PutSecrets {
		return PutSecrets{Secrets: []SecretWrite{{Name: "plan", Blob: []byte("signed"), Recipients: []string{"all"}, Expect: expect}}}
	}
	f.mustRefuse(&HandOver{To: "us-west", Secrets: plan(0)}, ErrInvalid)
	f.mustRefuse(&HandOver{To: "eu-central", Secrets: plan(7)}, ErrConflict)
	f.mustApply(&HandOver{To: "eu-central", Secrets: plan(0)})
	for _, cmd := range []Command{
		register("asia", "f"), &ClaimCluster{Region: "us-west", Cluster: "x"}, &RemoveRegion{Region: "eu-central"},
		&NextEpoch{Region: "us-west", Founder: "f", Attempt: "x"}, &PutTrust{List: []byte("t")}, &SetIntermediate{Region: "us-west"},
		&HandOver{To: "asia", Secrets: plan(1)},
	} {
		f.mustRefuse(cmd, ErrNotAuthority)
	}
	if about := f.state.About(); about.Successor != "eu-central" || about.Protocol != raftprotocol.Handover || len(f.state.Regions()) != 2 {
		t.Errorf("got %+v and %d regions; want a successor, its protocol, and the whole registry", about, len(f.state.Regions()))
	}
	f.mustApply(&MoveAuthority{To: "eu-central", Secrets: PutSecrets{Secrets: []SecretWrite{{Name: "plan", Expect: 1, Delete: true}}}})
	if about := f.state.About(); about.Successor != "" || about.Authority || len(f.state.Regions()) != 0 {
		t.Errorf("got %+v and %d regions; want an ordinary region", about, len(f.state.Regions()))
	}
}
