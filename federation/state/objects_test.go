package state

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

func object(name, region string, generation uint64, at time.Time) catalog.Object {
	return catalog.Object{
		ObjectKey: policy(name), Spec: spec(region), Actor: "op",
		Version: catalog.ObjectVersion{Generation: generation, HLC: at.UnixNano(), Region: region},
	}
}

func tombstone(o catalog.Object, acks ...string) catalog.Object {
	o.Deleted = true
	o.Spec = nil
	o.Acks = acks
	return o
}

var allRegions = []string{"asia-east", "eu-central", "us-west"}

func (f *fixture) mergeObjects(regions []string, objects ...catalog.Object) MergeReport {
	f.t.Helper()
	result, _ := f.mustApply(&MergeObjects{Objects: objects, Regions: regions})
	report, err := Value[MergeReport](result)
	if err != nil {
		f.t.Fatalf("decode the merge report: %v", err)
	}
	return report
}

// Three regions, including the local us-west, write generation 1 of a policy at the same instant. The region whose name sorts
// last wins, and each losing write is recorded once as a conflict.
func TestMergeObjectsLastWriterWins(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(&PutObject{ObjectKey: policy("default"), Spec: spec("mine")})
	winner := object("default", "zz-later", 1, testTime) // same generation and clock, later name
	f.mergeObjects(allRegions, winner)
	if got := f.state.Object(policy("default")); got.Version != winner.Version {
		t.Fatalf("got %+v, want the version of the region whose name sorts last", got)
	}
	lost := f.state.History(policy("default"))
	if len(lost) != 1 || !lost[0].Conflict || lost[0].Object.Version.Region != "us-west" {
		t.Fatalf("got the history %+v, want the write of us-west as a conflict", lost)
	}

	// A write that loses on arrival is delivered twice.
	loser := object("default", "aa-earlier", 1, testTime)
	f.mergeObjects(allRegions, loser)
	f.mergeObjects(allRegions, loser)
	if got := f.state.Conflicts()[policy("default")]; len(got) != 2 {
		t.Fatalf("got %d conflicts, want one each of us-west and aa-earlier", len(got))
	}

	// The next local write builds on the winner.
	result, _ := f.mustApply(&PutObject{ObjectKey: policy("default"), Spec: spec("next")})
	if v, _ := Value[catalog.ObjectVersion](result); v.Generation != 2 || v.Region != "us-west" {
		t.Fatalf("got %+v, want generation 2 of us-west", v)
	}
}

// Another region's object is refused if its time is more than MaxClockSkew ahead, or if its generation is impossible.
func TestMergeObjectsRejectsFutureClock(t *testing.T) {
	f := newProtocol1Fixture(t)
	tooFarAhead := object("default", "eu-central", 1, testTime.Add(MaxClockSkew+time.Second))
	onTime := object("other", "eu-central", 1, testTime.Add(MaxClockSkew))
	broken := object("third", "eu-central", maxGeneration+1, testTime)
	report := f.mergeObjects(allRegions, tooFarAhead, onTime, broken)
	if len(report.Refused) != 2 || time.Duration(report.Refused[0].Skew) != MaxClockSkew+time.Second || len(report.Adopted) != 1 {
		t.Fatalf("got %+v, want only onTime to be adopted, and the skew of tooFarAhead to be reported", report)
	}

	// A second attempt finds nothing left to adopt, and refuses the same two objects.
	if adopt, refused := f.state.Adoptable([]catalog.Object{tooFarAhead, onTime, broken}, f.now); len(adopt) != 0 || len(refused) != 2 {
		t.Fatalf("got %v to adopt and %v refused, want none and two", adopt, refused)
	}

	// The local clock steps back. The adopted object is now too far ahead to be overwritten.
	f.now = testTime.Add(-time.Minute)
	f.mustRefuse(&PutObject{ObjectKey: policy("other"), Spec: spec("x")}, ErrClock)
}

// A write with Seen succeeds only if that is the current version. The zero version means that the object must not exist.
func TestPutObjectCompareAndSet(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(&PutObject{ObjectKey: policy("default"), Spec: spec("1"), Seen: &catalog.ObjectVersion{}})
	f.mustRefuse(&PutObject{ObjectKey: policy("default"), Spec: spec("2"), Seen: &catalog.ObjectVersion{}}, ErrConflict)
	v := f.state.Object(policy("default")).Version
	f.mustApply(&PutObject{ObjectKey: policy("default"), Deleted: true, Seen: &v})
	f.mustRefuse(&PutObject{ObjectKey: policy("default"), Deleted: true}, ErrNotFound)
}

// A log of release 0.8 deletes a policy in us-west. The tombstone stays until eu-central and asia-east have acknowledged it and a grace
// period has passed. Late copies must not bring the policy back.
func TestReplayDropsATombstoneThatAllHaveAcknowledged(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(&PutObject{ObjectKey: policy("default"), Spec: spec("1")})
	live := *f.state.Object(policy("default"))
	f.mustApply(&PutObject{ObjectKey: policy("default"), Deleted: true})
	deleted := *f.state.Object(policy("default"))

	// Only eu-central has acknowledged the deletion.
	partlyAcked := deleted
	partlyAcked.Acks = []string{"eu-central"}
	f.mergeObjects(allRegions, partlyAcked)
	if got := f.state.Object(policy("default")); !slices.Equal(got.Acks, []string{"eu-central", "us-west"}) {
		t.Fatalf("got the acknowledgements %v, want eu-central and us-west", got.Acks)
	}
	f.now = f.now.Add(time.Hour)
	f.mergeObjects(allRegions)

	// All regions have.
	fullyAcked := deleted
	fullyAcked.Acks = allRegions
	f.mergeObjects(allRegions, fullyAcked)
	f.mergeObjects(allRegions) // still published during the grace period, so that other regions see the acknowledgements
	if f.state.Object(policy("default")) == nil {
		t.Fatal("the tombstone was dropped before the grace period ended")
	}
	f.now = f.now.Add(tombstoneGrace)
	if report := f.mergeObjects(allRegions); len(report.Dropped) != 1 || f.state.Object(policy("default")) != nil {
		t.Fatalf("got %+v, want the tombstone to be dropped", report)
	}

	// Late copies arrive from other regions.
	f.mergeObjects(allRegions, fullyAcked)
	if f.state.Object(policy("default")) != nil {
		t.Fatal("a fully acknowledged tombstone came back")
	}
	f.mergeObjects(allRegions, live)
	if f.state.Object(policy("default")) != nil {
		t.Fatal("a deleted object came back to life")
	}
	f.mergeObjects(allRegions, partlyAcked) // eu-central lacks some acknowledgements, so the tombstone is published again
	if got := f.state.Object(policy("default")); got == nil || !slices.Equal(got.Acks, allRegions) {
		t.Fatalf("got %+v, want the tombstone with all acknowledgements", got)
	}
}

// After a restore, release 0.8 discarded the region's objects, and stored those of another region instead.
func TestReplayReplacesTheObjectsOfARestoredRegion(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(&PutObject{ObjectKey: policy("old"), Spec: spec("1")})
	f.state.about.ObjectsSuspect = true
	f.mustApply(&MergeObjects{Objects: []catalog.Object{object("new", "eu-central", 1, testTime)}, Replace: true})
	if f.state.Object(policy("old")) != nil || f.state.Object(policy("new")) == nil || f.state.About().ObjectsSuspect {
		t.Fatal("want only the new object to remain, and ObjectsSuspect to be cleared")
	}
}

// Three regions write, delete and exchange objects in random order, and then each sends its objects to all others once.
func TestObjectsConvergeInEveryRegion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := testTime
		regions := map[string]*fixture{}
		for _, name := range allRegions {
			fx := &fixture{t: t, state: NewState(), now: now}
			f := createUSWest()
			f.Region, f.Replica.Region = name, name
			f.Replica.MaxProtocol = Protocol
			fx.mustApply(f)
			fx.mustApply(&RaiseProtocol{Protocol: Protocol})
			regions[name] = fx
		}
		exchange := func(from, to string) {
			var held []catalog.Object
			for _, o := range regions[from].state.Objects() {
				held = append(held, *o)
			}
			receiver := regions[to]
			adopt, _ := receiver.state.Adoptable(held, now)
			if len(adopt) > 0 {
				receiver.now = now
				receiver.mergeObjects(nil, adopt...)
			}
		}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			now = now.Add(time.Duration(rapid.IntRange(0, 50).Draw(t, "s")) * time.Second)
			a := rapid.SampledFrom(allRegions).Draw(t, "a")
			if rapid.Bool().Draw(t, "write") {
				fx := regions[a]
				fx.now = now
				put := &PutObject{
					ObjectKey: policy(fmt.Sprint(rapid.IntRange(0, 1).Draw(t, "key"))),
					Deleted:   rapid.Bool().Draw(t, "delete"),
				}
				if !put.Deleted {
					put.Spec = spec(fmt.Sprint(fx.commands))
				}
				fx.do(put) // deleting a missing object is refused, which is fine here
				continue
			}
			exchange(a, rapid.SampledFrom(allRegions).Draw(t, "b"))
		}
		for _, a := range allRegions {
			for _, b := range allRegions {
				exchange(a, b)
			}
		}

		// All regions must now hold the same objects and tombstones.
		want := encodeValue(regions[allRegions[0]].state.Objects())
		for _, name := range allRegions {
			objects := regions[name].state.Objects()
			if string(encodeValue(objects)) != string(want) {
				t.Fatalf("%s holds %s, %s holds %s", name, encodeValue(objects), allRegions[0], want)
			}
		}
	})
}

// DropObjects discards only the exact version that it names. It leaves no tombstone, so generation 1 can follow generation 9.
func TestDropObjectsAllowsOlderVersion(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(&UpdateReplica{newerReplica("a")}) // DropObjects requires raftprotocol.RegionTrust, and raises the region to it
	// These are two versions of the policy "default": generation 9 by eu-central, and generation 1 by asia-east.
	rejected, good := object("default", "eu-central", 9, testTime), object("default", "asia-east", 1, testTime)
	f.mergeObjects(allRegions, rejected)

	// Naming a version that is not stored drops nothing.
	f.mustApply(&DropObjects{Objects: []HeldObject{{good.ObjectKey, good.Version}}})
	if f.state.Object(rejected.ObjectKey) == nil || f.state.About().Protocol != raftprotocol.RegionTrust {
		t.Fatalf("expected another version than the named one to stay, and protocol %d; found %d", raftprotocol.RegionTrust, f.state.About().Protocol)
	}

	// Naming the stored version drops it.
	f.mustApply(&DropObjects{Objects: []HeldObject{{rejected.ObjectKey, rejected.Version}}})
	f.mergeObjects(allRegions, good)
	if f.state.Object(good.ObjectKey).Version != good.Version {
		t.Errorf("expected the older version, found %+v", f.state.Object(good.ObjectKey))
	}
}

// A signature follows its version, changes nothing else, and is not stored while a replica could not read it.
func TestMergeObjectsAddsASignature(t *testing.T) {
	f := newProtocol1Fixture(t)
	o := object("default", "eu-central", 1, testTime)
	f.mergeObjects(nil, o)
	signed := o
	signed.Signature = &catalog.Signature{Key: []byte("key"), Value: []byte("value")}
	f.mustRefuse(&MergeObjects{Objects: []catalog.Object{signed}}, ErrProtocol)
	f.mustApply(&UpdateReplica{newerReplica("a")})
	f.mergeObjects(nil, signed)
	f.mergeObjects(nil, o)
	if got := f.state.Object(o.ObjectKey); !got.Signature.Equal(signed.Signature) || len(f.state.History(o.ObjectKey)) > 0 {
		t.Errorf("got %+v with the history %v, want the signed version alone", got, f.state.History(o.ObjectKey))
	}
}

// Other regions may keep a tombstone a little longer, so the next write must outrank it.
func TestWriteOutranksAnExpiredTombstone(t *testing.T) {
	f := newProtocol1Fixture(t)
	f.mustApply(&UpdateReplica{newerReplica("a")})
	deleted := tombstone(object("default", "eu-central", 7, testTime))
	f.mergeObjects(nil, object("default", "eu-central", 6, testTime), deleted)
	f.mustApply(&DropObjects{Objects: []HeldObject{{deleted.ObjectKey, deleted.Version}}, Expired: true})
	if f.state.Object(deleted.ObjectKey) != nil || len(f.state.History(deleted.ObjectKey)) > 0 {
		t.Fatal("the tombstone or its history is still stored")
	}
	f.mustApply(&PutObject{ObjectKey: deleted.ObjectKey, Spec: spec("again")})
	if got := f.state.Object(deleted.ObjectKey).Version; got.Compare(deleted.Version) <= 0 {
		t.Errorf("got the version %v, want one above %v", got, deleted.Version)
	}
}
