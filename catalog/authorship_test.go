package catalog

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/identity"
)

// testSigners accept a signature whose key is named after the writer. After a taint, the key is "next" instead. Package authorship
// has the real ones.
type testSigners struct{ tainted []string }

func signers(tainted ...string) Signers { return testSigners{tainted} }

func (s testSigners) MayBeForged(o *Object) bool { return slices.Contains(s.tainted, o.Version.Region) }

func (s testSigners) HaveSigned(o *Object) bool {
	if s.MayBeForged(o) {
		return o.Signature != nil && string(o.Signature.Key) == "next"
	}
	return o.Signature != nil && string(o.Signature.Key) == o.Version.Region
}

func signedBy(key string, o *Object) *Object {
	signed := *o
	signed.Signature = &Signature{Key: []byte(key)}
	return &signed
}

func objectBy(region string, kind ObjectKind, name string, generation uint64, spec string) *Object {
	return &Object{
		ObjectKey: ObjectKey{kind, name},
		Version:   ObjectVersion{Generation: generation, Region: region},
		Spec:      json.RawMessage(spec),
		Actor:     "ada",
	}
}

// threeRegions returns the catalog of the authority region west, before it has received anything from east and south.
func threeRegions(s Signers) *Catalog {
	c := New("west", "west")
	c.SetSigners(s)
	registry := Snapshot{Region: "west", Version: Version{Epoch: 1, Seq: 1}}
	for _, name := range []string{"west", "east", "south", "gone"} {
		registry.Records = append(registry.Records, Record{Region: &Region{Name: name, Epoch: 1, Removed: name == "gone"}})
	}
	_ = c.Reset(registry, time.Time{})
	return c
}

// publishCopy publishes objects as a region, with one delta for each.
func (c *Catalog) publishCopy(region string, objects ...*Object) {
	_ = c.Reset(Snapshot{Region: region, Version: Version{Epoch: 1, Seq: 1}}, time.Time{}) // ignored if the region is already known
	for _, o := range objects {
		v := c.Version(region)
		v.Seq++
		_ = c.Apply(Delta{Region: region, Version: v, Upserts: []Record{{Object: o}}}, time.Time{})
	}
}

// The local region, west, decides whether to accept a copy of the object o that the region holder publishes. A case without want
// expects the verdict Counts, which accepts it.
//
// A copy needs a signature, unless it comes directly from its writer, or west has already stored ("adopted") it. The second exception
// ends when the writer is tainted, which means that its CA key was stolen. Operators and bundles grant access, so west must also trust
// their writer. Only west itself may write whom it trusts.
func TestVerdictOnObjectCopies(t *testing.T) {
	policy := objectBy("east", KindPolicy, "default", 2, `{}`)
	admin := signedBy("east", objectBy("east", KindOperator, "ada", 2, `{"role":"admin"}`))
	ofGone := objectBy("gone", KindPolicy, "default", 2, `{}`) // the region "gone" has been removed from the federation
	unconfirmed := *signedBy("east", policy)
	unconfirmed.Unconfirmed = true
	for name, c := range map[string]struct {
		holder  string
		o       *Object
		trust   string // the regions that west trusts, as JSON: `{}` is none, and "" is all
		tainted string // a region whose CA key was stolen
		want    Verdict
	}{
		"from its writer":                    {holder: "east", o: policy},
		"forwarded with its signature":       {holder: "south", o: signedBy("east", policy), trust: `{}`},
		"forwarded without a signature":      {holder: "south", o: policy, want: Unsigned},
		"signed by another region":           {holder: "south", o: signedBy("south", policy), want: Unsigned},
		"signed by a removed region":         {holder: "south", o: signedBy("gone", ofGone)},
		"unsigned, of a removed region":      {holder: "south", o: ofGone, want: Unsigned},
		"of a removed and tainted region":    {holder: "west", o: signedBy("gone", ofGone), tainted: "gone", want: Unsigned},
		"adopted":                            {holder: "west", o: policy},
		"adopted before a taint":             {holder: "west", o: signedBy("east", policy), tainted: "east", want: Unsigned},
		"signed again after a taint":         {holder: "west", o: signedBy("next", policy), tainted: "east"},
		"from its writer after a taint":      {holder: "east", o: policy, tainted: "east"},
		"from another region's old backup":   {holder: "east", o: &unconfirmed, want: Unconfirmed},
		"from this region's old backup":      {holder: "west", o: &unconfirmed},
		"an operator of a trusted region":    {holder: "south", o: admin, trust: `{"regions":["east"]}`},
		"an operator of an untrusted region": {holder: "east", o: admin, trust: `{"regions":["south"]}`, want: Untrusted},
		"a bundle of an untrusted region":    {holder: "east", o: objectBy("east", "bundle", "x@east", 1, `{}`), trust: `{}`, want: Untrusted},
		"a policy of an untrusted region":    {holder: "east", o: policy, trust: `{}`},
		"a list that cannot be read":         {holder: "east", o: admin, trust: `[]`, want: Untrusted},
		"another region's trust settings":    {holder: "east", o: objectBy("east", KindRegionTrust, "west", 9, `{"all":true}`), want: Unsigned},
	} {
		view := threeRegions(signers(c.tainted))
		view.publishCopy(c.holder, c.o) // the copy arrives before the list that decides about it
		if c.trust != "" {
			view.publishCopy("west", objectBy("west", KindRegionTrust, "west", 1, c.trust))
		}
		if got := view.Verdict(c.holder, c.o); got != c.want {
			t.Errorf("%s: expected verdict %d, found %d", name, c.want, got)
		}
		inForce, wantInForce := view.Object(c.o.ObjectKey) == c.o, c.want == Counts
		if inForce != wantInForce {
			t.Errorf("%s: the copy is in force: %t, want %t", name, inForce, wantInForce)
		}
		// Void lists the copies that west has stored, and no longer accepts.
		wantDropped := c.holder == "west" && c.want != Counts
		if dropped := slices.Contains(view.Void(), c.o); dropped != wantDropped {
			t.Errorf("%s: west drops the copy: %t, want %t", name, dropped, wantDropped)
		}
	}
}

// East was restored from a backup that lacks an operator. South still forwards that, and east's silence does not end it.
// East's deletion does, although the signature stays valid.
func TestOnlyATombstoneEndsASignedVersion(t *testing.T) {
	admin := signedBy("east", objectBy("east", KindOperator, "ada", 1, `{"role":"admin"}`))
	view := threeRegions(signers())
	view.publishCopy("east", admin)
	view.publishCopy("south", admin)
	_ = view.Reset(Snapshot{Region: "east", Version: Version{Epoch: 2}}, time.Time{})
	if view.Object(admin.ObjectKey) != admin || len(view.UnsignedCopies()) > 0 {
		t.Fatal("the operator is not in effect")
	}
	tombstone := objectBy("east", KindOperator, "ada", 2, ``)
	tombstone.Deleted = true
	view.publishCopy("west", tombstone)
	view.publishCopy("south", admin)
	if got := view.Object(admin.ObjectKey); got != tombstone {
		t.Errorf("got %+v, want the tombstone", got)
	}
}

// West has lost its link to east, and still has east's admin from before. East has since changed that operator, and west has stored
// the change through south. When east's CA is tainted, the admin must not return, until east has signed again.
func TestTaintDoesNotBringBackADeletedOperator(t *testing.T) {
	admin := objectBy("east", KindOperator, "ada", 1, `{"role":"admin"}`)
	viewer := objectBy("east", KindOperator, "ada", 2, `{"role":"viewer"}`)
	tombstone := objectBy("east", KindOperator, "ada", 2, ``)
	tombstone.Deleted = true
	for name, c := range map[string]struct {
		change, meanwhile *Object
		genuine           bool
	}{
		"a deletion":          {tombstone, tombstone, true},
		"a lower role":        {viewer, nil, true},
		"a forged deletion":   {tombstone, tombstone, false},
		"a forged lower role": {viewer, nil, false},
	} {
		view := threeRegions(signers())
		view.publishCopy("east", admin)
		view.publishCopy("west", c.change)
		view.SetSigners(signers("east"))
		if got := view.Object(admin.ObjectKey); got != c.meanwhile || len(view.Void()) > 0 {
			t.Errorf("%s: after the taint, west has %+v and drops %v; want %+v", name, got, view.Void(), c.meanwhile)
		}
		want := admin
		if c.genuine {
			want = c.change
		}
		view.publishCopy("east", signedBy("next", want))
		dropped := slices.Contains(view.Void(), c.change)
		if dropped {
			view.publishCopy("west", signedBy("next", want))
		}
		if got := view.Object(admin.ObjectKey); !want.SameWrite(got) || dropped == c.genuine {
			t.Errorf("%s: after east has signed, west has %+v, want %+v; it drops its copy: %t", name, got, want, dropped)
		}
	}
}

// A credential without a provenance object is never revoked, so a change that a thief may have signed must not hide that object.
func TestTaintHidesNoProvenance(t *testing.T) {
	chain := objectBy("south", KindProvenance, "ada", 1, `{"chain":[{}]}`)
	for _, deleted := range []bool{false, true} {
		forged := objectBy("east", KindProvenance, "ada", 2, `{}`)
		forged.Deleted = deleted
		view := threeRegions(signers())
		view.publishCopy("south", chain)
		view.publishCopy("west", forged)
		view.SetSigners(signers("east"))
		if got := view.Object(chain.ObjectKey); got != chain || !slices.Contains(view.Void(), forged) {
			t.Errorf("deleted %t: west has %+v and drops %v; want south's version", deleted, got, view.Void())
		}
	}
}

// The list of trusted regions is part of the local region's state. Until west has loaded that, it must accept no operator from east.
func TestTrustsNoRegionBeforeLocalStateIsKnown(t *testing.T) {
	const localRegion, authorityRegion = "west", "east"
	view := New(localRegion, authorityRegion)
	view.SetSigners(signers())
	admin := objectBy("east", KindOperator, "ada", 1, `{"role":"admin"}`)
	view.publishCopy("east", admin)
	if view.Trusts("east") || view.Object(admin.ObjectKey) != nil {
		t.Error("east is trusted before west's state is known")
	}
	view.publishCopy("west") // an empty state, without a list of trusted regions
	if !view.Trusts("east") || view.Object(admin.ObjectKey) != admin {
		t.Error("east is not trusted, although a region without a list trusts all regions")
	}
}

// The accepted objects must not depend on the order in which copies and keys arrive.
// A region (writer) writes each object, and any region (holder) may publish a copy. The verdict Counts means that a copy is accepted.
func TestObjectAcceptanceIsOrderIndependent(t *testing.T) {
	regions := []string{"west", "east", "south"}
	rapid.Check(t, func(t *rapid.T) {
		view := threeRegions(signers())
		var written []*Object
		for step := range uint64(rapid.IntRange(1, 25).Draw(t, "steps")) {
			holder, writer := rapid.SampledFrom(regions).Draw(t, "holder"), rapid.SampledFrom(regions).Draw(t, "writer")
			switch rapid.IntRange(0, 7).Draw(t, "what") {
			case 0: // the writer's CA is tainted
				view.SetSigners(signers(writer))
			case 1: // west trusts the writer alone
				view.publishCopy("west", objectBy("west", KindRegionTrust, "west", step+1, `{"regions":["`+writer+`"]}`))
			case 2, 3: // a signature follows a write
				if len(written) > 0 {
					o := rapid.SampledFrom(written).Draw(t, "signed")
					view.publishCopy(holder, signedBy(rapid.SampledFrom([]string{o.Version.Region, "next"}).Draw(t, "key"), o))
				}
			default:
				written = append(written, objectBy(writer, rapid.SampledFrom([]ObjectKind{KindPolicy, KindOperator}).Draw(t, "kind"), "x", step+1, `{}`))
				view.publishCopy(holder, written[len(written)-1])
			}
			// The effective version of each object must be the newest of its accepted copies.
			for _, o := range written {
				var want ObjectVersion
				for holder, held := range view.records.copies(o.ObjectKey) {
					if view.objects.verdict(holder, held) == Counts && held.Version.Compare(want) > 0 {
						want = held.Version
					}
				}
				for holder, held := range view.records.copies(o.ObjectKey) {
					if view.objects.blocksOlderVersions(holder, held) && held.Version.Compare(want) > 0 {
						want = ObjectVersion{}
					}
				}
				// If no copy is accepted, want is zero, and the object must not exist.
				if got := view.Object(o.ObjectKey); (got == nil) != (want == ObjectVersion{}) || got != nil && got.Version != want {
					t.Fatalf("%s: expected version %v, found %v", o.ObjectKey, want, got)
				}
			}
		}
	})
}

func TestIsFromOperator(t *testing.T) {
	for _, c := range []struct {
		kind  ObjectKind
		actor string
		want  bool
	}{
		{KindPolicy, "uid:0@west-1", true},
		{KindPolicy, identity.ReplicaID("test.example", "west", "a").String(), false},
		{KindSignatureList, "", false},
	} {
		if o := (&Object{ObjectKey: ObjectKey{Kind: c.kind}, Actor: c.actor}); o.IsFromOperator() != c.want {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}
