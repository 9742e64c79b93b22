package authorship

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

func newCA(region string) *identity.Intermediate {
	root, key := must.Get(identity.NewRoot("test.example", time.Now())), must.Get(identity.NewKey())
	certificate := must.Get(root.SignIntermediate(region, 1, key.Public(), identity.IntermediateTTL, time.Now()))
	return must.Get(identity.OpenIntermediate(certificate.Raw, root.Certificate.Raw, must.Get(identity.MarshalKey(key))))
}

func policyOf(region string) catalog.Object {
	return catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "shop/web"},
		Version:   catalog.ObjectVersion{Generation: 2, HLC: 3, Region: region},
		Spec:      []byte(`{}`),
		Actor:     "ada",
	}
}

func TestSignatureCoversTheWholeVersion(t *testing.T) {
	ca := newCA("east")
	v := &Verifier{Keys: Keys{CAs: map[identity.KeyID]string{ca.KeyID(): "east"}, Authority: "east"}}
	signed := must.Get(Sign(policyOf("east"), ca))
	if !v.HaveSigned(&signed) {
		t.Fatal("the signature is rejected")
	}
	for field, change := range map[string]func(*catalog.Object){
		"kind":       func(o *catalog.Object) { o.Kind = catalog.KindOperator },
		"name":       func(o *catalog.Object) { o.Name = "shop/db" },
		"generation": func(o *catalog.Object) { o.Version.Generation++ },
		"time":       func(o *catalog.Object) { o.Version.HLC++ },
		"region":     func(o *catalog.Object) { o.Version.Region = "west" },
		"spec":       func(o *catalog.Object) { o.Spec = []byte(`{"ramp":"1s"}`) },
		"deleted":    func(o *catalog.Object) { o.Deleted = true },
		"actor":      func(o *catalog.Object) { o.Actor = "eve" },
		"signature":  func(o *catalog.Object) { o.Signature = &catalog.Signature{Key: o.Signature.Key, Value: []byte{1}} },
	} {
		forged := signed
		change(&forged)
		if v.HaveSigned(&forged) {
			t.Errorf("a copy with another %s is accepted", field)
		}
	}
}

// West is the authority region. The key "stolen" is no longer known, because it was tainted.
func TestWhoMaySign(t *testing.T) {
	cas := map[string]*identity.Intermediate{"stolen": newCA("robbed")}
	keys := Keys{
		CAs: map[identity.KeyID]string{}, Authority: "west",
		Tainted: map[string]bool{"robbed": true}, Recovered: map[string]bool{"gone": true},
	}
	for _, region := range []string{"west", "east", "robbed", "gone"} {
		cas[region] = newCA(region)
		keys.CAs[cas[region].KeyID()] = region
	}
	for _, c := range []struct {
		writer, key        string
		valid, mayBeForged bool
	}{
		{"east", "east", true, false},
		{"east", "", false, false},
		{"east", "west", true, false},
		{"west", "east", false, false},
		{"robbed", "robbed", true, true},
		{"robbed", "stolen", false, true},
		{"robbed", "west", false, true},
		{"robbed", "", false, true},
		{"gone", "gone", true, false},
		{"gone", "stolen", false, true},
		{"gone", "", false, false}, // as release 0.8 has stored it
	} {
		o := policyOf(c.writer)
		if c.key != "" {
			o = must.Get(Sign(o, cas[c.key]))
		}
		if v := (&Verifier{Keys: keys}); v.HaveSigned(&o) != c.valid || v.MayBeForged(&o) != c.mayBeForged {
			t.Errorf("%+v: got %t and %t", c, v.HaveSigned(&o), v.MayBeForged(&o))
		}
	}
}
