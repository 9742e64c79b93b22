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
		env, err := NewEnvelope(Meta{ID: "x", Time: epoch0}, putWithAffinity(seconds))
		if err != nil || env.Version != want {
			t.Errorf("affinity %d: expected protocol %d, found %d, %v", seconds, want, env.Version, err)
		}
	}
}

func TestAffinityIsRefusedWithOlderReplica(t *testing.T) {
	f := newFoundedFixture(t)
	f.refuse(putWithAffinity(60), ErrProtocol)
	f.accept(putWithAffinity(0))
	all := replica("a", "west-1")
	all.MaxProtocol = AffinityProtocol
	f.accept(&UpdateReplica{all})
	f.accept(putWithAffinity(60))
	if set := f.s.Set(putWithAffinity(0).Upserts[0].SetKey); set.AffinitySeconds != 60 || f.s.About().Protocol != AffinityProtocol {
		t.Fatalf("affinity %d, protocol %d", set.AffinitySeconds, f.s.About().Protocol)
	}
	f.refuse(putWithAffinity(86401), ErrInvalid)
}

func TestEnvelopeRejectsNewFieldWithOldProtocol(t *testing.T) {
	env, err := NewEnvelope(Meta{ID: "x", Time: epoch0}, putWithAffinity(60))
	if err != nil {
		t.Fatal(err)
	}
	env.Version = MinProtocol
	if _, err := env.Command(); !errors.Is(err, ErrInvalid) {
		t.Fatalf("expected it to be refused, found %v", err)
	}
}
