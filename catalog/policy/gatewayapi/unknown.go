package gatewayapi

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"
	kjson "sigs.k8s.io/json"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
)

// UnknownFields has the paths of the fields of a spec that this release does not implement, such as "listeners[0].filters".
// They come from a newer Gateway API, or are listed by [Unimplemented]. Any of them may restrict traffic, so the part that has
// one must not be served.
type UnknownFields []string

// wholeSpec stands for a field whose place is not known.
const wholeSpec = "spec"

// maxStrictErrors is the number of unknown fields after which package sigs.k8s.io/json reports no more.
const maxStrictErrors = 100

// Decode reads as much of a spec as it can.
func Decode(written, into any) (unknown UnknownFields) {
	data, _ := json.Marshal(written) // it was decoded from JSON
	strict, err := kjson.UnmarshalStrict(data, into, kjson.DisallowUnknownFields)
	if err != nil || len(strict) >= maxStrictErrors { // err means that a known field has another type now
		return UnknownFields{wholeSpec}
	}
	for _, e := range strict {
		path := wholeSpec
		if field, ok := e.(kjson.FieldError); ok {
			path = field.FieldPath()
		}
		if !strings.Contains(path, "].sessionPersistence.") { // that is ignored as a whole, with a warning
			unknown = append(unknown, path)
		}
	}
	return append(unknown, Unimplemented(into)...)
}

// Unimplemented returns the fields of a spec that the Gateway API's types can hold, and that federator does not implement.
// spec points to any spec.
func Unimplemented(spec any) (fields UnknownFields) {
	var listeners []gateway.Listener
	switch spec := spec.(type) {
	case *gateway.GatewaySpec:
		listeners = spec.Listeners
		for i, address := range spec.Addresses {
			if address.Routability != gateway.GatewayAddressRoutabilityDefault {
				fields = append(fields, index("addresses", i)+".routability")
			}
		}
	case *gateway.ListenerSetSpec:
		listeners = Listeners(spec.Listeners)
	}
	for i, l := range listeners {
		if l.Filters != nil {
			fields = append(fields, index("listeners", i)+".filters")
		}
	}
	return fields
}

// In returns the fields within one entry of a list.
func (u UnknownFields) In(list string, i int) UnknownFields {
	return slices.DeleteFunc(slices.Clone(u), func(path string) bool { return !strings.HasPrefix(path, index(list, i)+".") })
}

// Outside returns the fields that are in no entry of a list.
func (u UnknownFields) Outside(list string) UnknownFields {
	return slices.DeleteFunc(slices.Clone(u), func(path string) bool { return strings.HasPrefix(path, list+"[") })
}

// Err returns nil if there are no fields.
func (u UnknownFields) Err() error {
	if len(u) == 0 {
		return nil
	}
	const most = 3
	what := "the field " + brief.List(u, most)
	if u[0] == wholeSpec {
		what = "a part of the spec"
	}
	return fmt.Errorf("this release of federator does not support %.500s, and ignoring it could admit traffic; remove it, or upgrade federator", what)
}

// RefuseUnknown makes the rules invalid to which unknown fields may apply. They keep their matches, so that their requests
// fail, and do not reach a wider rule.
func (r *GatewayRoute) RefuseUnknown(unknown UnknownFields) {
	for i := range r.Rules {
		rule := &r.Rules[i]
		if err := append(unknown.Outside("rules"), unknown.In("rules", i)...).Err(); err != nil {
			rule.RouteRule = traffic.RouteRule{Name: rule.Name, Matches: rule.Matches}
			rule.Errors = append([]error{err}, rule.Errors...)
			rule.Authorizes = true
		}
	}
}

// Ignored returns the settings of a Gateway, a ListenerSet or a BackendTLSPolicy in a cluster that have no effect. spec points
// to any spec.
func Ignored(spec any) []error {
	switch spec := spec.(type) {
	case *gateway.GatewaySpec:
		inCluster := *spec
		inCluster.Infrastructure = nil
		return ValidateGateway(&inCluster).Warnings
	case *gateway.ListenerSetSpec:
		return ValidateListenerSet(spec).Warnings
	case *gateway.BackendTLSPolicySpec:
		return ValidateBackendTLSPolicy(spec).Warnings
	}
	return nil
}
