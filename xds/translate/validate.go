package translate

import (
	"fmt"
	"regexp/syntax"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// MaxHostBytes limits the routes of one port. A gRPC client ends its stream, which may serve other
// services too, if it gets a message of more than 4 MiB.
const MaxHostBytes = 3 << 20

// ValidateHost returns the first reason for which a client would reject a virtual host. Package
// traffic validates every object, so this finds only what that validation or the translation missed.
func ValidateHost(host *routev3.VirtualHost) error {
	if routes := host.GetRoutes(); len(routes) == 1 && routes[0].GetName() == "" && routes[0].GetTypedPerFilterConfig() == nil && host.GetTypedPerFilterConfig() == nil {
		return host.Validate() // most services have no route, and walking a message is slow
	}
	if size := proto.Size(host); size > MaxHostBytes {
		return fmt.Errorf("they have %d bytes, and the limit is %d; use fewer matches or shorter header values", size, MaxHostBytes)
	}
	return protorange.Range(host.ProtoReflect(), func(path protopath.Values) error {
		last := path.Index(-1)
		m, isMessage := last.Value.Interface().(protoreflect.Message)
		if !isMessage {
			return nil
		}
		// The constraints of Envoy's API cover nested messages, but not the content of an Any.
		if v, ok := m.Interface().(interface{ Validate() error }); ok && (last.Step.Kind() == protopath.RootStep || last.Step.Kind() == protopath.AnyExpandStep) {
			if err := v.Validate(); err != nil {
				return err
			}
		}
		return validateMessage(m.Interface())
	})
}

// validateMessage applies the checks that Envoy makes in its code.
func validateMessage(m proto.Message) error {
	switch m := m.(type) {
	case *matcherv3.RegexMatcher:
		_, err := syntax.Parse(m.GetRegex(), syntax.Perl)
		return err
	case *corev3.HeaderValue:
		return modifiable(m.GetKey())
	case interface {
		GetRequestHeadersToRemove() []string
		GetResponseHeadersToRemove() []string
	}:
		if err := modifiable(m.GetRequestHeadersToRemove()...); err != nil {
			return err
		}
		return modifiable(m.GetResponseHeadersToRemove()...)
	}
	return nil
}

func modifiable(headers ...string) error {
	for _, name := range headers {
		if strings.HasPrefix(name, ":") || strings.EqualFold(name, "host") {
			return fmt.Errorf("header %.100q cannot be modified", name)
		}
	}
	return nil
}
