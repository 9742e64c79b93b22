package identity

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/test/support/must"
)

// The trust list has the CAs w.west and w.east, so their certificates are accepted with the ID in the leaf. forge signs a leaf for
// replica a of us-west, after applying the given change to it.
func TestVerifierAcceptsWhatTheListAllows(t *testing.T) {
	w := newWorld(t, start)
	key := must.Get(NewKey())
	operator := must.Get(w.east.SignOperator(OperatorRequest{Name: "jo.doe", PublicKey: key.Public()}, start))
	cases := map[string]struct {
		raw  [][]byte
		want ID
	}{
		"a replica":              {w.replica(w.west, "a", defaultTTL).Chain(), ReplicaID(td, "us-west", "a")},
		"a chain without root":   {w.replica(w.west, "b", defaultTTL).Chain()[:2], ReplicaID(td, "us-west", "b")},
		"an operator":            {operator, OperatorID(td, "jo.doe")},
		"a workload":             {w.forge(w.west, withID("/ns/shop/sa/web")), WorkloadID(td, "shop", "web")},
		"a leaf without any EKU": {w.forge(w.west, func(c *x509.Certificate) { c.ExtKeyUsage = nil }), ReplicaID(td, "us-west", "a")},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			got := must.Get(w.verifier.VerifyChain(c.raw, start))
			if got != c.want {
				t.Fatalf("expected %s, found %s", c.want, got)
			}
		})
	}
}

func withID(path string) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.URIs = []*url.URL{{Scheme: "spiffe", Host: td, Path: path}} }
}

// The trusted CA of us-west signs a leaf with one defect. The verifier must refuse it, and name the defect.
func TestVerifierRefusesEachBadLeaf(t *testing.T) {
	cases := map[string]struct {
		change func(*x509.Certificate)
		want   string
	}{
		"no URI SAN": {change: func(c *x509.Certificate) { c.URIs = nil }, want: "exactly one URI SAN, found 0"},
		"two URI SANs": {
			change: func(c *x509.Certificate) { c.URIs = append(c.URIs, OperatorID(td, "jo").URL()) },
			want:   "exactly one URI SAN, found 2",
		},
		"not SPIFFE": {
			change: func(c *x509.Certificate) { c.URIs[0] = &url.URL{Scheme: "https", Host: td, Path: "/operator/jo"} },
			want:   "SPIFFE ID",
		},
		"root path":      {change: withID(""), want: "needs a path"},
		"unknown path":   {change: withID("/elsewhere"), want: "expected the path"},
		"foreign domain": {change: func(c *x509.Certificate) { c.URIs[0].Host = "evil.example" }, want: "signed by trust domain"},
		"other region":   {change: withID("/federator/asia-east/a"), want: "which may sign its own replicas only"},
		"a CA":           {change: func(c *x509.Certificate) { c.IsCA = true }, want: "must not be a CA"},
		"no KeyUsage":    {change: func(c *x509.Certificate) { c.KeyUsage = 0 }, want: "no critical KeyUsage"},
		"KeyUsage not critical": {
			change: func(c *x509.Certificate) {
				c.KeyUsage = 0
				c.ExtraExtensions = []pkix.Extension{{Id: oidKeyUsage, Value: []byte{3, 2, 7, 0x80}}} // DER for digitalSignature
			},
			want: "no critical KeyUsage",
		},
		"KeyUsage signs certificates": {
			change: func(c *x509.Certificate) { c.KeyUsage |= x509.KeyUsageCertSign },
			want:   "without keyCertSign",
		},
		"KeyUsage signs CRLs": {
			change: func(c *x509.Certificate) { c.KeyUsage |= x509.KeyUsageCRLSign },
			want:   "without keyCertSign",
		},
		"KeyUsage without signature": {
			change: func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageKeyAgreement },
			want:   "expected digitalSignature",
		},
		"EKU without client": {
			change: func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] },
			want:   "serverAuth and clientAuth",
		},
		"EKU for e-mail only": {
			change: func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageEmailProtection} },
			want:   "serverAuth and clientAuth",
		},
		"unknown critical extension": {
			change: func(c *x509.Certificate) {
				c.ExtraExtensions = []pkix.Extension{{Id: []int{1, 2, 3, 4}, Critical: true, Value: []byte{5, 0}}}
			},
			want: "unhandled critical extension",
		},
	}
	w := newWorld(t, start)
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			_, err := w.verifier.VerifyChain(w.forge(w.west, c.change), start)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("expected %q, found %v", c.want, err)
			}
		})
	}
}

// The trust list has the CAs of us-west (w.west) and asia-east (w.east). Each chain has one defect, which the error must name.
func TestVerifierRefusesEachBadChain(t *testing.T) {
	w := newWorld(t, start)
	good := w.replica(w.west, "a", defaultTTL).Chain() // leaf, intermediate and root
	foreign := newWorld(t, start)
	unlisted := w.intermediate(w.root, "us-west", 7)  // a new CA, for epoch 7
	mislisted := w.intermediate(w.root, "us-west", 9) // the list will name another region for its key
	w.reviseList(func(l *List) {
		l.Intermediates = append(l.Intermediates, ListedIntermediate{Region: "asia-east", Epoch: 9, KeyID: mislisted.KeyID()})
	})
	// The root signs this leaf directly, which would bypass the list of intermediates.
	direct := must.Get(sign(leafTemplate(ReplicaID(td, "us-west", "a"), nil, nil, start, time.Hour), w.root.Certificate,
		must.Get(NewKey()).Public(), w.root.key))
	cases := map[string]struct {
		raw  [][]byte
		want string
	}{
		"nothing":                         {nil, "chain of 0"},
		"the leaf alone":                  {good[:1], "chain of 1"},
		"too long":                        {append(good[:3:3], good[2]), "chain of 4"},
		"garbage":                         {[][]byte{{1}, {2}}, "parse certificate"},
		"an oversized certificate":        {[][]byte{make([]byte, maxCertificate+1), good[1]}, "expected at most"},
		"the wrong intermediate":          {[][]byte{good[0], w.east.Certificate.Raw}, "which may sign its own replicas only"},
		"a leaf as intermediate":          {[][]byte{good[0], good[0]}, "may not sign"},
		"the root as intermediate":        {[][]byte{direct.Raw, good[2]}, "names no region"},
		"a leaf signed by the root":       {[][]byte{direct.Raw, good[1]}, "not signed by the intermediate"},
		"another federation, same names":  {foreign.replica(foreign.west, "a", defaultTTL).Chain(), "not in the trust list"},
		"an intermediate not in the list": {w.replica(unlisted, "a", defaultTTL).Chain(), "not in the trust list"},
		"a region other than the list's":  {w.replica(mislisted, "a", defaultTTL).Chain(), "the trust list says asia-east"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			_, err := w.verifier.VerifyChain(c.raw, start)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("expected %q, found %v", c.want, err)
			}
		})
	}
}

func TestListedKeyUnderAnUnknownRootIsRefused(t *testing.T) {
	w := newWorld(t, start)
	// The same intermediate key, certified by another root of the same name.
	other := must.Get(NewRoot(td, start))
	cert := must.Get(other.SignIntermediate("us-west", 1, w.west.key.Public(), IntermediateTTL, start))
	twin := must.Get(OpenIntermediate(cert.Raw, other.Certificate.Raw, must.Get(w.west.MarshalKey())))
	_, err := w.verifier.VerifyChain(w.replica(twin, "a", defaultTTL).Chain(), start)
	if err == nil || !strings.Contains(err.Error(), "none of the trusted roots") {
		t.Fatalf("expected a refusal because of the unknown root, found %v", err)
	}
}

// A revocation rejects the chains that match all of the fields that it sets. There are two replicas under the CA of us-west,
// which has epoch 1, and one under that of asia-east.
func TestRevocationMatching(t *testing.T) {
	base := newWorld(t, start)
	westA := base.replica(base.west, "a", defaultTTL)
	westB := base.replica(base.west, "b", defaultTTL)
	eastA := base.replica(base.east, "a", defaultTTL)
	aID := ReplicaID(td, "us-west", "a").String()
	cases := map[string]struct {
		revocation                               Revocation
		rejectsWestA, rejectsWestB, rejectsEastA bool // whether each certificate is rejected
	}{
		"a leaf's key":            {revocation: Revocation{KeyID: CertKeyID(westA.Leaf())}, rejectsWestA: true},
		"an intermediate's key":   {revocation: Revocation{KeyID: base.west.KeyID()}, rejectsWestA: true, rejectsWestB: true},
		"a leaf's serial":         {revocation: Revocation{Serial: Serial(westB.Leaf())}, rejectsWestB: true},
		"an intermediate serial":  {revocation: Revocation{Serial: Serial(base.east.Certificate)}, rejectsEastA: true},
		"an ID":                   {revocation: Revocation{ID: aID}, rejectsWestA: true},
		"an ID and its serial":    {revocation: Revocation{ID: aID, Serial: Serial(westA.Leaf())}, rejectsWestA: true},
		"an ID and other serial":  {revocation: Revocation{ID: aID, Serial: Serial(westB.Leaf())}},
		"a region and its epoch":  {revocation: Revocation{Region: "us-west", Epoch: 1}, rejectsWestA: true, rejectsWestB: true},
		"a region, another epoch": {revocation: Revocation{Region: "us-west", Epoch: 5}},
		"a region in every epoch": {revocation: Revocation{Region: "asia-east"}, rejectsEastA: true},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			v := NewVerifier(td, base.root.Certificate)
			l := base.list
			tc.revocation.Reason, tc.revocation.At = "stolen laptop", start
			l.Revoked = []Revocation{tc.revocation}
			must.Get(v.Update(must.Get(base.root.SignList(l))))
			for i, s := range []*Source{westA, westB, eastA} {
				_, err := v.VerifyChain(s.Chain(), start)
				want := []bool{tc.rejectsWestA, tc.rejectsWestB, tc.rejectsEastA}[i]
				if want != errors.Is(err, ErrRevoked) || !want && err != nil {
					t.Errorf("replica %d: expected refused=%v, found %v", i, want, err)
				}
			}
		})
	}
}

// The certificate is issued at start, 03:04:05, for an hour. It is backdated by five minutes, so it is valid from 02:59:05 to 04:04:05.
func TestTimeErrorNamesBothClocks(t *testing.T) {
	w := newWorld(t, start)
	raw := w.replica(w.west, "a", time.Hour).Chain()
	cases := map[string]struct {
		now   time.Time
		apart time.Duration
		want  string
	}{
		"our clock is behind": {
			now:   start.Add(-time.Hour),
			apart: 55 * time.Minute, // an hour, less the backdating
			want: "certificate of spiffe://acme.example/federator/us-west/a is valid from 2030-01-02T02:59:05Z to 2030-01-02T04:04:05Z, " +
				"but this clock reads 2030-01-02T02:04:05Z: the two clocks are at least 55m0s apart; check NTP on both machines",
		},
		"it has expired": {
			now:   start.Add(110 * time.Minute),
			apart: 50 * time.Minute,
			want:  "it expired 50m0s ago: either it was not renewed, or the two clocks are at least 50m0s apart",
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			_, err := w.verifier.VerifyChain(raw, c.now)
			var te *TimeError
			if !errors.As(err, &te) || te.Apart() != c.apart || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("expected %q, found %v", c.want, err)
			}
			// Only the time is wrong, so the chain is still trusted.
			must.Get(w.verifier.VerifyTrust(raw))
		})
	}
}

func TestVerifierRejectsAllPeersWithoutList(t *testing.T) {
	w := newWorld(t, start)
	_, err := NewVerifier(td, w.root.Certificate).VerifyChain(w.replica(w.west, "a", defaultTTL).Chain(), start)
	wantIs(t, err, ErrNoList)
}

// After the verifier has taken a second trust list, the same list changes nothing. It rejects an older list, a different list
// with the same sequence, and a newer list from an unknown root.
func TestListIsReplacedOnlyByANewerOneFromAKnownRoot(t *testing.T) {
	w := newWorld(t, start)
	first := w.verifier.Signed()
	changes := 0
	cancel := w.verifier.OnChange(func() { changes++ })
	second := w.reviseList(func(l *List) { l.Revoked = []Revocation{{ID: OperatorID(td, "jo").String(), At: start}} })
	if changed, err := w.verifier.Update(second); changed || err != nil {
		t.Fatalf("the same list again: changed=%v, %v", changed, err)
	}
	if changed, err := w.verifier.Update(must.Get(w.root.SignList(w.list))); changed || err != nil {
		t.Fatalf("the same list signed again: changed=%v, %v", changed, err)
	}
	_, err := w.verifier.Update(first)
	wantIs(t, err, ErrStaleList)

	sameSequence := w.list
	sameSequence.Revoked = nil
	_, err = w.verifier.Update(must.Get(w.root.SignList(sameSequence)))
	wantIs(t, err, ErrListConflict)

	foreign := newWorld(t, start)
	_, err = w.verifier.Update(foreign.reviseList(func(l *List) { l.Sequence = 99 }))
	wantIs(t, err, ErrUntrustedList)

	// Only the second list has notified the watcher. A change after cancel does not.
	cancel()
	w.reviseList(func(*List) {})
	if changes != 1 {
		t.Fatalf("expected one change notification, found %d", changes)
	}
}

// A rotation first lists the new root beside the old one, so that the chains of both are valid. Then it drops the old root.
func TestRootRotationRejectsNoPeer(t *testing.T) {
	w := newWorld(t, start)
	old := w.replica(w.west, "a", defaultTTL).Chain()
	next := must.Get(NewRoot(td, start))
	nextWest := w.intermediate(next, "us-west", 1)
	w.reviseList(func(l *List) {
		l.Roots = append(l.Roots, next.Certificate.Raw)
		l.Intermediates = append(l.Intermediates, listed(nextWest))
	})
	renewed := w.replica(nextWest, "a", defaultTTL).Chain()
	for _, raw := range [][][]byte{old, renewed} {
		if _, err := w.verifier.VerifyChain(raw, start); err != nil {
			t.Fatalf("expected both chains to be valid while both roots are listed, found %v", err)
		}
	}
	w.root = next
	w.reviseList(func(l *List) {
		l.Roots = [][]byte{next.Certificate.Raw}
		l.Intermediates = []ListedIntermediate{listed(nextWest)}
	})
	if _, err := w.verifier.VerifyChain(renewed, start); err != nil {
		t.Fatalf("expected the renewed chain to stay valid, found %v", err)
	}
	if _, err := w.verifier.VerifyChain(old, start); err == nil {
		t.Fatal("a chain to the dropped root was accepted")
	}
}

func TestListSurvivesARestart(t *testing.T) {
	w := newWorld(t, start)
	path := filepath.Join(t.TempDir(), "trust.json")
	must.OK(t, w.verifier.SaveList(path))
	v := must.Get(LoadVerifier(td, path))
	if _, err := v.VerifyChain(w.replica(w.west, "a", defaultTTL).Chain(), start); err != nil {
		t.Fatalf("expected the loaded verifier to accept a replica, found %v", err)
	}
	if _, err := LoadVerifier("other.example", path); err == nil {
		t.Fatal("the list of another trust domain was loaded")
	}
	must.OK(t, files.Replace(path, w.verifier.Signed()[:100], 0o600))
	if _, err := LoadVerifier(td, path); err == nil || !strings.Contains(err.Error(), "join again") {
		t.Fatalf("expected advice for a truncated list, found %v", err)
	}
}

// A joining replica knows only the root's key (the pin), and its clock may be wrong. VerifyChain therefore checks all but the
// validity period, which it leaves to CheckTime.
func TestPinsVerifyServerRegardlessOfClock(t *testing.T) {
	w := newWorld(t, start)
	raw := w.replica(w.west, "a", time.Hour).Chain()
	pins := Pins{TrustDomain: td, Roots: []KeyID{w.root.KeyID()}}
	p := must.Get(pins.VerifyChain(raw))
	if p.ID != ReplicaID(td, "us-west", "a") || !p.Root.Equal(w.root.Certificate) || !p.NotAfter.Equal(start.Add(time.Hour)) {
		t.Fatalf("expected us-west/a under the pinned root, valid for an hour; found %+v", p)
	}
	must.OK(t, p.CheckTime(start))
	var te *TimeError
	if err := p.CheckTime(start.Add(3 * time.Hour)); !errors.As(err, &te) || te.Apart() != 2*time.Hour {
		t.Fatalf("expected a TimeError two hours after the expiry, found %v", err)
	}

	// Everything else is still verified. A chain is the leaf, the region's CA and the root. The impostor has a root of its own.
	impostor := newWorld(t, start)
	fake := impostor.replica(impostor.west, "a", defaultTTL).Chain()
	operator := must.Get(w.west.SignOperator(OperatorRequest{Name: "jo", PublicKey: must.Get(NewKey()).Public()}, start))
	refused := map[string]struct {
		pins Pins
		raw  [][]byte
		want string
	}{
		"no pin":                               {Pins{TrustDomain: td}, raw, "without a pin"},
		"no root sent":                         {pins, raw[:2], "did not send its root"},
		"another root":                         {pins, fake, "does not belong to the pinned federation"},
		"a foreign chain with the pinned root": {pins, [][]byte{fake[0], fake[1], raw[2]}, "none of the trusted roots"},
		"another domain":                       {Pins{TrustDomain: "b.example", Roots: pins.Roots}, raw, "expected trust domain b.example"},
		"not a replica":                        {pins, operator, "expected a replica"},
		"another region leaf":                  {pins, w.forge(w.west, withID("/federator/asia-east/a")), "its own replicas only"},
	}
	for name, c := range refused {
		t.Run(name, func(t *testing.T) {
			if _, err := c.pins.VerifyChain(c.raw); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("expected %q, found %v", c.want, err)
			}
		})
	}
}
