package identity

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/test/support/must"
)

// successors returns a chain of new roots, and the succession that each root has signed for the next.
func successors(t *testing.T, first *Root, n int) (roots []*Root, chain []Succession) {
	for roots = []*Root{first}; len(chain) < n; {
		next := must.Get(NewRoot(td, start))
		chain = append(chain, must.Get(roots[len(chain)].NameSuccessor(next.KeyID())))
		roots = append(roots, next)
	}
	return roots, chain
}

// The root has been rotated three times, and each root has signed a succession that names the next. A client that pins the
// first root trusts the last only through an unbroken chain of valid successions, without a withdrawn (compromised) root.
func TestOldPinLeadsToTheNewestRoot(t *testing.T) {
	roots, chain := successors(t, newWorld(t, start).root, 3)
	forged := slices.Clone(chain[:1])
	forged[0].To = roots[3].KeyID()
	for name, c := range map[string]struct {
		Lineage
		leads bool
	}{
		"all successions":             {Lineage{Successions: chain}, true},
		"a missing succession":        {Lineage{Successions: []Succession{chain[0], chain[2]}}, false},
		"a forged succession":         {Lineage{Successions: forged}, false},
		"a withdrawn root in between": {Lineage{Successions: chain, Withdrawn: []KeyID{roots[1].KeyID()}}, false},
	} {
		oldest, newest := roots[0].KeyID(), roots[3].KeyID()
		if got := c.Leads([]KeyID{oldest}, newest); got != c.leads {
			t.Errorf("%s: the oldest pin leads to the newest root: got %v, want %v", name, got, c.leads)
		}
		if c.Leads([]KeyID{newest}, oldest) {
			t.Errorf("%s: the newest pin must not lead back to the oldest root", name)
		}
	}
	if bytes.Equal(roots[0].Certificate.RawSubject, roots[1].Certificate.RawSubject) {
		t.Error("two roots share a subject")
	}
}

// The verifier knows only roots[0], and gets a list that roots[3] has signed three rotations later.
func TestVerifierFollowsTheRootsItMissed(t *testing.T) {
	w := newWorld(t, start)
	roots, chain := successors(t, w.root, 3)
	w.list.Sequence = 9 // any higher sequence
	w.list.Roots = [][]byte{roots[2].Certificate.Raw, roots[3].Certificate.Raw}
	list := must.Get(roots[3].SignList(w.list))
	// Without the successions, nothing connects the signer with the known root.
	_, err := w.verifier.Learn(list, must.Get(roots[3].SignLineage(Lineage{Version: 1})))
	wantIs(t, err, ErrUntrustedList)
	lineage := must.Get(roots[3].SignLineage(Lineage{Version: 1, Successions: chain, Retired: []KeyID{roots[2].KeyID()}}))
	if _, err := w.verifier.Learn(list, lineage); err != nil {
		t.Fatalf("expected the list to be accepted with the successions, found %v", err)
	}

	// After a restart, the verifier still knows that roots[2] is retired.
	file := filepath.Join(t.TempDir(), "list")
	must.OK(t, w.verifier.SaveList(file))
	w.list.Sequence++
	_, err = must.Get(LoadVerifier(td, file)).Update(must.Get(roots[2].SignList(w.list)))
	wantIs(t, err, ErrUntrustedList) // the signer is still in the list, but is retired
}

// A verifier normally refuses a trust list with a lower sequence number than its current one. Once the root that signed the current
// list is retired, a list of the active root wins even with a lower number. Here the old root has signed 9, and its successor 8.
func TestListOfTheActiveRootReplacesThatOfARetiredOne(t *testing.T) {
	w := newWorld(t, start)
	roots, chain := successors(t, w.root, 1)
	old, active := roots[0], roots[1]
	w.list.Roots = [][]byte{old.Certificate.Raw, active.Certificate.Raw}
	offer := func(signer *Root, sequence uint64) error {
		w.list.Sequence = sequence
		_, err := w.verifier.Update(must.Get(signer.SignList(w.list)))
		return err
	}
	must.OK(t, offer(old, 9))
	wantIs(t, offer(active, 8), ErrStaleList)

	// The verifier learns a lineage that retires the old root, without a new trust list.
	lineage := must.Get(active.SignLineage(Lineage{Version: 1, Successions: chain, Retired: []KeyID{old.KeyID()}}))
	must.Get(w.verifier.Learn(nil, lineage))
	must.OK(t, offer(active, 8))

	// From now on, neither root can replay an earlier list.
	wantIs(t, offer(active, 7), ErrStaleList)
	wantIs(t, offer(old, 9), ErrUntrustedList)
}

// A new root that lives for one hour is asked to certify an existing CA for two, and must limit that to its own lifetime. A leaf
// that the CA issued earlier must verify under the new root, even after Prolong has renewed the root's certificate.
func TestLeavesStayValidUnderARecertifiedCA(t *testing.T) {
	w := newWorld(t, start)
	leaf := w.replica(w.west, "a", time.Hour).Chain()[0]
	next := must.Get(NewRootFor(td, time.Hour, start))
	ca := must.Get(next.Recertify(w.west.Certificate, 2*time.Hour, start))
	prolonged := must.Get(next.Prolong(RootTTL, start))
	pins := Pins{TrustDomain: td, Roots: []KeyID{next.KeyID()}}
	if _, err := pins.VerifyChain([][]byte{leaf, ca.Raw, prolonged.Certificate.Raw}); err != nil {
		t.Fatalf("expected the old leaf to be valid under the new root, found %v", err)
	}
	if ca.NotAfter.After(next.Certificate.NotAfter) {
		t.Error("the CA must not outlive its root")
	}
	if !bytes.Equal(ca.SubjectKeyId, w.west.Certificate.SubjectKeyId) {
		t.Error("the CA must keep its key identifier")
	}
}

type watchedConn struct{ closed bool }

func (c *watchedConn) Close() error { c.closed = true; return nil }

func peerOf(t *testing.T, s *Source) tls.ConnectionState {
	return tls.ConnectionState{PeerCertificates: must.Get(ParseCertificates(s.Chain()))}
}

// A connection from us-west stays open when that region's CA is replaced. Any later revocation in us-west closes it, even of an
// unrelated key, because that might be the peer's new key. A revocation in another region does not.
func TestConnectionOutlivesItsCAUntilARevocation(t *testing.T) {
	w := newWorld(t, start)
	guard, conn := NewGuard(w.verifier), &watchedConn{}
	defer guard.Close()
	guard.Track(conn, peerOf(t, w.replica(w.west, "a", time.Hour)))
	w.reviseList(func(l *List) { l.Intermediates[0] = listed(w.intermediate(w.root, "us-west", 1)) })
	for _, region := range []string{"asia-east", "us-west"} {
		w.reviseList(func(l *List) { l.Revoked = append(l.Revoked, Revocation{KeyID: KeyID{1}, Region: region}) })
		if conn.closed != (region == "us-west") {
			t.Errorf("after a revocation in %s: closed is %v, expected true only for us-west", region, conn.closed)
		}
	}
}

// The guard closes the connections of revoked peers. It must notice a revocation even if the trust list does not get longer. That
// happens after a takeover, when a revocation arrives outside the list, or in a list that lacks an earlier one.
func TestGuardClosesAConnectionAfterAnyNewRevocation(t *testing.T) {
	for name, revoke := range map[string]func(*world, Revocation){
		"outside the list":    func(w *world, r Revocation) { w.verifier.AlsoRevoke([]Revocation{r}) },
		"in place of another": func(w *world, r Revocation) { w.reviseList(func(l *List) { l.Revoked = []Revocation{r} }) },
	} {
		w := newWorld(t, start)
		// This is the earlier revocation, of an unrelated key.
		w.reviseList(func(l *List) { l.Revoked = []Revocation{{KeyID: KeyID{1}, Region: "us-west"}} })
		guard, conn := NewGuard(w.verifier), &watchedConn{}
		peer := peerOf(t, w.replica(w.west, "a", time.Hour))
		guard.Track(conn, peer)
		revoke(w, Revocation{KeyID: CertKeyID(peer.PeerCertificates[0]), Region: "us-west"})
		if !conn.closed {
			t.Errorf("%s: the connection of the revoked peer is still open", name)
		}
		guard.Close()
	}
}

// This clock is an hour behind, so the peer's new certificate is not valid yet. The error must state the measured clock skew.
func TestHandshakeNamesTheMeasuredSkew(t *testing.T) {
	w := newWorld(t, start)
	behind := TLS{
		Verifier: w.verifier,
		Now:      func() time.Time { return start.Add(-time.Hour) },
		Skew:     func(id ID) (time.Duration, bool) { return time.Hour, id.Name == "a" },
	}
	err := behind.verify(peerOf(t, w.replica(w.west, "a", time.Hour)), AllowReplica(td))
	const want = "the peer's clock was measured to be 1h0m0s ahead"
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("expected %q, found %v", want, err)
	}
}

// Replacing a key has three steps: store the next key, store its certificate, and rename the key. The test reopens the directory
// after each of the first two, as after a crash. OpenSource must find the key that fits the stored certificate.
func TestKeyReplacementSurvivesCrashes(t *testing.T) {
	w, dir := newWorld(t, start), t.TempDir()
	s := must.Get(OpenSource(dir))
	w.certify(s, w.west, "a", time.Hour, start)
	next := must.Get(s.NextKey())
	checkReopensWith := func(when string, key crypto.Signer) {
		if s := must.Get(OpenSource(dir)); checkPair(s.Leaf(), key) != nil || checkPair(s.Leaf(), s.Signer()) != nil {
			t.Errorf("%s: the reopened source has the wrong key", when)
		}
	}
	checkReopensWith("before the certificate", s.Signer())
	chain := must.Get(w.west.SignReplica(ReplicaRequest{Name: "a", PublicKey: next.Public()}, start))
	must.OK(t, files.Replace(filepath.Join(dir, svidFile), PEM(chain...), 0o600))
	checkReopensWith("after the certificate", next)
	checkReopensWith("at the start after that", next)
	_, err := os.Stat(filepath.Join(dir, nextKeyFile))
	wantIs(t, err, fs.ErrNotExist)
}

// A verifier that trusts no root must accept no lineage, even a correctly signed one.
func FuzzLineage(f *testing.F) {
	root, err := NewRoot(td, start)
	if err != nil {
		f.Fatal(err)
	}
	succession, _ := root.NameSuccessor(KeyID{1})
	signed, _ := root.SignLineage(Lineage{Version: 1, Successions: []Succession{succession}, Bridges: [][]byte{root.Certificate.Raw}})
	f.Add(signed)
	f.Fuzz(func(t *testing.T, signed []byte) {
		if changed, _ := NewVerifier(td).Learn(nil, signed); changed {
			t.Error("a verifier that knows no root has taken a lineage")
		}
	})
}
