package state

import (
	"bytes"
	"testing"

	"github.com/federator/federator/federation/catalog"
)

func replicaIn(network, name string) catalog.Replica {
	r := replica(name, "west-1")
	r.Network, r.MaxProtocol = network, NetworkProtocol
	return r
}

func TestARegionKeepsTheNetworkOfItsFirstReplica(t *testing.T) {
	r, found := newFixture(t), foundUSWest()
	found.Replica = replicaIn("aws", "a")
	r.accept(found)
	if about := r.s.About(); about.Protocol != NetworkProtocol || about.Network != "aws" {
		t.Fatalf("expected network aws and protocol %d, found %+v", NetworkProtocol, about)
	}
	for _, other := range []string{"", "gcp", catalog.DefaultNetwork, "Not A Label"} {
		r.refuse(&AdmitReplica{replicaIn(other, "b")}, ErrInvalid)
	}
	r.refuse(&AdmitReplica{replica("b", "west-1")}, ErrProtocol)
	r.accept(&AdmitReplica{replicaIn("aws", "b")})
	r.accept(&UpdateReplica{replicaIn("", "b")})
	if network := r.s.Replica("b").Network; network != "aws" {
		t.Errorf("an update changed the network to %q", network)
	}
	foreign := replicaIn("", "c")
	if err := r.s.resetForNewEpoch(OfflineOptions{RaftID: foreign.RaftID(), Replica: &foreign}); CodeOf(err) != ErrInvalid.Code {
		t.Errorf("expected a restore into another network to fail, found %v", err)
	}
}

func TestCommandsWithANetworkOrASlotNeedTheirProtocol(t *testing.T) {
	named := replicaIn("aws", "a")
	slotted := putSet("west-1", "kube", "checkout", "e1")
	slotted.Upserts[0].Endpoints[0].Slot = 1
	for _, cmd := range []Command{
		&Found{Replica: named}, &AdmitReplica{named}, &UpdateReplica{named}, &RegisterRegion{Seed: &named}, &NextEpoch{Seed: &named},
		&RedeemToken{Admit: &AdmitReplica{named}}, &RedeemToken{Register: &RegisterRegion{Seed: &named}},
		&MoveAuthority{Registry: []catalog.Region{{}, {Seed: &named}}}, &EnableSlots{}, slotted,
	} {
		if got := versionOf(cmd); got != NetworkProtocol {
			t.Errorf("%T needs protocol %d, expected %d", cmd, got, NetworkProtocol)
		}
	}
}

func TestEnableSlotsCoversExistingAndLaterSets(t *testing.T) {
	r := newFoundedFixture(t)
	before := putSet("west-1", "api", "checkout", "e1", "e2")
	r.accept(before)
	key := before.Upserts[0].SetKey
	published := r.s.Set(key)
	r.refuse(&EnableSlots{}, ErrProtocol)
	r.accept(&UpdateReplica{replicaIn("", "a")})
	if _, delta := r.accept(&EnableSlots{}); len(delta.Upserts) != 1 || slotsOf(delta.Upserts[0].Set) != "1 2" {
		t.Fatalf("expected a delta with slots 1 and 2, found %+v", delta)
	}
	if got := slotsOf(published); got != "0 0" {
		t.Errorf("a published set was changed in place, to the slots %s", got)
	}
	r.refuse(&AdmitReplica{replica("old", "west-1")}, ErrProtocol)

	restarted, err := ReadSnapshot(bytes.NewReader(snapshotOf(t, r.s)))
	if err != nil {
		t.Fatal(err)
	}
	r.s = restarted
	for _, repeated := range []Command{&EnableSlots{}, before} {
		if _, delta := r.accept(repeated); delta != nil {
			t.Errorf("repeating %T changed the state", repeated)
		}
	}
	after := putSet("west-1", "api", "checkout", "e3", "e2")
	after.Upserts[0].Endpoints[0].Slot = 9 // a writer cannot choose
	r.accept(after)
	if got := slotsOf(r.s.Set(key)); got != "3 2" {
		t.Errorf("found the slots %s, expected 3 2", got)
	}
}
