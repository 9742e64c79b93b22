package enroll_test

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/peertest"
)

// The server is a replica of us-west. Replica b joins that region, and gets a certificate that verifies under the returned trust
// list.
func TestJoinExistingRegion(t *testing.T) {
	w := newWorld(t)
	tok := w.issue(w.address)
	r := request(t, "us-west", "west-1", "b")
	got, err := joiner().Join(t.Context(), tok, r)
	if err != nil {
		t.Fatal(err)
	}
	if got.Founding || got.Epoch != 1 {
		t.Errorf("expected an admission to an existing region in epoch 1, found %+v", got)
	}
	if got := got.AuthorityRegion; got != "us-west" {
		t.Errorf("authority region: got %q, want us-west", got)
	}
	if got := got.Address; got != w.address {
		t.Errorf("address of the server: got %v, want %v", got, w.address)
	}
	if got := len(got.Directory); got != 1 {
		t.Errorf("known replicas: got %v, want 1", got)
	}
	v := identity.NewVerifier(peertest.TrustDomain, w.domain.Root.Certificate)
	if _, err := v.Update(got.TrustList); err != nil {
		t.Fatal(err)
	}
	if id, err := v.VerifyChain(got.Chain, time.Now()); err != nil || id.Name != "b" {
		t.Errorf("expected a chain for b, found %s, %v", id, err)
	}
}

// The first replica of eu-central joins through a server in us-west. It gets a CA certificate for its new region that matches
// its key.
func TestJoinCreatesNewRegion(t *testing.T) {
	w := newWorld(t)
	r := request(t, "eu-central", "eu-1", "a")
	got, err := joiner().Join(t.Context(), w.issue(w.address), r)
	if err != nil {
		t.Fatal(err)
	}
	der, err := identity.MarshalKey(r.IntermediateKey)
	if err != nil {
		t.Fatal(err)
	}
	ca, err := identity.OpenIntermediate(got.Intermediate, got.Roots[0], der)
	if err != nil || !got.Founding || ca.Region != "eu-central" {
		t.Errorf("expected a CA for eu-central, found %+v, %v", got, err)
	}
}

// The server admits a replica, but its first two responses are lost. Retries with the same key must succeed, even after the
// single-use token has expired, and must not add a second replica.
func TestJoinRetryGetsSameAdmission(t *testing.T) {
	w := newWorld(t)
	tok, r := w.issue(w.address), request(t, "us-west", "west-1", "b")
	w.responsesToDrop = 2
	if _, err := joiner().Join(t.Context(), tok, r); err != nil {
		t.Fatalf("expected a retry to succeed, found %v", err)
	}
	w.change(tok.ID, func(rec *enroll.TokenRecord) { rec.Expires = time.Now().Add(-time.Minute) })
	if _, err := joiner().Join(t.Context(), tok, r); err != nil {
		t.Errorf("a late repeat by the same key: %v", err)
	}
	if len(w.replicas) != 1 {
		t.Errorf("expected one replica, found %d", len(w.replicas))
	}
}

// Each case breaks one thing in a valid request of replica b to join cluster west-1 of us-west. The client must get the matching
// sentinel error, no replica may be admitted, and the token must not be used up.
func TestJoinRefusalsHaveDistinctErrorsAndChangeNothing(t *testing.T) {
	tests := []struct {
		name     string
		want     error
		wantText string
		set      func(*world, *token.Token, *enroll.Request)
	}{
		{
			name:     "unknown token",
			want:     enroll.ErrUnknownToken,
			wantText: "does not know",
			set:      func(_ *world, tok *token.Token, _ *enroll.Request) { tok.ID = "0123456789abcdef" },
		},
		{
			name:     "wrong secret",
			want:     enroll.ErrUnknownToken,
			wantText: "does not know",
			set:      func(_ *world, tok *token.Token, _ *enroll.Request) { tok.Secret[0] ^= 1 },
		},
		{
			name:     "expired",
			want:     enroll.ErrExpired,
			wantText: "it expired at",
			set: func(w *world, tok *token.Token, _ *enroll.Request) {
				w.change(tok.ID, func(r *enroll.TokenRecord) { r.Expires = time.Now().Add(-time.Second) })
			},
		},
		{
			name:     "reused",
			want:     enroll.ErrReused,
			wantText: "used already",
			set: func(w *world, tok *token.Token, _ *enroll.Request) {
				w.change(tok.ID, func(r *enroll.TokenRecord) { r.UsedBy = identity.KeyID{1} })
			},
		},
		{
			name:     "restricted",
			want:     enroll.ErrRestricted,
			wantText: `cluster "west-9"`,
			set: func(w *world, tok *token.Token, _ *enroll.Request) {
				w.change(tok.ID, func(r *enroll.TokenRecord) { r.Cluster = "west-9" })
			},
		},
		{
			name:     "name taken",
			want:     enroll.ErrNameTaken,
			wantText: "since noon", // the test backend's detail must reach the client
			set: func(w *world, _ *token.Token, r *enroll.Request) {
				w.replicas["us-west/b"] = catalog.Replica{Name: "b", PublicKey: []byte("another")}
			},
		},
		{
			name:     "cluster of another region",
			want:     enroll.ErrClusterOwned,
			wantText: "belongs to us-west",
			set:      func(_ *world, _ *token.Token, r *enroll.Request) { r.Replica.Region = "eu-central" },
		},
		{
			name:     "region removed",
			want:     enroll.ErrRegionRemoved,
			wantText: "was removed",
			set:      func(w *world, _ *token.Token, _ *enroll.Request) { w.fail = enroll.ErrRegionRemoved },
		},
		{
			name:     "wrong pin",
			want:     enroll.ErrWrongPin,
			wantText: "nothing secret was sent",
			set:      func(_ *world, tok *token.Token, _ *enroll.Request) { tok.Pins = []identity.KeyID{{1}} },
		},
		{
			name:     "wrong region in token",
			want:     enroll.ErrWrongPin,
			wantText: "asia-east",
			set:      func(_ *world, tok *token.Token, _ *enroll.Request) { tok.Region = "asia-east" },
		},
		{
			name:     "wrong trust domain",
			want:     enroll.ErrWrongPin,
			wantText: "evil.example",
			set:      func(_ *world, tok *token.Token, _ *enroll.Request) { tok.TrustDomain = "evil.example" },
		},
		{
			name:     "bad name",
			want:     enroll.ErrInvalid,
			wantText: "DNS label",
			set:      func(_ *world, _ *token.Token, r *enroll.Request) { r.Replica.Name = "Not A Label" },
		},
		{
			name:     "unreachable address",
			want:     enroll.ErrInvalid,
			wantText: "use an address that they can reach",
			set:      func(_ *world, _ *token.Token, r *enroll.Request) { r.Replica.PeerAddress = "0.0.0.0:7443" },
		},
	}
	w := newWorld(t)
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w.fail = nil
			w.replicas = map[string]catalog.Replica{}
			tok, r := w.issue(w.address), request(t, "us-west", "west-1", "b")
			tt.set(w, &tok, &r)
			before := w.tokens[tok.ID].UsedBy
			_, err := joiner().Join(t.Context(), tok, r)
			if !errors.Is(err, tt.want) || !strings.Contains(err.Error(), tt.wantText) {
				t.Fatalf("expected %q that says %q, found %v", tt.want, tt.wantText, err)
			}
			if w.admits != 0 || w.tokens[tok.ID].UsedBy != before {
				t.Error("the refused join admitted a replica or used up the token")
			}
		})
	}
}

// A token's address leads to a server whose root the token does not pin. The client must give up before it sends the join
// request.
func TestJoinSendsNoSecretToUnverifiedServer(t *testing.T) {
	impostor := newWorld(t) // a federation with the same names and another root
	honest := newWorld(t)
	tok := honest.issue(impostor.address)
	// Knowing the token's id must not help the impostor.
	impostor.tokens[tok.ID] = enroll.TokenRecord{}
	_, err := joiner().Join(t.Context(), tok, request(t, "us-west", "west-1", "b"))
	if !errors.Is(err, enroll.ErrWrongPin) {
		t.Fatalf("expected ErrWrongPin, found %v", err)
	}
	if strings.Contains(impostor.log.String(), tok.ID) || impostor.admits != 0 {
		t.Error("the evil server saw the request")
	}
}

// The token lists a closed port, a server of another federation, an HTTP server, and finally the right server.
func TestJoinTriesAddressesInTurn(t *testing.T) {
	w, impostor := newWorld(t), newWorld(t)
	tok := w.issue(closedPort(t), impostor.address, notFederator(t), w.address)
	got, err := joiner().Join(t.Context(), tok, request(t, "us-west", "west-1", "b"))
	if err != nil || got.Address != w.address {
		t.Fatalf("expected to join at the last address, found %+v, %v", got, err)
	}
}

// All three addresses of the token fail: a closed port, a server of another federation, and an HTTP server. The error must name
// each address with its reason.
func TestJoinReportsErrorOfEachAddress(t *testing.T) {
	w, impostor := newWorld(t), newWorld(t)
	closed, other := closedPort(t), notFederator(t)
	_, err := joiner().Join(t.Context(), w.issue(closed, impostor.address, other), request(t, "us-west", "west-1", "b"))
	if !errors.Is(err, enroll.ErrUnreachable) || !errors.Is(err, enroll.ErrWrongPin) {
		t.Errorf("expected both reasons, found %v", err)
	}
	for _, s := range []string{
		closed + ": ", "refused",
		impostor.address + ": ", "nothing secret was sent",
		other + ": ", "does not enrol",
	} {
		if !strings.Contains(err.Error(), s) {
			t.Errorf("expected %q in %v", s, err)
		}
	}
}

func closedPort(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// notFederator is a server that uses another protocol.
func notFederator(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

func TestJoinReportsClockSkewBeforeSendingSecret(t *testing.T) {
	for _, skew := range []time.Duration{time.Hour, -time.Hour, 48 * time.Hour} {
		w := newWorld(t)
		j := joiner()
		j.Now = func() time.Time { return time.Now().Add(-skew) } // the server is ahead by skew
		_, err := j.Join(t.Context(), w.issue(w.address), request(t, "us-west", "west-1", "b"))
		if !errors.Is(err, enroll.ErrClockSkew) || w.admits != 0 {
			t.Fatalf("skew %s: expected ErrClockSkew and no admission, found %v", skew, err)
		}
		if want := skew.Abs().String(); !strings.Contains(err.Error(), want) {
			t.Errorf("expected the skew %s to be named, found %v", want, err)
		}
	}
}

// Both clocks are 72 hours ahead. They agree with each other, but the server's certificate has expired.
func TestJoinReportsExpiredServerCertificate(t *testing.T) {
	later := func() time.Time { return time.Now().Add(72 * time.Hour) }
	w := newWorld(t, later)
	j := joiner()
	j.Now = later
	_, err := j.Join(t.Context(), w.issue(w.address), request(t, "us-west", "west-1", "b"))
	if !errors.Is(err, enroll.ErrClockSkew) || !strings.Contains(err.Error(), "not renewed") || w.admits != 0 {
		t.Errorf("expected the expired certificate to be named, found %v", err)
	}
}

// The client verifies the response even of an authenticated server. Each case corrupts one part of a valid response. Founding
// means that the replica creates its region, in which case the response must carry a CA certificate.
func TestJoinRejectsInvalidResponse(t *testing.T) {
	other := peertest.New(t)
	other.Region("us-west")
	tests := map[string]func(*world, *pb.EnrollResponse){
		"another region":        func(_ *world, r *pb.EnrollResponse) { r.Region = "eu-central" },
		"no epoch":              func(_ *world, r *pb.EnrollResponse) { r.Epoch = 0 },
		"no chain":              func(_ *world, r *pb.EnrollResponse) { r.SvidChain = nil },
		"garbage chain":         func(_ *world, r *pb.EnrollResponse) { r.SvidChain = [][]byte{{1}, {2}} },
		"no trust list":         func(_ *world, r *pb.EnrollResponse) { r.TrustList = nil },
		"another's trust list":  func(_ *world, r *pb.EnrollResponse) { r.TrustList = other.List() },
		"founding without a CA": func(_ *world, r *pb.EnrollResponse) { r.Founding = true },
		"founding with a leaf":  func(_ *world, r *pb.EnrollResponse) { r.Founding, r.Intermediate = true, r.SvidChain[0] },
		"a chain of another key": func(w *world, r *pb.EnrollResponse) {
			r.SvidChain = w.domain.Replica("us-west", "b", time.Now()).Source.Chain()
		},
		"a chain of another name": func(w *world, r *pb.EnrollResponse) {
			r.SvidChain = w.domain.Replica("us-west", "c", time.Now()).Source.Chain()
		},
	}
	for name, change := range tests {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.answer = func(r *pb.EnrollResponse) { change(w, r) }
			if _, err := joiner().Join(t.Context(), w.issue(w.address), request(t, "us-west", "west-1", "b")); !errors.Is(err, enroll.ErrAnswer) {
				t.Errorf("expected ErrAnswer, found %v", err)
			}
		})
	}
}

// Renew requires no valid certificate, only the key with which the replica joined. Any other key is refused.
func TestRenewExpiredCertificateWithRecordedKey(t *testing.T) {
	w := newWorld(t)
	r := request(t, "us-west", "west-1", "b")
	if _, err := joiner().Join(t.Context(), w.issue(w.address), r); err != nil {
		t.Fatal(err)
	}
	renew := enroll.RenewRequest{
		ID: identity.ReplicaID(peertest.TrustDomain, "us-west", "b"), Key: r.Key, Pins: w.domain.Pins(),
		Addresses: []string{closedPort(t), w.address},
	}
	got, err := joiner().Renew(t.Context(), renew)
	if err != nil || len(got.Chain) != 3 {
		t.Fatalf("expected a chain of leaf, intermediate and root, found %+v, %v", got, err)
	}
	renew.Key = key(t)
	if _, err := joiner().Renew(t.Context(), renew); !errors.Is(err, enroll.ErrUnknownReplica) {
		t.Errorf("another key: expected ErrUnknownReplica, found %v", err)
	}
}

// The first join fails because the secret is wrong. The second has the right secret, and fails with an internal error.
func TestLogsAndErrorsContainNoSecret(t *testing.T) {
	w := newWorld(t)
	tok := w.issue(w.address)
	copy(tok.Secret[:], "very-secret-very-secret-very-sec")
	_, err := joiner().Join(t.Context(), tok, request(t, "us-west", "west-1", "b"))

	// Make the server accept that secret, and then fail on its disk.
	h := tok.Secret.Hash()
	w.change(tok.ID, func(r *enroll.TokenRecord) { r.SecretHash = h[:] })
	w.fail = errors.New("disk: /var/lib/x: input/output error")
	_, internal := joiner().Join(t.Context(), tok, request(t, "us-west", "west-1", "b"))
	if strings.Contains(internal.Error(), "/var/lib") {
		t.Errorf("an internal error leaked to the client: %v", internal)
	}
	if !strings.Contains(w.log.String(), "/var/lib") {
		t.Error("expected the internal error in the log")
	}
	for _, s := range []string{err.Error(), internal.Error(), w.log.String()} {
		if strings.Contains(s, "very-secret") || strings.Contains(s, fmt.Sprintf("%x", "very-secret")) {
			t.Errorf("the secret shows in %q", s)
		}
	}
}

// A server's error keeps its sentinel and its text on the way through a gRPC status, and its sentinel on the way through a
// reason code.
func TestErrorStatusRoundTrip(t *testing.T) {
	for _, err := range []error{
		enroll.ErrUnknownToken, enroll.ErrExpired, enroll.ErrReused, enroll.ErrRestricted, enroll.ErrNameTaken, enroll.ErrClusterOwned,
		enroll.ErrRegionRemoved, enroll.ErrRegionFounded, enroll.ErrIncompatible, enroll.ErrRevoked, enroll.ErrUnknownReplica,
		enroll.ErrInvalid, enroll.ErrTooMany, enroll.ErrUnavailable,
	} {
		wrapped := fmt.Errorf("%w: detail", err)
		statusErr, ok := enroll.ToStatus(wrapped)
		got := enroll.FromStatus(statusErr)
		if !ok || !errors.Is(got, err) || got.Error() != wrapped.Error() {
			t.Errorf("%v became %v", wrapped, got)
		}
		if again := enroll.FromCode(enroll.Code(wrapped), "x"); !errors.Is(again, err) {
			t.Errorf("%v: its code became %v", err, again)
		}
	}
	if _, ok := enroll.ToStatus(errors.New("private")); ok {
		t.Error("an unknown error must not be sent to the client")
	}
	if err := enroll.FromStatus(errors.New("strange")); !errors.Is(err, enroll.ErrUnavailable) {
		t.Errorf("an error without a reason code: expected ErrUnavailable, found %v", err)
	}
}

// A join often fails for a harmless reason, such as a directory that is not mounted. So an error may suggest a step that loses data
// only after a condition that begins with "only if".
func TestErrorsDoNotSuggestDataLossFirst(t *testing.T) {
	for _, err := range []error{
		enroll.ErrWrongPin, enroll.ErrNotOurs, enroll.ErrUnreachable, enroll.ErrClockSkew, enroll.ErrAnswer,
		enroll.ErrUnknownToken, enroll.ErrExpired,
		enroll.ErrReused, enroll.ErrRestricted, enroll.ErrNameTaken, enroll.ErrClusterOwned, enroll.ErrRegionFounded, enroll.ErrIncompatible,
		enroll.ErrUnknownReplica, enroll.ErrInvalid, enroll.ErrTooMany, enroll.ErrUnavailable,
	} { // ErrRegionRemoved and ErrRevoked are permanent
		for _, destructiveStep := range []string{"federator leave", "empty data directory", "empty the data directory"} {
			if before, _, advised := strings.Cut(err.Error(), destructiveStep); advised && !strings.Contains(before, "only if") {
				t.Errorf("%q is advised before anything harmless: %v", destructiveStep, err)
			}
		}
	}
}
