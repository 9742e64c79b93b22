package workloadapi

import (
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	secretv3 "github.com/envoyproxy/go-control-plane/envoy/service/secret/v3"
	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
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
	server *Server
}

func (s secretService) StreamSecrets(stream secretv3.SecretDiscoveryService_StreamSecretsServer) error {
	from, requests, ended := callerOf(stream.Context()), make(chan *discoveryv3.DiscoveryRequest), make(chan error, 1)
	go func() { ended <- receive(stream, requests) }()
	warn := rate.Sometimes{Interval: time.Minute}
	var names []string
	var sent []*certificate
	for {
		all, changed, err := s.server.certificatesOf(from)
		if err == nil && len(names) > 0 && !slices.Equal(all, sent) {
			sent, err = all, s.send(stream, names, all)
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

func (s secretService) send(stream secretv3.SecretDiscoveryService_StreamSecretsServer, names []string, all []*certificate) error {
	version := time.Now().UTC().Format(time.RFC3339Nano)
	response := &discoveryv3.DiscoveryResponse{TypeUrl: secretType, VersionInfo: version, Nonce: version}
	for _, name := range names {
		secret, err := s.secret(name, all)
		if err != nil {
			return err
		}
		resource, err := anypb.New(secret)
		if err != nil {
			return err
		}
		response.Resources = append(response.Resources, resource)
	}
	return stream.Send(response)
}

func (s secretService) secret(name string, all []*certificate) (*tlsv3.Secret, error) {
	if name == rootsSecret || name == s.server.domainID() {
		return &tlsv3.Secret{Name: name, Type: &tlsv3.Secret_ValidationContext{ValidationContext: &tlsv3.CertificateValidationContext{
			TrustedCa: inline(identity.PEM(all[0].roots...)),
		}}}, nil
	}
	known := []string{defaultSecret, rootsSecret, s.server.domainID()}
	for _, c := range all {
		if name == defaultSecret || name == c.id.String() {
			return &tlsv3.Secret{Name: name, Type: &tlsv3.Secret_TlsCertificate{TlsCertificate: &tlsv3.TlsCertificate{
				CertificateChain: inline(identity.PEM(c.chain...)), PrivateKey: inline(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: c.key})),
			}}}, nil
		}
		known = append(known, c.id.String())
	}
	return nil, status.Errorf(codes.PermissionDenied, "secret %.200q: expected one of %.1000s", name, strings.Join(known, ", "))
}

func inline(content []byte) *corev3.DataSource {
	return &corev3.DataSource{Specifier: &corev3.DataSource_InlineBytes{InlineBytes: content}}
}
