package federation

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

	"github.com/federator/federator/federation/internal/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/rpc"
)

func TestHostileRequestsAreRefusedAndAudited(t *testing.T) {
	t.Parallel()
	west, _ := initAt(t, time.Now())
	sibling, used := newPlace(t, "west", "b"), west.invite(t)
	await.Until(t, 2*patience, "a join", func() error { _, err := Join(t.Context(), JoinOptions{Place: sibling, Token: used}); return err })
	b := start(t, sibling, "")
	connect := func(config *tls.Config) *grpc.ClientConn {
		c := got(rpc.Client(func(ctx context.Context) (net.Conn, error) {
			return port.DialTLS(ctx, west.info.Replica.PeerAddress, config, patience)
		}))(t)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	td := west.info.TrustDomain
	outsider := pb.NewEnrollmentClient(connect(identity.Pins{TrustDomain: td, Roots: used.Pins}.ClientTLS(port.Enroll)))
	siblings := pb.NewSiblingsClient(connect(b.tls().Client(port.GRPC, identity.AllowReplica(td))))
	request := func(key crypto.Signer, region, name string, template x509.CertificateRequest) []byte {
		template.URIs = append(template.URIs, identity.ReplicaID(td, region, name).URL())
		return got(x509.CreateCertificateRequest(rand.Reader, &template, key))(t)
	}
	refused := func(reason string, err error) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(err), reason) {
			t.Fatalf("expected a refusal that says %q, found %v", reason, err)
		}
		west.awaitAuditEntry(t, reason)
	}
	own, plain := b.keys.Source.Signer(), x509.CertificateRequest{}
	isCA := pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, 19}, Value: got(asn1.Marshal(struct{ CA bool }{true}))(t)}
	for reason, csr := range map[string][]byte{
		"found 2 names":     request(own, "west", "b", x509.CertificateRequest{DNSNames: []string{"b.example", "bank.example"}}),
		"at most one URI":   request(own, "west", "b", x509.CertificateRequest{URIs: []*url.URL{identity.OperatorID(td, "root").URL()}}),
		"CA:true":           request(own, "west", "b", x509.CertificateRequest{ExtraExtensions: []pkix.Extension{isCA}}),
		"*rsa.PublicKey":    request(got(rsa.GenerateKey(rand.Reader, 1024))(t), "west", "b", plain),
		"*ecdsa.PublicKey":  request(got(ecdsa.GenerateKey(elliptic.P224(), rand.Reader))(t), "west", "b", plain),
		"/federator/east/b": request(own, "east", "b", plain),
		"20971":             make([]byte, 2<<20), // the error names the message's size, a little over 2097152 bytes
	} {
		_, err := outsider.Renew(t.Context(), &pb.RenewRequest{Region: "west", Name: "b", Csr: csr})
		refused(reason, err)
		_, err = siblings.Sign(t.Context(), &pb.SignRequest{Csr: csr})
		refused(reason, err)
	}
	_, err := Join(t.Context(), JoinOptions{Place: newPlace(t, "west", "c"), Token: used})
	refused("the token was used already", err)

	// A replica's own key must not be accepted in place of its region's CA.
	for reason, signer := range map[string][]byte{"expected the signature of its CA": b.keys.Source.Chain()[1], "is no CA of region": b.keys.Source.Chain()[0]} {
		report := got(json.Marshal(rotation.Report{Region: "west", Time: time.Now(), Signer: signer}))(t)
		_, err = outsider.Report(t.Context(), &pb.ReportRequest{Report: report, CaSignature: got(identity.RegionReport.Sign(report, own))(t)})
		refused(reason, err)
	}
	next := got(identity.NewKey())(t)
	spki := got(identity.MarshalPublic(next.Public()))(t)
	if err := west.region.Write(t.Context(), &state.ReplaceKey{Name: "a", PublicKey: spki, Proof: got(identity.NextKey.Sign(spki, own))(t)}); !errors.Is(err, state.ErrInvalid) {
		t.Errorf("expected that a sibling cannot replace another's key, found %v", err)
	}
}
