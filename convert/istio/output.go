package istio

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
)

const (
	gatewayGroup = kinds.GatewayGroup
	// originLabel is on every object, so that the result can be listed and deleted, and is ignored in a later input.
	originLabel = "federator.dev/converted-from"
	// IdentityLabel is on the objects that refuse callers who still have Istio's sidecar, and can wait for them.
	IdentityLabel = "federator.dev/needs-identities"
)

// kindOrder puts each policy before the routes and the Gateways that it protects.
var kindOrder = []string{
	"FederationPolicy", "NamespacePolicy", "MTLSPolicy", "AccessPolicy", "EdgePolicy", "EgressGateway", "ExternalService", "EgressPolicy",
	"Service", "ReferenceGrant", "TrafficPolicy", "TelemetryPolicy", "Gateway", "HTTPRoute", "TLSRoute", "TCPRoute",
}

var registry = sync.OnceValue(builtin.Kinds)

// Object is a converted object.
type Object struct {
	APIVersion string   `json:"apiVersion"`
	Kind       string   `json:"kind"`
	Metadata   Metadata `json:"metadata"`
	Spec       any      `json:"spec"`

	// text is the YAML document.
	text []byte
}

// Metadata names an object.
type Metadata struct {
	Name      string            `json:"name"`
	Namespace string            `json:"namespace,omitempty"`
	Labels    map[string]string `json:"labels"`
}

// YAML returns all objects as one file.
func (r *Result) YAML() []byte {
	var out []byte
	for _, o := range r.Objects {
		out = append(append(out, "---\n"...), o.text...)
	}
	return out
}

// output collects the converted objects.
type output struct {
	objects []Object
	// names counts the requests for each name of a kind, also those of the input.
	names map[string]int
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// asLabel turns any text into a name that every kind accepts, with room for a number after it.
func asLabel(text string) string {
	const longest = 57
	name := strings.Trim(notInName.ReplaceAllString(strings.ToLower(text), "-"), "-")
	if len(name) > longest {
		name = fmt.Sprintf("%s-%08x", name[:longest-9], crc32.ChecksumIEEE([]byte(text)))
	}
	return cmp.Or(name, "unnamed")
}

// unique returns a name that it has not returned for the scope before. Later names sort after earlier ones.
func (o *output) unique(scope, name string) string {
	if o.names == nil {
		o.names = map[string]int{}
	}
	key := scope + " " + name
	o.names[key]++
	if count := o.names[key]; count > 1 {
		return o.unique(scope, fmt.Sprintf("%s-%02d", name, count))
	}
	return name
}

// newName returns a free name for an object.
func (o *output) newName(kind, namespace, wanted string) traffic.Name {
	return traffic.Name{Namespace: namespace, Name: o.unique(kind+" "+namespace, asLabel(wanted))}
}

// write adds an object if the validation of "federator apply" accepts it. Otherwise it warns, and returns false.
func (c *conversion) write(from *source, kind string, name traffic.Name, spec any, marks ...string) bool {
	o := Object{
		APIVersion: "v1",
		Kind:       kind,
		Metadata:   Metadata{Name: name.Name, Namespace: name.Namespace, Labels: map[string]string{originLabel: "istio"}},
		Spec:       spec,
	}
	for _, mark := range marks {
		o.Metadata.Labels[mark] = "true"
	}
	own := registry().Named(kind)
	if own != nil {
		o.APIVersion = own.APIVersion
	}
	text, err := o.yaml()
	if err == nil && own != nil {
		loader := kinds.Loader{Kinds: registry()}
		loader.Load(kind, text, nil)
		if len(loader.Errors) > 0 {
			err = errors.New(loader.Errors[0].Reason)
		}
	}
	if err != nil {
		c.warn(from.root, "the %s %s is left out; write it yourself, or correct this object: %v", kind, name.Name, err)
		return false
	}
	o.text = append(fmt.Appendf(nil, "# From %s\n", strings.Join(strings.Fields(from.String()), " ")), text...)
	c.objects = append(c.objects, o)
	return c.spend(len(text) * 10)
}

// yaml keeps the fields in the order of their declaration.
func (o *Object) yaml() ([]byte, error) {
	data, err := json.Marshal(o)
	if err != nil {
		return nil, err
	}
	return kinds.JSONAsYAML(data)
}

func (o *output) sortedObjects() []Object {
	return slices.SortedStableFunc(slices.Values(o.objects), func(a, b Object) int {
		return cmp.Or(
			cmp.Compare(slices.Index(kindOrder, a.Kind), slices.Index(kindOrder, b.Kind)),
			cmp.Compare(a.Metadata.Namespace, b.Metadata.Namespace),
			cmp.Compare(a.Metadata.Name, b.Metadata.Name),
		)
	})
}
