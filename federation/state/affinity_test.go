package state

import (
	"errors"
	"testing"
)

func putWithAffinity(seconds uint32) *PutSets {
	cmd := putSet("west-1", "kube", "checkout", "e1")
	cmd.Upserts[0].AffinitySeconds = seconds
	return cmd
}

func TestAffinityRequiresProtocol(t *testing.T) {
	for seconds, want := range map[uint32]int{0: MinProtocol, 10800: AffinityProtocol} {
		env, err := NewEnvelope(Meta{ID: "x", Time: testTime}, putWithAffinity(seconds))
		if err != nil || env.Version != want {
			t.Errorf("affinity %d: expected protocol %d, found %d, %v", seconds, want, env.Version, err)
		}
	}
}

func TestAffinityIsRefusedWithOlderReplica(t *testing.T) {
	f := newFoundedFixture(t)
	f.refuse(putWithAffinity(60), ErrProtocol) // the fixture's replica supports only protocol 1
	f.accept(putWithAffinity(0))
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = AffinityProtocol
	f.accept(&UpdateReplica{onlyReplica})
	f.accept(putWithAffinity(60))
	if set := f.s.Set(putWithAffinity(0).Upserts[0].SetKey); set.AffinitySeconds != 60 || f.s.About().Protocol != AffinityProtocol {
		t.Fatalf("got affinity %d and protocol %d, want 60 and AffinityProtocol", set.AffinitySeconds, f.s.About().Protocol)
	}
	f.refuse(putWithAffinity(24*60*60+1), ErrInvalid)
}

func TestEnvelopeRejectsNewFieldWithOldProtocol(t *testing.T) {
	env, err := NewEnvelope(Meta{ID: "x", Time: testTime}, putWithAffinity(60))
	if err != nil {
		t.Fatal(err)
	}
	env.Version = MinProtocol
	if _, err := env.Command(); !errors.Is(err, ErrInvalid) {
		t.Fatalf("expected it to be refused, found %v", err)
	}
}
