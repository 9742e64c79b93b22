package state

import (
	"bytes"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

func replicaIn(network, name string) catalog.Replica {
	r := replica(name, "west-1")
	r.Network, r.MaxProtocol = network, raftprotocol.Networks
	return r
}

// The region is created in the network aws. No join, update or restore may bring in a replica of another network.
func TestRegionKeepsTheNetworkOfItsFirstReplica(t *testing.T) {
	f := newFixture(t)
	found := createUSWest()
	found.Replica = replicaIn("aws", "a")
	f.mustApply(found)
	if about := f.state.About(); about.Protocol != raftprotocol.Networks || about.Network != "aws" {
		t.Fatalf("expected network aws and protocol %d, found %+v", raftprotocol.Networks, about)
	}
	for _, other := range []string{"", "gcp", catalog.DefaultNetwork, "Not A Label"} {
		f.mustRefuse(&AdmitReplica{replicaIn(other, "b")}, ErrInvalid)
	}
	f.mustRefuse(&AdmitReplica{replica("b", "west-1")}, ErrProtocol) // supports only protocol 1
	f.mustApply(&AdmitReplica{replicaIn("aws", "b")})
	// An update without a network is accepted, and keeps aws. In a join or a restore, "" means the default network.
	f.mustApply(&UpdateReplica{replicaIn("", "b")})
	if network := f.state.Replica("b").Network; network != "aws" {
		t.Errorf("an update changed the network to %q", network)
	}
	foreign := replicaIn("", "c")
	if err := f.state.resetForNewEpoch(OfflineOptions{RaftID: foreign.RaftID(), Replica: &foreign}); CodeOf(err) != ErrInvalid.Code {
		t.Errorf("expected a restore into another network to fail, found %v", err)
	}
}

// Older replicas halt at fields that they do not know. So every command that carries a replica's network, even nested, or an
// endpoint's slot must require raftprotocol.Networks.
func TestCommandsWithANetworkOrASlotNeedTheirProtocol(t *testing.T) {
	named := replicaIn("aws", "a")
	slotted := putSet("west-1", "kube", "checkout", "e1")
	slotted.Upserts[0].Endpoints[0].Slot = 1
	for _, cmd := range []Command{
		&Found{Replica: named}, &AdmitReplica{named}, &UpdateReplica{named}, &RegisterRegion{Seed: &named}, &NextEpoch{Seed: &named},
		&RedeemToken{Admit: &AdmitReplica{named}}, &RedeemToken{Register: &RegisterRegion{Seed: &named}},
		&MoveAuthority{Registry: []catalog.Region{{}, {Seed: &named}}}, &EnableSlots{}, slotted,
	} {
		if got := versionOf(cmd); got != raftprotocol.Networks {
			t.Errorf("%T needs protocol %d, expected %d", cmd, got, raftprotocol.Networks)
		}
	}
}

// A slot is the number by which other networks address an endpoint; 0 means none. EnableSlots numbers the existing endpoints,
// and stays in effect after a restart. slotsOf lists the slots in the order of the endpoints.
func TestEnableSlotsCoversExistingAndLaterSets(t *testing.T) {
	f := newProtocol1Fixture(t)
	before := putSet("west-1", "api", "checkout", "e1", "e2")
	f.mustApply(before)
	key := before.Upserts[0].SetKey
	published := f.state.Set(key)
	f.mustRefuse(&EnableSlots{}, ErrProtocol)
	f.mustApply(&UpdateReplica{replicaIn("", "a")}) // upgrades the only replica
	if _, delta := f.mustApply(&EnableSlots{}); len(delta.Upserts) != 1 || slotsOf(delta.Upserts[0].Set) != "1 2" {
		t.Fatalf("expected a delta with slots 1 and 2, found %+v", delta)
	}
	if got := slotsOf(published); got != "0 0" {
		t.Errorf("a published set was changed in place, to the slots %s", got)
	}
	f.mustRefuse(&AdmitReplica{replica("old", "west-1")}, ErrProtocol) // supports only protocol 1

	restarted, err := ReadSnapshot(bytes.NewReader(snapshotOf(t, f.state)))
	if err != nil {
		t.Fatal(err)
	}
	f.state = restarted
	for _, repeated := range []Command{&EnableSlots{}, before} {
		if _, delta := f.mustApply(repeated); delta != nil {
			t.Errorf("repeating %T changed the state", repeated)
		}
	}
	after := putSet("west-1", "api", "checkout", "e3", "e2")
	after.Upserts[0].Endpoints[0].Slot = 9 // a writer cannot choose
	f.mustApply(after)
	// e2 keeps slot 2. e3 gets 3, because slot 1 was freed only by this write.
	if got := slotsOf(f.state.Set(key)); got != "3 2" {
		t.Errorf("found the slots %s, expected 3 2", got)
	}
}
