package bundle

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spiffe/go-spiffe/v2/bundle/spiffebundle"
	"github.com/spiffe/go-spiffe/v2/spiffeid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

func sample(sequence uint64) Bundle {
	root := must.Get(identity.NewRoot("partner.example", time.Now())).Certificate
	return Bundle{Sequence: sequence, Refresh: time.Minute, Roots: []*x509.Certificate{root}, JWTKeys: []JWTKey{{"one", must.Get(identity.NewKey()).Public()}}}
}

func TestTheFormatIsSPIFFEs(t *testing.T) {
	b := sample(7)
	text := must.Get(b.MarshalJSON())
	theirs := must.Get(spiffebundle.Parse(spiffeid.RequireTrustDomainFromString("partner.example"), text))
	sequence, _ := theirs.SequenceNumber()
	hint, _ := theirs.RefreshHint()
	if sequence != 7 || hint != time.Minute || !theirs.HasX509Authority(b.Roots[0]) || !theirs.HasJWTAuthority("one") {
		t.Errorf("go-spiffe reads something else of %s", text)
	}
	if again := must.Get(must.Get(Parse(must.Get(theirs.Marshal()))).MarshalJSON()); !bytes.Equal(again, text) {
		t.Errorf("expected %s back, found %s", text, again)
	}
	var d document[map[string]any]
	if err := json.Unmarshal(text, &d); err != nil || d.Keys[1]["use"] != "x509-svid" || d.Keys[1]["kid"] != nil || len(d.Keys[1]["x5c"].([]any)) != 1 {
		t.Errorf("expected a root without a kid and with one x5c, found %s", text)
	}
	if text := string(must.Get(b.JWKS())); strings.Contains(text, "x509") || !strings.Contains(text, `"use":"jwt-svid"`) {
		t.Errorf("expected JWT keys alone, found %s", text)
	}
	if text := string(must.Get(b.OpenIDKeys())); strings.Contains(text, "svid") || !strings.Contains(text, `"use":"sig"`) || !strings.Contains(text, `"alg":"RS256"`) {
		t.Errorf("expected use and alg as OpenID has them, found %s", text)
	}
	if text := string(must.Get(Bundle{}.MarshalJSON())); text != `{"keys":[]}` {
		t.Errorf("expected an empty list, found %s", text)
	}
}

func TestWhatIsSkippedAndWhatIsRefused(t *testing.T) {
	var d document[json.RawMessage]
	if err := json.Unmarshal(must.Get(sample(1).MarshalJSON()), &d); err != nil {
		t.Fatal(err)
	}
	jwt, root := string(d.Keys[0]), string(d.Keys[1])
	keys := func(all ...string) string { return `{"keys":[` + strings.Join(all, ",") + `]}` }
	for file, want := range map[string]string{
		keys(root, root, jwt): "1 1 0s",
		keys(root, `{"use":"x509-svid","kty":"ML-DSA"}`, `{"use":"other","kty":"EC"}`, `{}`): "1 0 0s",
		keys(strings.Replace(jwt, "jwt-svid", "x509-svid", 1)):                               "0 0 0s",
		"\ufeff" + keys(root) + "\r\n":                                                       "1 0 0s",
		string(identity.PEM(sample(1).Roots[0].Raw)):                                         "1 0 0s",
		`{"keys":[],"spiffe_refresh_hint":9223372036854775807,"later":1}`:                    "0 0 24h",
		`{"keys":[],"spiffe_refresh_hint":-1}`:                                               "0 0 0s",
		keys(jwt, jwt):                                                                       "key 2 of the bundle: expected a unique kid",
		keys(strings.Replace(jwt, `"one"`, `""`, 1)):                                         "expected a unique kid",
		`{"error":"not found"}`:                                                              `without "keys"`,
		"<html>":                                                                             "expected a SPIFFE bundle",
		strings.Repeat(" ", MaxDocument+1):                                                   "at most",
	} {
		b, err := Parse([]byte(file))
		if got := fmt.Sprint(len(b.Roots), len(b.JWTKeys), b.Refresh, err); !strings.Contains(got, want) {
			t.Errorf("%.80s: expected %q, found %q", file, want, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(must.Get(sample(1).MarshalJSON()))
	f.Fuzz(func(t *testing.T, file []byte) {
		b, err := Parse(file)
		if err != nil {
			return
		}
		if text, err := b.MarshalJSON(); err == nil && !bytes.Equal(must.Get(must.Get(Parse(text)).MarshalJSON()), text) {
			t.Errorf("%s is not read back as it was written", text)
		}
	})
}

func TestWorkloadsGetTheNewestBundleOfAnyRegion(t *testing.T) {
	version, now := catalog.ObjectVersion{Generation: 2}, time.Now()
	object := func(key catalog.ObjectKey, spec any) *catalog.Object {
		return &catalog.Object{ObjectKey: key, Version: version, Spec: must.Get(json.Marshal(spec))}
	}
	fetched := func(sequence uint64, at time.Time) Fetched {
		return Fetched{For: version, Bundle: new(sample(sequence)), At: at}
	}
	outdated, failing := fetched(9, now), Fetched{For: version, Error: "refused", Since: now}
	outdated.For.Generation--
	for name, c := range map[string]struct {
		east, west Fetched
		regions    []string
		want       string
		fails      bool
	}{
		"the higher sequence":              {east: fetched(7, now.Add(-time.Hour)), west: fetched(6, now), want: "east"},
		"the later one without a sequence": {east: fetched(0, now.Add(-time.Hour)), west: fetched(0, now), want: "west"},
		"none below the given one":         {east: fetched(4, now), west: failing, want: "given"},
		"none from before it was given":    {east: outdated, west: failing, want: "given", fails: true},
		"none of a removed region":         {east: fetched(7, now), west: fetched(6, now), regions: []string{"west"}, want: "west"},
	} {
		given := sample(5)
		if c.regions == nil {
			c.regions = []string{"east", "west"}
		}
		all := ForeignOf("own.example", []*catalog.Object{
			object(FetchedKey("partner.example", "east"), c.east), object(FetchedKey("partner.example", "west"), c.west),
			object(catalog.ObjectKey{Kind: KindTrustDomain, Name: "own.example"}, Partner{Bundle: sample(1)}),
			object(catalog.ObjectKey{Kind: KindTrustDomain, Name: "partner.example"}, Partner{Bundle: given}),
		}, c.regions)
		want := map[string]*Bundle{"given": &given, "east": c.east.Bundle, "west": c.west.Bundle}[c.want]
		if why, _ := all[0].Fault(); len(all) != 1 || !all[0].Bundle.Roots[0].Equal(want.Roots[0]) || (why != "") != c.fails {
			t.Errorf("%s: expected the one of %s, found sequence %d, and %q", name, c.want, all[0].Bundle.Sequence, why)
		}
	}
}

func TestIssuers(t *testing.T) {
	for issuer, valid := range map[string]bool{
		"https://id.example": true, "https://id.example:8443/prod": true,
		"https://id.example/": false, "http://id.example": false, "id.example": false, "https://id.example?a": false, "https://jo@id.example": false,
	} {
		if err := ValidateIssuer(issuer); (err == nil) != valid {
			t.Errorf("%s: found %v", issuer, err)
		}
	}
}
