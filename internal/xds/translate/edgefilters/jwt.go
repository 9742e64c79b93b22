package edgefilters

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/ingress/edge"
	"github.com/federator/federator/internal/xds/translate"
)

const (
	// jwtMetadata has the payload of each valid token, under the ID of the policy that accepted it.
	jwtMetadata = "envoy.filters.http.jwt_authn"

	jwksTimeout  = 5 * time.Second
	jwksLifetime = 5 * time.Minute
	// jwksRetry is the pause after a failed fetch. A request that needs the keys does not wait for its end.
	jwksRetry = 5 * time.Second
)

func scopeClaims() []string { return []string{"scope", "scp"} }

// requirementName depends only on the names of the policies, so that a change of their content needs no change of routes.
// Envoy answers 403 on a route whose requirement it does not know.
func requirementName(tokens []*edge.Resolved) string {
	ids := make([]string, len(tokens))
	for i, p := range tokens {
		ids[i] = p.ID()
	}
	return strings.Join(ids, "+")
}

func jwtRequirement(tokens []*edge.Resolved) *jwtv3.PerRouteConfig {
	if len(tokens) == 0 {
		return nil
	}
	return &jwtv3.PerRouteConfig{RequirementSpecifier: &jwtv3.PerRouteConfig_RequirementName{RequirementName: requirementName(tokens)}}
}

func jwtAuthentication(combinations map[string][]*edge.Resolved) *jwtv3.JwtAuthentication {
	config := &jwtv3.JwtAuthentication{Providers: map[string]*jwtv3.JwtProvider{}, RequirementMap: map[string]*jwtv3.JwtRequirement{}}
	for name, policies := range combinations {
		var all []*jwtv3.JwtRequirement
		for _, p := range policies {
			all = append(all, addProviders(config, p))
		}
		config.RequirementMap[name] = all[0]
		if len(all) > 1 {
			config.RequirementMap[name] = &jwtv3.JwtRequirement{
				RequiresType: &jwtv3.JwtRequirement_RequiresAll{RequiresAll: &jwtv3.JwtRequirementAndList{Requirements: all}},
			}
		}
	}
	return config
}

// addProviders adds the providers of a policy, and returns the requirement of a token from any of them.
func addProviders(config *jwtv3.JwtAuthentication, p *edge.Resolved) *jwtv3.JwtRequirement {
	var choices []*jwtv3.JwtRequirement
	for i, provider := range p.Spec.JWT.Providers {
		name := p.ID() + "#" + strconv.Itoa(i)
		if config.Providers[name] == nil {
			config.Providers[name] = jwtProvider(provider, p.ID(), p.KeySets[i])
		}
		choices = append(choices, &jwtv3.JwtRequirement{RequiresType: &jwtv3.JwtRequirement_ProviderName{ProviderName: name}})
	}
	if len(choices) == 1 {
		return choices[0]
	}
	return &jwtv3.JwtRequirement{
		RequiresType: &jwtv3.JwtRequirement_RequiresAny{RequiresAny: &jwtv3.JwtRequirementOrList{Requirements: choices}},
	}
}

func jwtProvider(p edge.Provider, policy, inlineKeys string) *jwtv3.JwtProvider {
	out := &jwtv3.JwtProvider{
		Issuer:    p.Issuer,
		Audiences: p.Audiences,
		Forward:   true,
		// By default Envoy would also take a token from the query, which ends up in logs.
		FromHeaders:                []*jwtv3.JwtHeader{{Name: "authorization", ValuePrefix: "Bearer "}},
		PayloadInMetadata:          policy,
		NormalizePayloadInMetadata: &jwtv3.JwtProvider_NormalizePayload{SpaceDelimitedClaims: scopeClaims()},
	}
	if p.Header != "" && !strings.EqualFold(p.Header, "authorization") {
		out.FromHeaders[0] = &jwtv3.JwtHeader{Name: strings.ToLower(p.Header)}
	}
	if p.Cookie != "" {
		out.FromCookies = []string{p.Cookie}
	}
	if p.JWKS.URL == "" {
		out.JwksSourceSpecifier = &jwtv3.JwtProvider_LocalJwks{LocalJwks: inline(inlineKeys)}
		return out
	}
	out.JwksSourceSpecifier = &jwtv3.JwtProvider_RemoteJwks{RemoteJwks: &jwtv3.RemoteJwks{
		HttpUri: &corev3.HttpUri{
			Uri:              p.JWKS.URL,
			HttpUpstreamType: &corev3.HttpUri_Cluster{Cluster: jwksClusterName(p.JWKS)},
			Timeout:          durationpb.New(jwksTimeout),
		},
		CacheDuration: durationpb.New(jwksLifetime),
		// One tenant's slow server must not hold up the listener.
		AsyncFetch: &jwtv3.JwksAsyncFetch{FastListener: true, FailedRefetchDuration: durationpb.New(jwksRetry)},
	}}
	return out
}

func jwksAddress(j edge.JWKS) (host, address string) {
	host, port, _ := j.Server() // the policy is valid
	return host, net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// jwksClusterName differs for each set of authorities, so that no tenant's choice affects another tenant.
func jwksClusterName(j edge.JWKS) string {
	_, address := jwksAddress(j)
	if j.CACertificates == "" {
		return "jwks/" + address
	}
	sum := sha256.Sum256([]byte(j.CACertificates))
	return fmt.Sprintf("jwks/%s/%x", address, sum[:16])
}

// Clusters returns the clusters of the servers that have key sets, in order of their names. systemRoots is the file
// with the authorities of the gateway's operating system.
func Clusters(g *ingress.Gateway, systemRoots string) (clusters []*clusterv3.Cluster) {
	servers := map[string]edge.JWKS{}
	for _, policies := range usedBy(g).tokens {
		for _, p := range policies {
			for _, provider := range p.Spec.JWT.Providers {
				if provider.JWKS.URL != "" {
					servers[jwksClusterName(provider.JWKS)] = provider.JWKS
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(servers)) {
		clusters = append(clusters, jwksCluster(name, servers[name], systemRoots))
	}
	return clusters
}

// jwksCluster verifies the server's name, and presents no certificate of the gateway; see [edge.JWKS.Server].
func jwksCluster(name string, j edge.JWKS, systemRoots string) *clusterv3.Cluster {
	host, address := jwksAddress(j)
	validation := &tlsv3.CertificateValidationContext{
		TrustedCa: &corev3.DataSource{Specifier: &corev3.DataSource_Filename{Filename: systemRoots}},
		MatchTypedSubjectAltNames: []*tlsv3.SubjectAltNameMatcher{
			{SanType: tlsv3.SubjectAltNameMatcher_DNS, Matcher: exactly(host)},
		},
	}
	if authorities, _ := j.Authorities(); authorities != "" {
		validation.TrustedCa = inline(authorities)
	}
	c := translate.StaticCluster(name, address)
	// Envoy then tries all addresses of the host, of both families.
	c.ClusterDiscoveryType = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_LOGICAL_DNS}
	c.WaitForWarmOnInit = wrapperspb.Bool(false)
	c.TransportSocket = translate.OverTLS(&tlsv3.UpstreamTlsContext{
		Sni: host,
		CommonTlsContext: &tlsv3.CommonTlsContext{
			TlsParams:             &tlsv3.TlsParameters{TlsMaximumProtocolVersion: tlsv3.TlsParameters_TLSv1_3},
			ValidationContextType: &tlsv3.CommonTlsContext_ValidationContext{ValidationContext: validation},
		},
	})
	return c
}
