package replica

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// An anonymous client and the enrolled replica b send invalid certificate requests, a used token and forged reports. The
// replica must refuse each, and write the reason to the audit trail. The keys of the tables are substrings of the expected
// reasons.
func TestHostileRequestsAreRefusedAndAudited(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		sibling := newPlace(t, "west", "b")
		usedToken := west.joinToken(t)
		await.Until(t, 2*waitTimeout, "a join", func() error {
			_, err := Join(t.Context(), JoinOptions{Place: sibling, Token: usedToken})
			return err
		})
		b := start(t, sibling, noServices)
		connect := func(config *tls.Config) *grpc.ClientConn {
			c := must.Get(rpc.Client(func(ctx context.Context) (net.Conn, error) {
				return port.DialTLS(sockets.With(ctx, t.sockets), west.info.Replica.PeerAddress, config, waitTimeout)
			}))
			t.Cleanup(func() { _ = c.Close() })
			return c
		}
		td := west.info.TrustDomain
		outsider := pb.NewEnrollmentClient(connect(identity.Pins{TrustDomain: td, Roots: usedToken.Pins}.ClientTLS(port.Enroll)))
		siblings := pb.NewSiblingsClient(connect(b.tls().Client(port.GRPC, identity.AllowReplica(td))))
		request := func(key crypto.Signer, region, name string, template x509.CertificateRequest) []byte {
			template.URIs = append(template.URIs, identity.ReplicaID(td, region, name).URL())
			return must.Get(x509.CreateCertificateRequest(rand.Reader, &template, key))
		}
		expectAuditedRefusal := func(reason string, err error) {
			t.Helper()
			if !strings.Contains(fmt.Sprint(err), reason) {
				t.Fatalf("expected a refusal that says %q, found %v", reason, err)
			}
			west.awaitAuditEntry(t, reason)
		}
		keyOfB := b.keys.Source.Signer()
		plain := x509.CertificateRequest{}
		// 2.5.29.19 is the basic constraints extension.
		isCA := pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, 19}, Value: must.Get(asn1.Marshal(struct{ CA bool }{true}))}
		for reason, csr := range map[string][]byte{
			"found 2 names":     request(keyOfB, "west", "b", x509.CertificateRequest{DNSNames: []string{"b.example", "bank.example"}}),
			"at most one URI":   request(keyOfB, "west", "b", x509.CertificateRequest{URIs: []*url.URL{identity.OperatorID(td, "root").URL()}}),
			"CA:true":           request(keyOfB, "west", "b", x509.CertificateRequest{ExtraExtensions: []pkix.Extension{isCA}}),
			"*rsa.PublicKey":    request(must.Get(rsa.GenerateKey(rand.Reader, 1024)), "west", "b", plain),
			"*ecdsa.PublicKey":  request(must.Get(ecdsa.GenerateKey(elliptic.P224(), rand.Reader)), "west", "b", plain),
			"/federator/east/b": request(keyOfB, "east", "b", plain),
			"20971":             make([]byte, 2<<20), // the error names the message's size, a little over 2097152 bytes
		} {
			_, err := outsider.Renew(t.Context(), &pb.RenewRequest{Region: "west", Name: "b", Csr: csr})
			expectAuditedRefusal(reason, err)
			_, err = siblings.Sign(t.Context(), &pb.SignRequest{Csr: csr})
			expectAuditedRefusal(reason, err)
		}
		_, err := Join(t.Context(), JoinOptions{Place: newPlace(t, "west", "c"), Token: usedToken})
		expectAuditedRefusal("the token was used already", err)

		// A replica's own key must not be accepted in place of its region's CA.
		for reason, signer := range map[string][]byte{
			"expected the signature of its CA": b.keys.Source.Chain()[1],
			"is no CA of region":               b.keys.Source.Chain()[0],
		} {
			report := must.Get(json.Marshal(rotation.Report{Region: "west", Time: time.Now(), Signer: signer}))
			_, err = outsider.Report(t.Context(), &pb.ReportRequest{
				Report:      report,
				CaSignature: must.Get(identity.RegionReport.Sign(report, keyOfB)),
			})
			expectAuditedRefusal(reason, err)
		}
		// Replica b tries to replace the key of replica a, with a proof that b has signed.
		next := must.Get(identity.NewKey())
		spki := must.Get(identity.MarshalPublic(next.Public()))
		replacement := &state.ReplaceKey{
			Name:      "a",
			PublicKey: spki,
			Proof:     must.Get(identity.NextKey.Sign(spki, keyOfB)),
		}
		if err := west.region.Write(t.Context(), replacement); !errors.Is(err, state.ErrInvalid) {
			t.Errorf("expected that a sibling cannot replace another's key, found %v", err)
		}
	})
}
