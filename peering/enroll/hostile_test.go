package enroll_test

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/test/support/peertest"
)

// A client sends join requests with one malformed part, then wrong secrets, then an oversized nonce. No replica may be admitted.
func TestHostileRequestsAreRefusedBeforeTheBackendSeesThem(t *testing.T) {
	w := newWorld(t)
	client := w.client(t)
	tok, r := w.issue(w.address), request(t, "us-west", "west-1", "b")
	csr := func(region, name string) []byte {
		b, err := identity.NewRequest(r.Key, identity.ReplicaID(peertest.TrustDomain, region, name), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	validRequest := func() *pb.EnrollRequest {
		return &pb.EnrollRequest{
			TokenId: tok.ID,
			Secret:  tok.Secret[:],
			Csr:     csr("us-west", "b"),
			Replica: enroll.ReplicaToWire(&r.Replica),
		}
	}
	tests := map[string]func(*pb.EnrollRequest){
		"nothing":                        func(req *pb.EnrollRequest) { proto.Reset(req) },
		"no replica":                     func(req *pb.EnrollRequest) { req.Replica = nil },
		"csr of another name":            func(req *pb.EnrollRequest) { req.Csr = csr("us-west", "first") },
		"csr of another region":          func(req *pb.EnrollRequest) { req.Csr = csr("eu-central", "b") },
		"garbage csr":                    func(req *pb.EnrollRequest) { req.Csr = []byte("garbage") },
		"garbage CA csr":                 func(req *pb.EnrollRequest) { req.IntermediateCsr = []byte("garbage") },
		"CA key equal to replica key":    func(req *pb.EnrollRequest) { req.IntermediateCsr = req.GetCsr() },
		"control characters in build":    func(req *pb.EnrollRequest) { req.Replica.Build = "\x1b[2J" },
		"huge address":                   func(req *pb.EnrollRequest) { req.Replica.PeerAddress = strings.Repeat("a", 9999) + ":1" },
		"no recipient":                   func(req *pb.EnrollRequest) { req.Replica.Recipient = "age1nonsense" },
		"minimum protocol above maximum": func(req *pb.EnrollRequest) { req.Replica.MinProtocol = req.Replica.MaxProtocol + 1 },
	}
	for name, change := range tests {
		req := validRequest()
		change(req)
		if _, err := client.Enroll(t.Context(), req); !errors.Is(enroll.FromStatus(err), enroll.ErrInvalid) {
			t.Errorf("%s: expected ErrInvalid, found %v", name, err)
		}
	}
	for _, secret := range [][]byte{nil, make([]byte, 32), make([]byte, 31), bytes.Repeat([]byte{1}, 100_000)} {
		req := validRequest()
		req.Secret = secret
		if _, err := client.Enroll(t.Context(), req); !errors.Is(enroll.FromStatus(err), enroll.ErrUnknownToken) {
			t.Errorf("secret of %d bytes: expected ErrUnknownToken, found %v", len(secret), err)
		}
	}
	if _, err := client.Hello(t.Context(), &pb.HelloRequest{Nonce: make([]byte, 65)}); !errors.Is(enroll.FromStatus(err), enroll.ErrInvalid) {
		t.Errorf("a nonce above the limit of 64 bytes: expected ErrInvalid, found %v", err)
	}
	if w.admits != 0 {
		t.Error("something was admitted")
	}
}

// An address may make a burst of 60 calls (callsBurst), so one of 200 calls at the same instant must be refused.
func TestServerRateLimitsEachAddress(t *testing.T) {
	now := time.Now() // the clock does not advance
	w := newWorld(t, func() time.Time { return now })
	client := w.client(t)
	for range 200 {
		if _, err := client.Hello(t.Context(), &pb.HelloRequest{}); err != nil {
			if !errors.Is(enroll.FromStatus(err), enroll.ErrTooMany) {
				t.Errorf("expected ErrTooMany, found %v", err)
			}
			return
		}
	}
	t.Error("expected 200 calls at once to be too many")
}

// The backend knows no token, so every request must be refused, as invalid or for its unknown token.
func FuzzEnroll(f *testing.F) {
	d := peertest.New(f)
	backend := &region{t: f, domain: d, tokens: map[string]enroll.TokenRecord{}}
	r := request(f, "us-west", "west-1", "b")
	csr, err := identity.NewRequest(r.Key, identity.ReplicaID(peertest.TrustDomain, "us-west", "b"), nil, nil)
	if err != nil {
		f.Fatal(err)
	}
	whole, err := proto.Marshal(&pb.EnrollRequest{
		TokenId:         "x",
		Secret:          make([]byte, 32),
		Csr:             csr,
		IntermediateCsr: csr,
		Replica:         enroll.ReplicaToWire(&r.Replica),
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole)
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		var req pb.EnrollRequest
		if proto.Unmarshal(b, &req) != nil {
			return
		}
		s := enroll.NewServer(backend, time.Now, slog.New(slog.DiscardHandler))
		_, err := s.Enroll(t.Context(), &req)
		got := enroll.FromStatus(err)
		if !errors.Is(got, enroll.ErrInvalid) && !errors.Is(got, enroll.ErrUnknownToken) {
			t.Errorf("expected a refusal, found %v", err)
		}
	})
}
