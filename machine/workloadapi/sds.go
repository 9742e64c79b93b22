package workloadapi

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	secretv3 "github.com/envoyproxy/go-control-plane/envoy/service/secret/v3"
	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/federator/federator/identity"
)

const (
	secretType = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret"
	// Besides SPIFFE IDs, secrets have the names that configurations for SPIRE and Istio use.
	defaultSecret, rootsSecret = "default", "ROOTCA"
)

// secretService is Envoy's SDS, as state of the world.
type secretService struct {
	secretv3.UnimplementedSecretDiscoveryServiceServer
	server  *Server
	unknown *rate.Sometimes
	// denyAllRoot is a root that signs nothing.
	denyAllRoot func() (*identity.Root, error)
}

func newSecretService(s *Server) secretService {
	return secretService{server: s, unknown: &rate.Sometimes{Interval: time.Minute}, denyAllRoot: sync.OnceValues(func() (*identity.Root, error) {
		return identity.NewRoot("nobody.invalid", time.Now())
	})}
}

func (s secretService) StreamSecrets(stream secretv3.SecretDiscoveryService_StreamSecretsServer) error {
	from, requests, ended := callerOf(stream.Context()), make(chan *discoveryv3.DiscoveryRequest), make(chan error, 1)
	go func() { ended <- receive(stream, requests) }()
	warn := rate.Sometimes{Interval: time.Minute}
	var names []string
	var sent []*tlsv3.Secret
	for {
		g, changed, err := s.server.grantOf(from)
		secrets := make([]*tlsv3.Secret, len(names))
		for i := 0; err == nil && i < len(names); i++ {
			secrets[i], err = s.secret(names[i], g)
		}
		if err == nil && !slices.EqualFunc(secrets, sent, func(a, b *tlsv3.Secret) bool { return proto.Equal(a, b) }) {
			sent, err = secrets, send(stream, secrets)
		}
		if err != nil {
			return err
		}
		select {
		case <-changed:
		case err := <-ended:
			return err
		case r := <-requests:
			if refusal := r.GetErrorDetail(); refusal != nil {
				warn.Do(func() {
					s.server.log.Warn("Envoy refused a secret", "from", from.String(), "error", fmt.Sprintf("%.300s", refusal.GetMessage()))
				})
			}
			if asked := slices.Compact(slices.Sorted(slices.Values(r.GetResourceNames()))); !slices.Equal(asked, names) {
				names, sent = asked, nil
			}
		}
	}
}

func receive(stream secretv3.SecretDiscoveryService_StreamSecretsServer, requests chan<- *discoveryv3.DiscoveryRequest) error {
	for {
		r, err := stream.Recv()
		if err != nil { // gRPC has told the client of a request that it could not read
			return errStopping
		}
		select {
		case requests <- r:
		case <-stream.Context().Done():
			return errStopping
		}
	}
}

func send(stream secretv3.SecretDiscoveryService_StreamSecretsServer, secrets []*tlsv3.Secret) error {
	version := time.Now().UTC().Format(time.RFC3339Nano)
	response := &discoveryv3.DiscoveryResponse{TypeUrl: secretType, VersionInfo: version, Nonce: version}
	for _, secret := range secrets {
		resource, err := anypb.New(secret)
		if err != nil {
			return err
		}
		response.Resources = append(response.Resources, resource)
	}
	return stream.Send(response)
}

func (s secretService) secret(name string, g grant) (*tlsv3.Secret, error) {
	trusts := func(roots ...[]byte) *tlsv3.Secret {
		return &tlsv3.Secret{Name: name, Type: &tlsv3.Secret_ValidationContext{ValidationContext: &tlsv3.CertificateValidationContext{TrustedCa: inline(identity.PEM(roots...))}}}
	}
	if name == rootsSecret || name == s.server.domainID() {
		return trusts(g.certificates[0].roots...), nil
	}
	if roots := g.foreign()[name].Roots; len(roots) > 0 {
		return trusts(identity.DER(roots)...), nil
	}
	if domain, ok := strings.CutPrefix(name, "spiffe://"); ok && identity.ValidateTrustDomain(domain) == nil {
		// After an error Envoy would keep the roots of a trust domain that was deleted, and with none verify nothing.
		s.unknown.Do(func() {
			s.server.log.Warn("Envoy asks for the bundle of a trust domain that is unknown or not granted to it, and will reject all peers of that domain; see federator trust-domain list", "trustDomain", domain)
		})
		denyAllRoot, err := s.denyAllRoot()
		if err != nil {
			return nil, err
		}
		return trusts(denyAllRoot.Certificate.Raw), nil
	}
	known := []string{defaultSecret, rootsSecret, s.server.domainID()}
	for _, c := range g.certificates {
		if name == defaultSecret || name == c.id.String() {
			return &tlsv3.Secret{Name: name, Type: &tlsv3.Secret_TlsCertificate{TlsCertificate: &tlsv3.TlsCertificate{
				CertificateChain: inline(identity.PEM(c.chain...)), PrivateKey: inline(identity.KeyPEM(c.key)),
			}}}, nil
		}
		known = append(known, c.id.String())
	}
	return nil, status.Errorf(codes.PermissionDenied, "secret %.200q: expected one of %.1000s", name, strings.Join(known, ", "))
}

func inline(content []byte) *corev3.DataSource {
	return &corev3.DataSource{Specifier: &corev3.DataSource_InlineBytes{InlineBytes: content}}
}
