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

func TestRegionKeepsTheNetworkOfItsFirstReplica(t *testing.T) {
	f, found := newFixture(t), foundUSWest()
	found.Replica = replicaIn("aws", "a")
	f.accept(found)
	if about := f.s.About(); about.Protocol != NetworkProtocol || about.Network != "aws" {
		t.Fatalf("expected network aws and protocol %d, found %+v", NetworkProtocol, about)
	}
	for _, other := range []string{"", "gcp", catalog.DefaultNetwork, "Not A Label"} {
		f.refuse(&AdmitReplica{replicaIn(other, "b")}, ErrInvalid)
	}
	f.refuse(&AdmitReplica{replica("b", "west-1")}, ErrProtocol)
	f.accept(&AdmitReplica{replicaIn("aws", "b")})
	f.accept(&UpdateReplica{replicaIn("", "b")})
	if network := f.s.Replica("b").Network; network != "aws" {
		t.Errorf("an update changed the network to %q", network)
	}
	foreign := replicaIn("", "c")
	if err := f.s.resetForNewEpoch(OfflineOptions{RaftID: foreign.RaftID(), Replica: &foreign}); CodeOf(err) != ErrInvalid.Code {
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
	f := newFoundedFixture(t)
	before := putSet("west-1", "api", "checkout", "e1", "e2")
	f.accept(before)
	key := before.Upserts[0].SetKey
	published := f.s.Set(key)
	f.refuse(&EnableSlots{}, ErrProtocol)
	f.accept(&UpdateReplica{replicaIn("", "a")})
	if _, delta := f.accept(&EnableSlots{}); len(delta.Upserts) != 1 || slotsOf(delta.Upserts[0].Set) != "1 2" {
		t.Fatalf("expected a delta with slots 1 and 2, found %+v", delta)
	}
	if got := slotsOf(published); got != "0 0" {
		t.Errorf("a published set was changed in place, to the slots %s", got)
	}
	f.refuse(&AdmitReplica{replica("old", "west-1")}, ErrProtocol)

	restarted, err := ReadSnapshot(bytes.NewReader(snapshotOf(t, f.s)))
	if err != nil {
		t.Fatal(err)
	}
	f.s = restarted
	for _, repeated := range []Command{&EnableSlots{}, before} {
		if _, delta := f.accept(repeated); delta != nil {
			t.Errorf("repeating %T changed the state", repeated)
		}
	}
	after := putSet("west-1", "api", "checkout", "e3", "e2")
	after.Upserts[0].Endpoints[0].Slot = 9 // a writer cannot choose
	f.accept(after)
	// e2 keeps slot 2. e3 gets 3, because slot 1 was freed only by this write.
	if got := slotsOf(f.s.Set(key)); got != "3 2" {
		t.Errorf("found the slots %s, expected 3 2", got)
	}
}
