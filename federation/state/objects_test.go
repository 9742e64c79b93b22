package state

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"pgregory.net/rapid"
)

func object(name, region string, generation uint64, at time.Time) catalog.Object {
	return catalog.Object{
		ObjectKey: policy(name), Spec: spec(region), Actor: "op",
		Version: catalog.ObjectVersion{Generation: generation, HLC: at.UnixNano(), Region: region},
	}
}

func tombstone(o catalog.Object, acks ...string) catalog.Object {
	o.Deleted, o.Spec, o.Acks = true, nil, acks
	return o
}

var allRegions = []string{"asia-east", "eu-central", "us-west"}

func (f *fixture) merge(regions []string, objects ...catalog.Object) MergeReport {
	f.t.Helper()
	result, _ := f.accept(&MergeObjects{Objects: objects, Regions: regions})
	report, err := Value[MergeReport](result)
	if err != nil {
		f.t.Fatalf("%v", err)
	}
	return report
}

func TestMergeObjectsLastWriterWins(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(&PutObject{ObjectKey: policy("default"), Spec: spec("mine")})
	theirs := object("default", "zz-later", 1, testTime) // same generation and clock, later name
	f.merge(allRegions, theirs)
	if got := f.s.Object(policy("default")); got.Version != theirs.Version {
		t.Fatalf("got %+v, want the version of the region whose name sorts last", got)
	}
	lost := f.s.History(policy("default"))
	if len(lost) != 1 || !lost[0].Conflict || lost[0].Object.Version.Region != "us-west" {
		t.Fatalf("got the history %+v, want the write of us-west as a conflict", lost)
	}
	loser := object("default", "aa-earlier", 1, testTime)
	f.merge(allRegions, loser)
	f.merge(allRegions, loser)
	if got := f.s.Conflicts()[policy("default")]; len(got) != 2 {
		t.Fatalf("a concurrent write that lost on arrival is kept once; found %d", len(got))
	}
	result, _ := f.accept(&PutObject{ObjectKey: policy("default"), Spec: spec("next")})
	if v, _ := Value[catalog.ObjectVersion](result); v.Generation != 2 || v.Region != "us-west" {
		t.Fatalf("%+v", v)
	}
}

func TestMergeObjectsRejectsFutureClock(t *testing.T) {
	f := newFoundedFixture(t)
	tooFarAhead := object("default", "eu-central", 1, testTime.Add(MaxClockSkew+time.Second))
	onTime := object("other", "eu-central", 1, testTime.Add(MaxClockSkew))
	broken := object("third", "eu-central", maxGeneration+1, testTime)
	report := f.merge(allRegions, tooFarAhead, onTime, broken)
	if len(report.Refused) != 2 || time.Duration(report.Refused[0].Skew) != MaxClockSkew+time.Second || len(report.Adopted) != 1 {
		t.Fatalf("got %+v, want only onTime to be adopted, and the skew of tooFarAhead to be reported", report)
	}
	if adopt, refused := f.s.Adoptable([]catalog.Object{tooFarAhead, onTime, broken}, allRegions, f.now); len(adopt) != 0 || len(refused) != 2 {
		t.Fatalf("the leader would propose again: %v %v", adopt, refused)
	}
	f.now = testTime.Add(-time.Minute) // the local clock steps back, so the skew exceeds the limit
	f.refuse(&PutObject{ObjectKey: policy("other"), Spec: spec("x")}, ErrClock)
}

func TestPutObjectCompareAndSet(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(&PutObject{ObjectKey: policy("default"), Spec: spec("1"), Seen: &catalog.ObjectVersion{}})
	f.refuse(&PutObject{ObjectKey: policy("default"), Spec: spec("2"), Seen: &catalog.ObjectVersion{}}, ErrConflict)
	v := f.s.Object(policy("default")).Version
	f.accept(&PutObject{ObjectKey: policy("default"), Deleted: true, Seen: &v})
	f.refuse(&PutObject{ObjectKey: policy("default"), Deleted: true}, ErrNotFound)
}

func TestTombstoneIsDroppedAfterAllAcknowledge(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(&PutObject{ObjectKey: policy("default"), Spec: spec("1")})
	live := *f.s.Object(policy("default"))
	f.accept(&PutObject{ObjectKey: policy("default"), Deleted: true})
	dead := *f.s.Object(policy("default"))
	partly := dead
	partly.Acks = []string{"eu-central"}
	f.merge(allRegions, partly)
	if got := f.s.Object(policy("default")); !slices.Equal(got.Acks, []string{"eu-central", "us-west"}) {
		t.Fatalf("%v", got.Acks)
	}
	f.now = f.now.Add(time.Hour)
	if f.s.SweepDue(allRegions, f.now) {
		t.Fatal("asia-east has not acknowledged")
	}
	all := dead
	all.Acks = allRegions
	f.merge(allRegions, all)
	f.merge(allRegions) // still published during the grace period, so that other regions see the acknowledgements
	if f.s.Object(policy("default")) == nil {
		t.Fatal("dropped before the others could know")
	}
	f.now = f.now.Add(tombstoneGrace)
	if !f.s.SweepDue(allRegions, f.now) {
		t.Fatal("no sweep is due")
	}
	if report := f.merge(allRegions); len(report.Dropped) != 1 || f.s.Object(policy("default")) != nil {
		t.Fatalf("%+v", report)
	}
	f.merge(allRegions, all)
	if f.s.Object(policy("default")) != nil {
		t.Fatal("a fully acknowledged tombstone came back")
	}
	f.merge(allRegions, live)
	if f.s.Object(policy("default")) != nil {
		t.Fatal("a deleted object came back to life")
	}
	f.merge(allRegions, partly) // eu-central lacks some acknowledgements, so the tombstone is published again
	if got := f.s.Object(policy("default")); got == nil || !slices.Equal(got.Acks, allRegions) {
		t.Fatalf("%+v", got)
	}
}

func TestReplaceRefillsASuspectState(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(&PutObject{ObjectKey: policy("old"), Spec: spec("1")})
	f.s.about.ObjectsSuspect = true
	f.accept(&MergeObjects{Objects: []catalog.Object{object("new", "eu-central", 1, testTime)}, Replace: true})
	if f.s.Object(policy("old")) != nil || f.s.Object(policy("new")) == nil || f.s.About().ObjectsSuspect {
		t.Fatal("want only the new object to remain, and ObjectsSuspect to be cleared")
	}
}

// Three regions write, delete and exchange objects in random order, and then keep exchanging them until nothing changes.
func TestObjectsConvergeInEveryRegion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := testTime
		regions := map[string]*fixture{}
		for _, name := range allRegions {
			fx := &fixture{t: t, s: NewState(), now: now}
			f := foundUSWest()
			f.Region, f.Replica.Region = name, name
			fx.accept(f)
			regions[name] = fx
		}
		exchange := func(from, to string) {
			var held []catalog.Object
			for _, o := range regions[from].s.Objects() {
				held = append(held, *o)
			}
			receiver := regions[to]
			adopt, _ := receiver.s.Adoptable(held, allRegions, now)
			if len(adopt) > 0 || receiver.s.SweepDue(allRegions, now) {
				receiver.now = now
				receiver.merge(allRegions, adopt...)
			}
		}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			now = now.Add(time.Duration(rapid.IntRange(0, 50).Draw(t, "s")) * time.Second)
			a := rapid.SampledFrom(allRegions).Draw(t, "a")
			if rapid.Bool().Draw(t, "write") {
				fx := regions[a]
				fx.now = now
				put := &PutObject{ObjectKey: policy(fmt.Sprint(rapid.IntRange(0, 1).Draw(t, "key"))), Deleted: rapid.Bool().Draw(t, "delete")}
				if !put.Deleted {
					put.Spec = spec(fmt.Sprint(fx.n))
				}
				fx.do(put) // deleting a missing object is refused, which is fine here
				continue
			}
			exchange(a, rapid.SampledFrom(allRegions).Draw(t, "b"))
		}
		for range 12 {
			now = now.Add(20 * time.Second)
			for _, a := range allRegions {
				for _, b := range allRegions {
					exchange(a, b)
				}
			}
		}
		want := encodeValue(regions[allRegions[0]].s.Objects())
		for _, name := range allRegions {
			objects := regions[name].s.Objects()
			if string(encodeValue(objects)) != string(want) {
				t.Fatalf("%s holds %s, %s holds %s", name, encodeValue(objects), allRegions[0], want)
			}
			for _, o := range objects {
				if o.Deleted {
					t.Fatalf("%s keeps the tombstone %s with %v", name, o.ObjectKey, o.Acks)
				}
			}
		}
	})
}

func TestDropObjectsAllowsOlderVersion(t *testing.T) {
	f := newFoundedFixture(t)
	f.accept(&UpdateReplica{newerReplica("a")})
	rejected, good := object("default", "eu-central", 9, testTime), object("default", "asia-east", 1, testTime)
	f.merge(allRegions, rejected)
	f.accept(&DropObjects{Objects: []HeldObject{{good.ObjectKey, good.Version}}})
	if f.s.Object(rejected.ObjectKey) == nil || f.s.About().Protocol != TrustProtocol {
		t.Fatalf("expected another version than the named one to stay, and protocol %d; found %d", TrustProtocol, f.s.About().Protocol)
	}
	f.accept(&DropObjects{Objects: []HeldObject{{rejected.ObjectKey, rejected.Version}}})
	if f.merge(allRegions, good); f.s.Object(good.ObjectKey).Version != good.Version {
		t.Errorf("expected the older version, found %+v", f.s.Object(good.ObjectKey))
	}
}
