package catalog

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// keyOf derives a CA key from a name. Any algorithm works, because the catalog only calls Signers.Verify.
func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func signers(tainted ...string) Signers {
	s := Signers{CAs: map[[sha256.Size]byte]string{}, Tainted: map[string]bool{}}
	s.Verify = func(message, signature, key []byte) bool { return ed25519.Verify(key, message, signature) }
	for _, region := range []string{"west", "east", "south", "gone"} {
		if slices.Contains(tainted, region) {
			s.Tainted[region] = true
		} else {
			s.CAs[sha256.Sum256(keyOf(region).Public().(ed25519.PublicKey))] = region
		}
	}
	return s
}

func objectBy(region string, kind ObjectKind, name string, generation uint64, spec string) *Object {
	return &Object{
		ObjectKey: ObjectKey{kind, name},
		Version:   ObjectVersion{Generation: generation, Region: region},
		Spec:      json.RawMessage(spec),
		Actor:     "ada",
	}
}

// signatures signs objects for a region in its first epoch, with the named key.
func signatures(region, key string, generation uint64, objects ...*Object) (all []*Object) {
	for part, digests := range Digests(region, objects) {
		if part > 0 && len(digests) == 0 {
			continue
		}
		o := &Object{ObjectKey: SignatureKey(region, part), Version: ObjectVersion{Generation: generation, Region: region}}
		s := Signature{Epoch: 1, Digests: digests, Key: keyOf(key).Public().(ed25519.PublicKey)}
		s.Value = ed25519.Sign(keyOf(key), s.Message(o))
		o.Spec, _ = json.Marshal(s)
		all = append(all, o)
	}
	return all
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
// A copy needs the signature of the region that wrote the object, unless:
//   - it comes directly from that writer,
//   - west has already verified and stored ("adopted") it, or
//   - a trusted holder forwards it for a writer that was removed or signs nothing.
//
// The last two exceptions end when the writer is tainted, which means that its CA key was stolen.
//
// Operators and bundles grant access, so west must also trust their writer. Only west itself may write whom it trusts.
func TestVerdictOnObjectCopies(t *testing.T) {
	policy := objectBy("east", KindPolicy, "default", 2, `{}`)
	admin := objectBy("east", KindOperator, "ada", 2, `{"role":"admin"}`)
	ofGone := objectBy("gone", KindPolicy, "default", 2, `{}`) // the region "gone" has been removed from the federation
	changed := func(change func(*Object)) *Object { o := *policy; change(&o); return &o }
	// The arguments of signatures are the region, the owner of the signing key, the generation, and the objects to list.
	signed := signatures("east", "east", 1, policy, admin)
	emptySignature := signatures("east", "east", 1) // shows that east signs its objects, but lists none
	for name, c := range map[string]struct {
		holder       string
		o            *Object
		otherObjects []*Object // the other objects that south holds
		trust        string    // the regions that west trusts, as JSON: `{}` is none, and "" is all
		tainted      string    // a region whose CA key was stolen
		want         Verdict
	}{
		"from its writer":                 {holder: "east", o: policy, otherObjects: emptySignature},
		"forwarded with its signature":    {holder: "south", o: policy, otherObjects: signed},
		"forwarded without its signature": {holder: "south", o: policy, otherObjects: emptySignature, want: Unsigned},
		"signed by another region": {
			holder:       "south",
			o:            policy,
			otherObjects: append(signatures("east", "south", 2, policy), emptySignature...),
			want:         Unsigned,
		},
		"with another spec": {
			holder:       "south",
			o:            changed(func(o *Object) { o.Spec = []byte(`{"ramp":"1s"}`) }),
			otherObjects: signed,
			want:         Unsigned,
		},
		"with another actor": {
			holder:       "south",
			o:            changed(func(o *Object) { o.Actor = "eve" }),
			otherObjects: signed,
			want:         Unsigned,
		},
		"with a later version": {
			holder:       "south",
			o:            changed(func(o *Object) { o.Version.Generation++ }),
			otherObjects: signed,
			want:         Unsigned,
		},
		"as a deletion": {
			holder:       "south",
			o:            changed(func(o *Object) { o.Deleted = true }),
			otherObjects: signed,
			want:         Unsigned,
		},
		"with acknowledgements": {
			holder:       "south",
			o:            changed(func(o *Object) { o.Acks = []string{"south"} }),
			otherObjects: signed,
		},
		"of a region that does not sign":                 {holder: "south", o: policy},
		"unsigned, and forwarded by an untrusted region": {holder: "south", o: policy, trust: `{"regions":["east"]}`, want: Unsigned},
		"from an unknown region": {
			holder: "south",
			o:      objectBy("mars", KindPolicy, "default", 2, `{}`),
			want:   Unsigned,
		},
		"the last write of a removed region": {holder: "south", o: ofGone, otherObjects: signatures("gone", "gone", 1)},
		"what a removed region signed": {
			holder:       "south",
			o:            ofGone,
			otherObjects: signatures("gone", "gone", 1, ofGone),
			trust:        `{}`,
		},
		"signed by a removed region that is tainted": {
			holder:       "south",
			o:            ofGone,
			otherObjects: signatures("gone", "gone", 1, ofGone),
			tainted:      "gone",
			want:         Unsigned,
		},
		"adopted":                            {holder: "west", o: policy, otherObjects: emptySignature},
		"adopted before a taint":             {holder: "west", o: policy, otherObjects: signed, tainted: "east", want: Unsigned},
		"from its writer after a taint":      {holder: "east", o: policy, otherObjects: signed, tainted: "east"},
		"an operator of a trusted region":    {holder: "south", o: admin, otherObjects: signed, trust: `{"regions":["east"]}`},
		"an operator of an untrusted region": {holder: "east", o: admin, trust: `{"regions":["south"]}`, want: Untrusted},
		"a bundle of an untrusted region": {
			holder: "east",
			o:      objectBy("east", "bundle", "x@east", 1, `{}`),
			trust:  `{}`,
			want:   Untrusted,
		},
		"a policy of an untrusted region": {holder: "east", o: policy, trust: `{}`},
		"a list that cannot be read":      {holder: "east", o: admin, trust: `[]`, want: Untrusted},
		"another region's trust settings": {
			holder: "east",
			o:      objectBy("east", KindRegionTrust, "west", 9, `{"all":true}`),
			want:   Unsigned,
		},
	} {
		view := threeRegions(signers(c.tainted))
		view.publishCopy(c.holder, c.o) // the copy arrives before the objects that decide about it
		view.publishCopy("south", c.otherObjects...)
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

// East created an operator, and later deleted it. South still forwards the old object with east's old signature.
// East's newer signature does not list the object, so south cannot bring the operator back.
func TestSignaturesPreventReplayOfDeletedObject(t *testing.T) {
	admin := objectBy("east", KindOperator, "ada", 1, `{"role":"admin"}`)
	view := threeRegions(signers())
	// The arguments of signatures are the region, the owner of the signing key, the generation, and the objects to list.
	view.publishCopy("south", append(signatures("east", "east", 1, admin), admin)...)
	if view.Object(admin.ObjectKey) != admin || len(view.UnsignedCopies()) > 0 {
		t.Fatal("the operator must be accepted while east's signature lists it")
	}
	other := objectBy("east", KindOperator, "bob", 1, `{}`)
	// A region signs its objects in several parts, chosen by a hash of their keys. Find a name in the same part as admin, so that
	// the new signature replaces the one that lists admin.
	for other.part() != admin.part() {
		other.Name += "b"
	}
	view.publishCopy("east", signatures("east", "east", 2, other)...) // east has deleted the object and dropped its tombstone
	if got := view.UnsignedCopies(); view.Object(admin.ObjectKey) != nil || !slices.Equal(got, []Copy{{"south", admin}}) {
		t.Errorf("expected the old copy to be named and not in force, found %v", got)
	}
}

// West has lost its link to east, and still has east's admin from before. East has since changed that operator, and west has stored
// the change through south. When east's CA is tainted, the admin must not return, until east's next signature decides.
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
		view.publishCopy("south", append(signatures("east", "east", 1, c.change), c.change)...)
		view.publishCopy("west", c.change)
		afterTaint := signers("east")
		afterTaint.CAs[sha256.Sum256(keyOf("next").Public().(ed25519.PublicKey))] = "east"
		view.SetSigners(afterTaint)
		if got := view.Object(admin.ObjectKey); got != c.meanwhile || len(view.Void()) > 0 {
			t.Errorf("%s: after the taint, west has %+v and drops %v; want %+v", name, got, view.Void(), c.meanwhile)
		}
		want := admin
		if c.genuine {
			want = c.change
		}
		view.publishCopy("south", signatures("east", "next", 2, want)...)
		if got, dropped := view.Object(admin.ObjectKey), slices.Contains(view.Void(), c.change); got != want || dropped == c.genuine {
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
			case 2, 3: // the writer signs its objects among the newer half
				view.publishCopy(holder, signatures(writer, writer, step+1, written[len(written)/2:]...)...)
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

// South alters the name or spec of east's signature, which lists no objects in epoch 1. No other content may pass verification.
func FuzzSignature(f *testing.F) {
	genuine := signatures("east", "east", 1)[0]
	f.Add(genuine.Name, []byte(genuine.Spec))
	f.Add("east.-1", []byte(`{"digests":"AAAA"}`))
	f.Fuzz(func(t *testing.T, name string, spec []byte) {
		o := *genuine
		o.Name, o.Spec = name, spec
		view := threeRegions(signers())
		view.publishCopy("south", &o)
		if s := view.objects.signatures[o.ObjectKey]; s != nil && (name != genuine.Name || s.epoch != 1 || len(s.digests) > 0) {
			t.Errorf("%q %q counts, and east did not sign it", name, spec)
		}
	})
}
