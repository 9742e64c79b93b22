package edgefilters

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	codecv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/upstream_codec/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/api/keysetspb"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// Envoy's JWT filter forgets its keys whenever it is built again, which any change of a provider or a filter chain of
// the Gateway causes. So it does not call login servers. It calls the cluster [keyStoreCluster], which never changes.
// A script in that cluster answers every call itself, and keeps the last good key set of each server.
//
// The filter makes its periodic calls on Envoy's main thread, so one instance of the script has all keys. A provider
// reads them there. The answer is immediate, so a new filter has its keys before it gets its first request. A second
// provider, which no route uses, is the timer that makes the script fetch them again.

//go:embed keysets.lua
var keyStoreScript string

const (
	keyStoreCluster = "jwks"

	jwksTimeout = 5 * time.Second
	// jwksRetry is the pause after a failed call. The script calls a failing server less often.
	jwksRetry = time.Second
	// Envoy calls again this long before the keys of a provider expire.
	refetchMargin = 5 * time.Second
)

// keySetPeriod is the time between two calls of a provider. A new key may wait that long three times: for the end of
// the time in which the script does not fetch again, for the next refresh, and for the next read.
func keySetPeriod(j edgepolicy.JWKS) time.Duration { return (j.Age() / 3).Truncate(time.Second) }

// addRefresher adds the provider that keeps a key set current.
func addRefresher(config *jwtv3.JwtAuthentication, j edgepolicy.JWKS) {
	name := fmt.Sprintf("refresh/%s/%s", j.ID(), keySetPeriod(j))
	config.Providers[name] = &jwtv3.JwtProvider{Issuer: name, JwksSourceSpecifier: fromKeyStore("refresh", j)}
}

// fromKeyStore returns the call of an action of keysets.lua.
func fromKeyStore(action string, j edgepolicy.JWKS) *jwtv3.JwtProvider_RemoteJwks {
	period := keySetPeriod(j)
	host, path, _ := strings.Cut(strings.TrimPrefix(j.URL, "https://"), "/")
	uri := fmt.Sprintf("http://%s/%s/%s/%.0f/%s,%s/%s", keyStoreCluster, action, j.ID(), period.Seconds(), jwksClusterName(j), host, path)
	return &jwtv3.JwtProvider_RemoteJwks{RemoteJwks: &jwtv3.RemoteJwks{
		HttpUri: &corev3.HttpUri{
			Uri:              uri,
			HttpUpstreamType: &corev3.HttpUri_Cluster{Cluster: keyStoreCluster},
			Timeout:          durationpb.New(jwksTimeout + time.Second),
		},
		CacheDuration: durationpb.New(period + refetchMargin),
		// One tenant's slow server must not hold up the listener.
		AsyncFetch: &jwtv3.JwksAsyncFetch{FastListener: true, FailedRefetchDuration: durationpb.New(jwksRetry)},
	}}
}

// Clusters returns the clusters through which Envoy gets key sets, in order of their names. systemRoots is the file
// with the authorities of the gateway's operating system, and status is the Envoy's status port.
func Clusters(g *ingress.Gateway, systemRoots string, status netip.AddrPort) []*clusterv3.Cluster {
	servers := map[string]edgepolicy.JWKS{}
	for _, e := range usedBy(g).tokens {
		for _, p := range e.Tokens {
			for _, provider := range p.Spec.JWT.Providers {
				if provider.JWKS.URL != "" {
					servers[jwksClusterName(provider.JWKS)] = provider.JWKS
				}
			}
		}
	}
	if len(servers) == 0 {
		return nil
	}
	clusters := []*clusterv3.Cluster{keyStore(status)}
	for _, name := range slices.Sorted(maps.Keys(servers)) {
		clusters = append(clusters, jwksCluster(name, servers[name], systemRoots))
	}
	return clusters
}

// keyStore sends no request to its endpoint. But Envoy ends a call if it cannot connect, so the endpoint is its own port.
func keyStore(status netip.AddrPort) *clusterv3.Cluster {
	constants := fmt.Sprintf("local own_address = %q\nlocal replicas_cluster = %q\nlocal report_method = %q\nlocal fetch_timeout_ms = %d\n",
		status.Addr(), ir.ReplicasCluster, keysetspb.Fetches_Report_FullMethodName, jwksTimeout.Milliseconds())
	c := translate.StaticCluster(keyStoreCluster, status.String())
	c.CircuitBreakers = translate.NoBreakers() // the requests that wait for one tenant's server must not block the others
	c.TypedExtensionProtocolOptions = envoy.HTTPProtocolOptions(&httpv3.HttpProtocolOptions{
		UpstreamProtocolOptions: envoy.OnlyHTTP2(&corev3.Http2ProtocolOptions{}),
		HttpFilters: []*hcmv3.HttpFilter{
			translate.HTTPFilter("key_store", &luav3.Lua{DefaultSourceCode: translate.InlineText(constants + keyStoreScript)}),
			translate.HTTPFilter("codec", &codecv3.UpstreamCodec{}),
		},
	})
	return c
}

func jwksAddress(j edgepolicy.JWKS) (host, address string) {
	host, port, _ := j.Server() // the policy is valid
	return host, net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// jwksClusterName differs for each set of authorities, so that no tenant's choice affects another tenant.
func jwksClusterName(j edgepolicy.JWKS) string {
	_, address := jwksAddress(j)
	if j.CACertificates == "" {
		return "jwks/" + address
	}
	sum := sha256.Sum256([]byte(j.CACertificates))
	return fmt.Sprintf("jwks/%s/%x", address, sum[:16])
}

// jwksCluster verifies the server's name, and presents no certificate of the gateway; see [edgepolicy.JWKS.Server].
func jwksCluster(name string, j edgepolicy.JWKS, systemRoots string) *clusterv3.Cluster {
	host, address := jwksAddress(j)
	authorities, _ := j.Authorities()
	c := translate.StaticCluster(name, address)
	// Envoy then tries all addresses of the host, of both families.
	c.ClusterDiscoveryType = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_LOGICAL_DNS}
	c.WaitForWarmOnInit = wrapperspb.Bool(false)
	c.TransportSocket = translate.OverTLS(envoy.PublicTLS(host, translate.Exactly(host), authorities, systemRoots))
	return c
}
