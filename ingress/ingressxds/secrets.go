package ingressxds

import (
	"cmp"
	"fmt"
	"path"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgefilters"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// Certificates and CAs are secrets, which Envoy replaces without closing a connection. A plan has only those that its
// Gateway refers to, so an Envoy can request no others.

const (
	defaultSystemRoots = "/etc/ssl/certs/ca-certificates.crt"
	// backendHandshakeTimeout includes the connection to a backend with a BackendTLSPolicy.
	backendHandshakeTimeout = 2 * time.Second
)

func (b *build) systemRoots() string { return cmp.Or(b.node.SystemRoots, defaultSystemRoots) }

func (b *build) addSecret(secret *tlsv3.Secret) string {
	dir := cmp.Or(secret.GetTlsCertificate().GetWatchedDirectory(), secret.GetValidationContext().GetWatchedDirectory())
	if dir != nil && b.translator.respelled[secret.GetName()] {
		dir.Path += "/."
	}
	r := translate.Encode(secret.GetName(), secret)
	r.Alone = true // its file may be missing
	b.add(item{translate.SDS, r})
	return r.Name
}

func overSDS(name string) *tlsv3.SdsSecretConfig {
	return &tlsv3.SdsSecretConfig{Name: name, SdsConfig: translate.OverADS()}
}

func inline(data []byte) *corev3.DataSource {
	return &corev3.DataSource{Specifier: &corev3.DataSource_InlineBytes{InlineBytes: data}}
}

// filesOf returns the directory on the gateway's machine that stands for a Secret or a ConfigMap.
func (b *build) filesOf(name traffic.Name) *corev3.WatchedDirectory {
	return &corev3.WatchedDirectory{Path: path.Join(cmp.Or(b.node.Files, b.node.Secrets), name.Namespace, name.Name), WatchModify: true}
}

// addKeyPair returns the name of a certificate's secret, or "" if the directory no longer has it.
func (b *build) addKeyPair(c ingress.Certificate) string {
	pair := &tlsv3.TlsCertificate{}
	if c.InFiles {
		dir := b.filesOf(c.Secret)
		pair.CertificateChain = translate.InFile(path.Join(dir.GetPath(), "tls.crt"))
		pair.PrivateKey = translate.InFile(path.Join(dir.GetPath(), "tls.key"))
		pair.WatchedDirectory = dir
	} else {
		b.memo.Follow(ir.KeyPairTopic(c.Secret))
		found := b.translator.directory.KeyPair(c.Secret)
		if found == nil {
			return ""
		}
		pair.CertificateChain, pair.PrivateKey = inline(found.Chain), inline(found.Key)
	}
	return b.addSecret(&tlsv3.Secret{Name: c.SDSName(), Type: &tlsv3.Secret_TlsCertificate{TlsCertificate: pair}})
}

// addAuthorities returns the name of a secret with CAs: those in PEM, those in a file, or else those of the system.
// owner distinguishes those in PEM.
func (b *build) addAuthorities(owner, pem string, in traffic.Name) string {
	trusted := &tlsv3.CertificateValidationContext{}
	switch {
	case pem != "":
		trusted.TrustedCa = inline([]byte(pem))
	case in != traffic.Name{}:
		dir := b.filesOf(in)
		owner = in.String()
		trusted.TrustedCa = translate.InFile(path.Join(dir.GetPath(), "ca.crt"))
		trusted.WatchedDirectory = dir
	default:
		owner = "system"
		trusted.TrustedCa = translate.InFile(path.Clean(b.systemRoots()))
	}
	return b.addSecret(&tlsv3.Secret{Name: "authorities/" + owner, Type: &tlsv3.Secret_ValidationContext{ValidationContext: trusted}})
}

func trusting(secret string, more *tlsv3.CertificateValidationContext) *tlsv3.CommonTlsContext_CombinedValidationContext {
	return &tlsv3.CommonTlsContext_CombinedValidationContext{CombinedValidationContext: &tlsv3.CommonTlsContext_CombinedCertificateValidationContext{
		DefaultValidationContext: more, ValidationContextSdsSecretConfig: overSDS(secret),
	}}
}

func tlsVersions() *tlsv3.TlsParameters {
	return &tlsv3.TlsParameters{TlsMinimumProtocolVersion: tlsv3.TlsParameters_TLSv1_2, TlsMaximumProtocolVersion: tlsv3.TlsParameters_TLSv1_3}
}

// downstreamTLS returns the transport socket of a listener, or nil if it has no certificate.
func (b *build) downstreamTLS(port *ingress.Port, l *ingress.Listener) *corev3.TransportSocket {
	common := &tlsv3.CommonTlsContext{TlsParams: tlsVersions()}
	seen := map[string]bool{"": true}
	for _, c := range l.Certificates {
		if name := b.addKeyPair(c); !seen[name] {
			seen[name] = true
			common.TlsCertificateSdsSecretConfigs = append(common.TlsCertificateSdsSecretConfigs, overSDS(name))
		}
	}
	if len(common.GetTlsCertificateSdsSecretConfigs()) == 0 {
		return nil
	}
	context := &tlsv3.DownstreamTlsContext{CommonTlsContext: common}
	if l.Protocol != ingress.HTTPS {
		return translate.OverTLS(context)
	}
	common.AlpnProtocols = []string{"h2", "http/1.1"}
	if clients := port.Clients; clients != nil {
		more := &tlsv3.CertificateValidationContext{}
		if clients.Optional {
			more.TrustChainVerification = tlsv3.CertificateValidationContext_ACCEPT_UNTRUSTED
		}
		common.ValidationContextType = trusting(b.addAuthorities(portName(port), clients.Authorities, clients.AuthoritiesIn), more)
		context.RequireClientCertificate = wrapperspb.Bool(!clients.Optional)
		// A session would outlive the removal of its CA.
		context.DisableStatefulSessionResumption = true
		context.SessionTicketKeysType = &tlsv3.DownstreamTlsContext_DisableStatelessSessionResumption{DisableStatelessSessionResumption: true}
	}
	return translate.OverTLS(context)
}

// upstreamTLS is a BackendTLSPolicy with the names of its secrets.
type upstreamTLS struct {
	*ingress.BackendTLS
	authorities, keyPair string
}

func (b *build) upstreamTLS(policy *ingress.BackendTLS) *upstreamTLS {
	if policy == nil {
		return nil
	}
	t := &upstreamTLS{BackendTLS: policy}
	if policy.Problem != "" {
		return t
	}
	t.authorities = b.addAuthorities(ir.Digest(policy.Authorities), policy.Authorities, policy.AuthoritiesIn)
	if c := b.gateway.ClientCertificate; c != nil {
		t.keyPair = b.addKeyPair(*c)
	}
	return t
}

// apply replaces the mTLS of a cluster.
func (t *upstreamTLS) apply(c *clusterv3.Cluster) {
	names := &tlsv3.CertificateValidationContext{}
	accept := func(kind tlsv3.SubjectAltNameMatcher_SanType, values ...string) {
		for _, value := range values {
			exact := translate.Exactly(value)
			names.MatchTypedSubjectAltNames = append(names.MatchTypedSubjectAltNames, &tlsv3.SubjectAltNameMatcher{SanType: kind, Matcher: exact})
		}
	}
	accept(tlsv3.SubjectAltNameMatcher_DNS, t.DNSNames...)
	accept(tlsv3.SubjectAltNameMatcher_URI, t.URIs...)
	if len(names.GetMatchTypedSubjectAltNames()) == 0 {
		accept(tlsv3.SubjectAltNameMatcher_DNS, t.Hostname)
	}
	common := &tlsv3.CommonTlsContext{TlsParams: tlsVersions(), ValidationContextType: trusting(t.authorities, names)}
	if t.keyPair != "" {
		common.TlsCertificateSdsSecretConfigs = []*tlsv3.SdsSecretConfig{overSDS(t.keyPair)}
	}
	c.TransportSocket = translate.OverTLS(&tlsv3.UpstreamTlsContext{Sni: t.Hostname, CommonTlsContext: common})
	c.TransportSocketMatches, c.ConnectTimeout = nil, durationpb.New(backendHandshakeTimeout)
}

// WithoutSecrets returns the body of any client's resource as it may be shown: without private keys, and without the
// digests of API keys.
func WithoutSecrets(r *translate.Resource) *anypb.Any {
	switch url := r.Body.GetTypeUrl(); {
	case url == translate.ECDS.URL() && r.Name == edgefilters.IdentityFilter:
		return translate.Pack(&corev3.TypedExtensionConfig{Name: fmt.Sprintf("%s %s", r.Name, hidden)})
	case url != translate.SDS.URL():
		return r.Body
	}
	var secret tlsv3.Secret
	_ = r.Body.UnmarshalTo(&secret) // it was encoded from one
	if pair := secret.GetTlsCertificate(); pair != nil && pair.GetPrivateKey().GetFilename() == "" {
		// The chain is hidden too, because some tools put the key into both.
		pair.PrivateKey = translate.InlineText(hidden)
		pair.CertificateChain = pair.GetPrivateKey()
	}
	return translate.Pack(&secret)
}

const hidden = "[redacted]"
