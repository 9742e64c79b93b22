package objectsync

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
)

// item is one version of a Kubernetes object, converted. It is never changed.
type item struct {
	kind    *kind
	object  *unstructured.Unstructured
	created time.Time
	status  objectStatus
	// origin and key have the name as it is stored; see [converter.storedName].
	origin traffic.Origin
	key    catalog.ObjectKey

	// spec is what to store. It is nil if there is a problem, or if the object does not concern
	// the federation.
	spec    []byte
	problem *problem
	// decoded is spec as the catalog reads it, for the kinds of package traffic.
	decoded *traffic.Object
	// denyAll replaces the stored version of an AccessPolicy if spec exceeds a limit.
	denyAll  []byte
	warnings []string
	// parents are the parents of a route that are services.
	parents []parent
	// local is what the cluster's sidecars get. It is nil if they are not enabled, or the object does not concern them.
	local *localItem
}

// claimed reports whether a stored version of the object must stay.
func (it *item) claimed() bool { return it.spec != nil || it.problem != nil }

// parent is a route's reference to a Service or a ServiceImport.
type parent struct {
	// ref is the reference exactly as it was written.
	ref     map[string]any
	service catalog.ServiceName
	export  exportState
	// foreign is true if the Service has not opted in.
	foreign bool
	// problem is nil if the parent is stored. index is then its position in the stored route.
	problem *problem
	index   int
	// localOnly is true if only the cluster's sidecars obey the route. index is then a position in the local route.
	localOnly bool
}

// exportState says whether a Service has a ServiceExport, and whether that opts in to routes.
type exportState struct{ exported, optedIn bool }

// converter converts the objects of one cluster.
type converter struct {
	cluster string
	// local is true if the objects also go to the local catalog, and sidecars if that serves sidecars.
	local, sidecars bool
	exportOf        func(catalog.ServiceName) exportState
	// prepareMTLS completes an MTLSPolicy; see [catalog.Catalog.PrepareMTLS].
	prepareMTLS func(catalog.ObjectKey, catalog.ServiceName, access.MTLS) access.StoredMTLS
}

// upToDate reports whether converting the item's object again would give the same result.
func (c *converter) upToDate(it *item) bool {
	return !it.kind.volatile && !slices.ContainsFunc(it.parents, func(p parent) bool { return c.exportOf(p.service) != p.export })
}

func (c *converter) convert(k *kind, object *unstructured.Unstructured) *item {
	namespace := object.GetNamespace()
	it := &item{kind: k, object: object, created: object.GetCreationTimestamp().UTC(), status: readStatus[objectStatus](object)}
	it.origin = traffic.Origin{Kind: k.name, Cluster: c.cluster, Namespace: namespace, Name: c.storedName(namespace, object.GetName())}
	it.key = catalog.ObjectKey{Kind: k.copiedAs, Name: c.cluster + "/" + it.origin.Path()}
	if it.key.Kind != "" {
		k.convert(c, it)
	}
	switch {
	case it.spec == nil:
	case len(it.spec) > catalog.MaxSpec:
		it.problem = &problem{reasonTooLarge, tooLarge(it.spec)}
	default:
		it.decoded = traffic.Decode(traffic.Stored{Kind: string(k.copiedAs), Name: it.key.Name, WrittenAt: time.Now(), Spec: it.spec})
		if it.decoded != nil && it.decoded.Invalid != "" {
			it.problem = &problem{traffic.UnsupportedValue, it.decoded.Invalid}
		}
	}
	if it.problem != nil {
		it.spec, it.decoded = nil, nil
	}
	if c.local && k.localize != nil {
		k.localize(it)
	}
	return it
}

func tooLarge(spec []byte) string {
	return fmt.Sprintf("its stored form has %d bytes, and the limit is %d; split it into several objects", len(spec), catalog.MaxSpec)
}

// storedName returns an object's name. If CLUSTER/NAMESPACE/NAME would be too long, it replaces
// the end of the name by a hash.
func (c *converter) storedName(namespace, name string) string {
	const hashLength = 16
	room := catalog.MaxOrigin - len(c.cluster) - len(namespace) - len("//") // at least 61
	if len(name) <= room {
		return name
	}
	return fmt.Sprintf("%s%.8x", name[:room-hashLength], sha256.Sum256([]byte(name)))
}

// readSpec decodes as much of an object's spec as it can. An unknown field is an error.
func readSpec[T any](object *unstructured.Unstructured) (spec T, err error) {
	err = decodeSpec(object, &spec)
	return spec, err
}

func decodeSpec(object *unstructured.Unstructured, into any) error {
	data, err := json.Marshal(object.Object["spec"])
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	return decoder.Decode(into)
}

func encode[T any](created time.Time, spec T) []byte {
	data, _ := json.Marshal(traffic.FromCluster[T]{CreatedAt: created, Spec: spec}) // it was decoded from JSON
	return data
}

func invalid(errs ...error) *problem {
	return &problem{traffic.UnsupportedValue, brief.OneLine(errs...)}
}

// verbatim stores the spec of a declared kind as it is.
func (c *converter) verbatim(it *item) {
	spec := reflect.New(it.kind.Type).Interface()
	if err := decodeSpec(it.object, spec); err != nil {
		it.problem = invalid(err)
		return
	}
	it.spec = encode(it.created, spec)
	if limited, ok := spec.(interface{ Limitations() traffic.Limitations }); ok {
		it.warnings = limited.Limitations().Warnings()
	}
}

// validated is [converter.verbatim] for a kind that package traffic does not validate.
func (c *converter) validated(it *item) {
	spec, _ := json.Marshal(it.object.Object["spec"]) // it was decoded from JSON
	checked, err := it.kind.Check(it.origin.Path(), spec)
	if err != nil {
		it.problem = invalid(err)
		return
	}
	it.spec = encode(it.created, json.RawMessage(checked))
}

func (c *converter) httpRoute(it *item) {
	var spec gateway.HTTPRouteSpec
	err := gatewayapi.Decode(it.object.Object["spec"], &spec).Err()
	if gatewayapi.HasServiceParent(spec.ParentRefs) {
		c.route(it, spec.ParentRefs, gatewayapi.HTTPRoute(it.origin.Namespace, &spec), err)
	}
}

func (c *converter) grpcRoute(it *item) {
	var spec gateway.GRPCRouteSpec
	err := gatewayapi.Decode(it.object.Object["spec"], &spec).Err()
	if gatewayapi.HasServiceParent(spec.ParentRefs) {
		c.route(it, spec.ParentRefs, gatewayapi.GRPCRoute(it.origin.Namespace, &spec), err)
	}
}

// route keeps the parents that federator is responsible for. unreadable is the error of decoding.
func (c *converter) route(it *item, refs []gateway.ParentReference, result gatewayapi.Result, unreadable error) {
	field, _, _ := unstructured.NestedFieldNoCopy(it.object.Object, "spec", "parentRefs")
	written, _ := field.([]any)
	route := traffic.Route{Rules: result.Route.Rules}
	local := traffic.Route{Rules: result.Route.Rules}
	for i, ref := range refs[:min(len(refs), len(written))] {
		if slices.Contains(result.Foreign, i) {
			continue
		}
		p := c.parent(it.origin.Namespace, ref)
		p.ref, _ = written[i].(map[string]any)
		refused := slices.IndexFunc(result.Refused, func(r gatewayapi.RefusedParent) bool { return r.Index == i })
		if service := localParent(&result, i); c.sidecars && service != nil {
			p.localOnly = p.foreign || refused >= 0
			p.index = len(local.Parents)
			local.Parents = append(local.Parents, *service)
		}
		p.foreign = p.foreign && !c.sidecars
		switch {
		case p.foreign || p.localOnly:
		case refused >= 0:
			p.problem = invalid(result.Refused[refused].Err)
		case !p.export.exported:
			p.problem = &problem{traffic.NotAllowed, fmt.Sprintf("cluster %s does not export service %s; create the route in a cluster that does", c.cluster, p.service)}
		default:
			p.index = len(route.Parents)
			route.Parents = append(route.Parents, result.Route.Parents[slices.Index(result.ParentRefs, i)])
		}
		it.parents = append(it.parents, p)
	}
	var rejection *problem
	switch {
	case unreadable != nil: // a field of a newer Gateway API, which may narrow a match
		rejection = invalid(unreadable)
	case len(result.Errors) > 0:
		rejection = invalid(result.Errors...)
	}
	if len(local.Parents) > 0 {
		it.local = localRoute(it, local, result.Warnings, rejection)
	}
	if len(route.Parents) == 0 {
		return
	}
	if rejection != nil {
		it.problem = rejection
		return
	}
	it.spec = encode(it.created, route)
	for _, w := range result.Warnings {
		it.warnings = append(it.warnings, w.Error())
	}
	it.warnings = append(it.warnings, route.Limitations().Warnings()...)
}

func (c *converter) parent(namespace string, ref gateway.ParentReference) parent {
	if ref.Namespace != nil {
		namespace = string(*ref.Namespace)
	}
	p := parent{service: catalog.ServiceName{Namespace: namespace, Name: string(ref.Name)}}
	p.export = c.exportOf(p.service)
	p.foreign = !p.export.optedIn && (ref.Kind == nil || *ref.Kind != "ServiceImport")
	return p
}

// grant leaves an invalid grant out, so that it permits nothing.
func (c *converter) grant(it *item) {
	spec, err := readSpec[gateway.ReferenceGrantSpec](it.object)
	if result := gatewayapi.ReferenceGrant(&spec); err == nil && result.Relevant && len(result.Errors) == 0 {
		it.spec = encode(it.created, result.Grant)
	}
}

func (c *converter) trafficPolicy(it *item) {
	policy, err := readSpec[traffic.Policy](it.object)
	if err == nil && policy.Fault != nil && policy.Fault.Duration != nil {
		err = errors.New("fault.duration: only federator apply accepts it; set expiresAt")
	}
	if err != nil {
		it.problem = invalid(err)
		return
	}
	for i, ref := range policy.TargetRefs {
		if kind := traffic.Kind(ref.Kind); kind == traffic.HTTPRoute || kind == traffic.GRPCRoute {
			policy.TargetRefs[i].Name = c.storedName(it.origin.Namespace, ref.Name)
		}
	}
	it.spec, it.warnings = encode(it.created, policy), policy.Limitations().Warnings()
}

// accessPolicy stores an invalid policy too, because it must deny.
func (c *converter) accessPolicy(it *item) {
	policy, err := readSpec[access.Policy](it.object)
	// The API server has accepted the object, and to refuse it now would deny every request.
	if dryRun, _ := strconv.ParseBool(it.object.GetAnnotations()[access.IstioDryRunAnnotation]); dryRun {
		policy.DryRun = true
	}
	it.spec = encode(it.created, access.Stored{Policy: policy})
	switch {
	case err != nil:
		it.spec = encode(it.created, access.Unusable(policy, "cannot decode the policy: "+err.Error()))
	case len(it.spec) > catalog.MaxSpec:
		it.spec = encode(it.created, access.Unusable(policy, tooLarge(it.spec)))
	}
	it.denyAll = encode(it.created, access.Unusable(policy, overLimit(it.kind).message))
}

func (c *converter) mtlsPolicy(it *item) {
	spec, err := readSpec[access.MTLS](it.object)
	if err != nil {
		it.problem = invalid(err)
		return
	}
	it.spec = encode(it.created, c.prepareMTLS(it.key, catalog.ServiceName{Namespace: it.origin.Namespace, Name: it.origin.Name}, spec))
}

func storedMTLS(spec []byte) (policy traffic.FromCluster[access.StoredMTLS]) {
	if json.Unmarshal(spec, &policy) != nil {
		policy.Spec.Required = true // as the catalog reads it
	}
	return policy
}

// retireMTLS keeps a requirement after its object is deleted. Only an admin can lift it.
func retireMTLS(spec []byte) []byte {
	policy := storedMTLS(spec)
	if !policy.Spec.Required {
		return nil
	}
	policy.Spec.Removed = true
	return encode(policy.CreatedAt, policy.Spec)
}
