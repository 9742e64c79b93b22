package workloadapi

import (
	"bytes"
	"cmp"
	"strings"
	"testing"
	"time"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	secretv3 "github.com/envoyproxy/go-control-plane/envoy/service/secret/v3"
	"google.golang.org/grpc/codes"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

func (s *served) secrets(names ...string) secretv3.SecretDiscoveryService_StreamSecretsClient {
	stream := must.Get(secretv3.NewSecretDiscoveryServiceClient(s.conn).StreamSecrets(s.Context()))
	_ = stream.Send(&discoveryv3.DiscoveryRequest{ResourceNames: names}) // Recv tells a refusal
	return stream
}

func TestSecretsFollowRenewalsAndWhatIsAsked(t *testing.T) {
	s := serve(t, mine("web"), mine("admin"), anothers("db"))
	web, admin := s.issue("web", time.Now()), s.issue("admin", time.Now())
	stream := s.secrets("default", "default")
	ask := func(name string) {
		must.OK(t, stream.Send(&discoveryv3.DiscoveryRequest{ResourceNames: []string{name}}))
	}
	expect := func(name string, want ...[]byte) {
		t.Helper()
		var got tlsv3.Secret
		resources := must.Get(stream.Recv()).GetResources()
		must.OK(t, resources[0].UnmarshalTo(&got))
		content := cmp.Or(got.GetTlsCertificate().GetCertificateChain(), got.GetValidationContext().GetTrustedCa()).GetInlineBytes()
		if len(resources) != 1 || got.GetName() != name || !bytes.Equal(content, identity.PEM(want...)) {
			t.Fatalf("expected the present %s alone, found %s among %d", name, got.GetName(), len(resources))
		}
		ask(name) // an acknowledgement gets no answer
	}
	expect("default", web...)
	expect("default", s.issue("web", time.Now())...)
	for name, want := range map[string][][]byte{"spiffe://acme.example/ns/shop/sa/admin": admin, "ROOTCA": {s.ca.Root.Raw}, "spiffe://acme.example": {s.ca.Root.Raw}} {
		ask(name)
		expect(name, want...)
	}
	ask("spiffe://acme.example/ns/shop/sa/db")
	s.ends(codes.PermissionDenied, "expected one of default")(stream.Recv())
	s.ends(codes.ResourceExhausted, "")(s.secrets(strings.Repeat("a", maxRequest)).Recv())
}
