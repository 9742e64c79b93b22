package translate

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/xds/ir"
)

// Kind is a type of resource.
type Kind int

// The kinds. The [xds.sequencer] decides in which order their changes are sent.
const (
	CDS Kind = iota
	EDS
	LDS
	RDS
	// Only ingress gateways get the following: secrets, the configurations of filters, and the scopes of routes.
	SDS
	ECDS
	SRDS
	Kinds
)

func (k Kind) String() string {
	return [...]string{"CDS", "EDS", "LDS", "RDS", "SDS", "ECDS", "SRDS"}[k]
}

func (k Kind) URL() string {
	const config = "type.googleapis.com/envoy.config."
	return [...]string{
		CDS:  config + "cluster.v3.Cluster",
		EDS:  config + "endpoint.v3.ClusterLoadAssignment",
		LDS:  config + "listener.v3.Listener",
		RDS:  config + "route.v3.RouteConfiguration",
		SDS:  "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret",
		ECDS: config + "core.v3.TypedExtensionConfig",
		SRDS: config + "route.v3.ScopedRouteConfiguration",
	}[k]
}

func KindOf(url string) (Kind, bool) {
	for k := range Kinds {
		if k.URL() == url {
			return k, true
		}
	}
	return 0, false
}

// Complete reports whether the kind supports wildcards, and a state-of-the-world response deletes
// the resources that it omits.
func (k Kind) Complete() bool { return k == CDS || k == LDS || k == SRDS }

// Resource is encoded once and never changed.
type Resource struct {
	Name string
	// Version is a hash of the body, so that it means the same at every replica.
	Version string
	Body    *anypb.Any

	// Clusters are the sorted names of the clusters that a listener or route configuration uses.
	Clusters []string
	// Tables are the route configurations to which a listener or a route configuration of an ingress gateway leads.
	Tables []string
	// Incomplete is set on such a route configuration, or on a filter, if a federated service that it names does not exist.
	Incomplete bool
	// Alone is set on a resource that a client may reject because of one tenant. It gets a response of its own, and
	// the client is ready without it.
	Alone bool
	// Obsolete marks a cluster that no longer exists, and its empty endpoints.
	Obsolete bool
	// Servers are the sorted SPIFFE IDs that a cluster with mTLS accepts. Its endpoints have the
	// same list, and hasVersions if some of them may belong to the backends of routes.
	Servers     []string
	HasVersions bool
	// Split is set on endpoints that follow a split, and identifies its versions.
	Split string
	// MTLS is set on a listener or cluster whose connections use mTLS.
	MTLS bool
	// Serves is the address of a listener at which the client is a server.
	Serves string
	// HasListener is set on a cluster that leads to an internal listener of the same name.
	HasListener bool
	// HasRoutes is set on such a cluster, or on the listener of a gRPC server, if its routes are a resource of the same name.
	HasRoutes bool
	// Revocable is set on a listener that must close connections when a peer loses access.
	// resumeToken is set on a stream's own version of such a listener.
	Revocable   *Revocable
	ResumeToken string
	// Splits is set on routes whose weights a runtime layer can override.
	Splits *Splits
}

// Splits lets an Envoy keep a route configuration while only its weights change.
type Splits struct {
	// Builder has built the routes from a view with this [ir.View.Shape].
	Builder Builder
	Shape   uint64
	// Overrides returns the runtime keys that make the routes follow the result of [ir.View.Reweighted]. ok is false if
	// the routes themselves have to change. It is safe for concurrent use.
	Overrides func(reweighted []*ir.Service) (weights map[string]uint32, ok bool)
}

// Names reports whether a listener or route configuration uses a cluster.
func (r *Resource) Names(cluster string) bool {
	_, found := slices.BinarySearch(r.Clusters, cluster)
	return found
}

func Encode(name string, m proto.Message) *Resource { return encoded(name, Pack(m)) }

// EncodeBytes is [Encode] for a message that is already encoded.
func EncodeBytes(k Kind, name string, message []byte) *Resource {
	return encoded(name, &anypb.Any{TypeUrl: k.URL(), Value: message})
}

func encoded(name string, body *anypb.Any) *Resource {
	sum := sha256.Sum256(body.GetValue())
	return &Resource{Name: name, Version: hex.EncodeToString(sum[:8]), Body: body}
}

func Pack(m proto.Message) *anypb.Any {
	var a anypb.Any
	// Only a string that is no UTF-8 fails, and all have come through protobuf or JSON.
	_ = anypb.MarshalFrom(&a, m, proto.MarshalOptions{Deterministic: true})
	return &a
}

// EnvoyJSON writes a message as Envoy's own files and its /config_dump do.
func EnvoyJSON(m proto.Message) json.RawMessage {
	text, _ := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m) // as in pack
	return text
}

func OverADS() *corev3.ConfigSource {
	return &corev3.ConfigSource{ResourceApiVersion: corev3.ApiVersion_V3, ConfigSourceSpecifier: &corev3.ConfigSource_Ads{Ads: &corev3.AggregatedConfigSource{}}}
}

// AwaitedOverADS is for the resources without which Envoy must not start. By default it does after 15 seconds.
func AwaitedOverADS() *corev3.ConfigSource {
	source := OverADS()
	source.InitialFetchTimeout = durationpb.New(0)
	return source
}

func OverTLS(context proto.Message) *corev3.TransportSocket {
	return &corev3.TransportSocket{Name: "envoy.transport_sockets.tls", ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: Pack(context)}}
}

func HTTPFilter(name string, config proto.Message) *hcmv3.HttpFilter {
	return &hcmv3.HttpFilter{Name: name, ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: Pack(config)}}
}

func Router() *hcmv3.HttpFilter {
	return HTTPFilter("router", &routerv3.Router{SuppressEnvoyHeaders: true})
}

func RoutesByName(name string) *hcmv3.HttpConnectionManager_Rds {
	return &hcmv3.HttpConnectionManager_Rds{Rds: &hcmv3.Rds{ConfigSource: OverADS(), RouteConfigName: name}}
}

// Chain is the one filter chain of a listener, with its one filter; tls may be nil.
func Chain(filter proto.Message, tls *corev3.TransportSocket) []*listenerv3.FilterChain {
	filters := []*listenerv3.Filter{NetworkFilter("federator", filter)}
	return []*listenerv3.FilterChain{{Name: "federator", TransportSocket: tls, Filters: filters}}
}

func TLSMode(mtls bool) string {
	if mtls {
		return "mtls"
	}
	return "plaintext"
}

// A connection is authorized once, when it is opened. The only way to close it through xDS is
// to change its listener, which then drains all of its connections. So a listener has to change
// when it stops allowing a peer, and must not change when it allows one more. That depends on
// what the client had before, so each stream counts the revocations of its listeners, and the
// count is part of the listener.
//
// The count is also written into the version that the client presents when it reconnects. Any
// replica can then continue with it, and a reconnection closes nothing.

// Revocable is the part of a listener that says when its connections must be closed.
type Revocable struct {
	// Allowed has the same order on every replica. A * at the end of an entry stands for any suffix.
	Allowed []string
	// Table is what a gRPC server enforces. It says more than allowed only if governed is true.
	Table    access.Table
	Governed bool
	// Build returns the listener after one or more revocations.
	Build func(revocations int) *listenerv3.Listener
}

func (r *Revocable) Digest() string {
	entries := slices.Clone(r.Allowed)
	if r.Governed {
		for _, class := range r.Table {
			entries = append(entries, fmt.Sprint(class.Caller, class.Grant))
		}
	}
	return ir.Digest(entries...)
}
