package traffic

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/precedence"
)

// Name is the name of a service. It converts to and from catalog.ServiceName.
type Name struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

// String returns "namespace/name".
func (n Name) String() string { return n.Namespace + "/" + n.Name }

// Compare orders names by namespace and name.
func (n Name) Compare(o Name) int {
	return cmp.Or(strings.Compare(n.Namespace, o.Namespace), strings.Compare(n.Name, o.Name))
}

// Kind is the value of "kind" in a document.
type Kind string

// The kinds that code refers to by name. [Merge] reads them.
const (
	HTTPRoute       Kind = "HTTPRoute"
	GRPCRoute       Kind = "GRPCRoute"
	ReferenceGrant  Kind = "ReferenceGrant"
	TrafficPolicy   Kind = "TrafficPolicy"
	TelemetryPolicy Kind = "TelemetryPolicy"
)

// The kinds that only ingress gateways read.
const (
	Gateway     Kind = "Gateway"
	ListenerSet Kind = "ListenerSet"
	TLSRoute    Kind = "TLSRoute"
	TCPRoute    Kind = "TCPRoute"
	Secret      Kind = "Secret"
	ConfigMap   Kind = "ConfigMap"
)

// clusterPrefix starts the stored kind of every object that comes from a Kubernetes cluster.
const clusterPrefix = "cluster"

// StoredAs returns the kind of the replicated objects that operators write. Their names are
// NAMESPACE/NAME, and their spec has the type of the kind's declaration.
func (k Kind) StoredAs() string { return strings.ToLower(string(k)) }

// StoredFromClusterAs returns the kind of the replicated objects that come from Kubernetes clusters.
// Their names are CLUSTER/NAMESPACE/NAME, and their spec is a [FromCluster].
func (k Kind) StoredFromClusterAs() string { return clusterPrefix + k.StoredAs() }

// FromCluster is the stored form of an object that was read from a Kubernetes cluster.
type FromCluster[T any] struct {
	// CreatedAt is the age by which objects are ranked. It begins as the creation time according to the cluster's API server.
	// If only one cluster's copy can take effect, an edited copy is stored as a nanosecond older than the others, so that the
	// edit wins; see replica/objectsync/edits.go.
	CreatedAt time.Time `json:"createdAt"`
	Spec      T         `json:"spec"`
}

// Origin identifies an object.
type Origin struct {
	Kind Kind `json:"kind"`
	// Cluster is the Kubernetes cluster that the object comes from. It is empty for an operator's.
	Cluster   string `json:"cluster,omitempty"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

// String returns a name such as "httproute/shop/checkout in cluster west-1".
func (o Origin) String() string {
	name := o.Kind.StoredAs() + "/" + o.Path()
	if o.Cluster != "" {
		name += " in cluster " + o.Cluster
	}
	return name
}

// Path returns NAMESPACE/NAME, or NAME for a kind without a namespace.
func (o Origin) Path() string { return strings.TrimPrefix(o.Namespace+"/"+o.Name, "/") }

// Rule names a rule of a route, as in "rule 1 of httproute/shop/checkout". The first rule has the index 0.
func (o Origin) Rule(index int) string { return fmt.Sprintf("rule %d of %s", index+1, o) }

// Compare orders origins by namespace, name, kind and cluster.
func (o Origin) Compare(p Origin) int {
	return cmp.Or(strings.Compare(o.Namespace, p.Namespace), strings.Compare(o.Name, p.Name), cmp.Compare(o.Kind, p.Kind), strings.Compare(o.Cluster, p.Cluster))
}

// Object is a decoded route, grant or policy. It is never changed.
type Object struct {
	Origin
	// Region wrote this version of the object, at WrittenAt.
	Region    string
	WrittenAt time.Time
	// CreatedAt is that of [FromCluster], so an edit may have moved it back. It is zero for an operator's object.
	CreatedAt time.Time
	// The field that belongs to the kind is set.
	Route     *Route
	Grant     *Grant
	Policy    *Policy
	Telemetry *Telemetry
	// Spec points to the spec of a kind without such a field, and Targets are its references to services.
	Spec    any
	Targets []ServiceRef
	// Default is set for the sections of a FederationPolicy; see [Input.Defaults].
	Default *precedence.Reach
	// Invalid says why the object has no effect. It is empty for a valid object.
	Invalid string
}

// LimitsRate reports whether the object is a TrafficPolicy with rate limits. o may be nil.
func (o *Object) LimitsRate() bool {
	return o != nil && o.Policy != nil && len(o.Policy.RateLimits) > 0
}

// Duration is a time.Duration that is written like "1m30s".
//
// +kubebuilder:validation:Type=string
// +kubebuilder:validation:Pattern=`^(0|([0-9]*[.]?[0-9]+(ns|us|µs|ms|s|m|h))+)$`
type Duration time.Duration

// String returns the duration as it is written.
func (d Duration) String() string { return time.Duration(d).String() }

// MarshalJSON writes the duration as a string.
func (d Duration) MarshalJSON() ([]byte, error) { return json.Marshal(d.String()) }

// ParseScalar reads a duration from a user's file.
func (d *Duration) ParseScalar(text string) bool {
	parsed, err := time.ParseDuration(text)
	*d = Duration(parsed)
	return err == nil
}

// Expected describes the valid values to the author of a file.
func (*Duration) Expected() string { return "a duration such as 10s or 1m30s" }

// UnmarshalJSON reads a string such as "1m30s".
func (d *Duration) UnmarshalJSON(data []byte) error {
	var text string
	err := json.Unmarshal(data, &text)
	parsed, parseErr := time.ParseDuration(text)
	if err != nil || parseErr != nil {
		return fmt.Errorf("expected a duration such as 500ms or 1m30s, found %.100s", data)
	}
	*d = Duration(parsed)
	return nil
}
