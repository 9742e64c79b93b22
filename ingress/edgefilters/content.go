package edgefilters

import (
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	matchingv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/matching/v3"
	brotliv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/brotli/compressor/v3"
	gzipv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/gzip/compressor/v3"
	actionv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/matcher/action/v3"
	bodysizev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/body_size_limit/v3"
	cachev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/cache/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	compressorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/compressor/v3"
	grpcwebv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/grpc_web/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	simplecachev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/cache/simple_http_cache/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// This file has the sections that do not depend on the client: request IDs, the size of bodies, gRPC-Web, compression
// and the cache.

// minCompressedBytes is the smallest response that is worth compressing.
const minCompressedBytes = 256

// compressedTypes is a regular expression for Envoy's default types, and for those that end in +json or +xml. It leaves
// out application/grpc+json, whose messages have their own compression.
const compressedTypes = `(?i)text/(?:html|plain|css|xml|(?:x-)?(?:javascript|js)|ecmascript|jscript)|` +
	`application/(?:(?:x-)?(?:javascript|json)|ecmascript|xml|grpc-web(?:\+proto)?)|` +
	`[a-z]+/(?:[^g]|g[^r]|gr[^p]|grp[^c]).*\+(?:json|xml)`

// addedHeaders sets the request ID and the forwarding headers.
func addedHeaders(e *edgepolicy.Effective) *headermutationv3.HeaderMutationPerRoute {
	if e.RequestID == nil && !e.ForwardingHeaders {
		return nil
	}
	changes := &headermutationv3.Mutations{}
	if e.ForwardingHeaders {
		changes.RequestMutations = forwardingHeaders()
	}
	if id := e.RequestID; id != nil {
		changes.RequestMutations = append(changes.RequestMutations, SetHeader(id.HeaderName(), "%UNIQUE_ID%"))
		changes.ResponseMutations = append(changes.ResponseMutations, SetHeader(id.HeaderName(), "%REQ("+id.HeaderName()+")%"))
	}
	return &headermutationv3.HeaderMutationPerRoute{Mutations: changes}
}

func changeRequest(changes ...*mutationv3.HeaderMutation) *headermutationv3.HeaderMutation {
	return &headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{RequestMutations: changes}}
}

// slot returns a filter that does nothing, unless a route fills it with [inSlot]. It stands in for the filters that
// routes cannot configure.
func slot(name string) *hcmv3.HttpFilter {
	return translate.HTTPFilter(name, &matchingv3.ExtensionWithMatcher{ExtensionConfig: translate.Extension(name, &compositev3.Composite{})})
}

// inSlot runs filters in a [slot]. A composite filter skips the rest of its chain when one filter has waited. So an authorization
// check must be the last of them, and two checks need two slots.
func inSlot(name string, filters ...proto.Message) *matchingv3.ExtensionWithMatcherPerRoute {
	return &matchingv3.ExtensionWithMatcherPerRoute{XdsMatcher: xdsmatch.Always(execute(name, filters))}
}

// execute runs some filters in a slot, in order.
func execute(slot string, filters []proto.Message) *xdsmatch.Choice {
	switch len(filters) {
	case 0:
		return action(&actionv3.SkipFilter{})
	case 1:
		return action(&compositev3.ExecuteFilterAction{TypedConfig: translate.Extension(slot, filters[0])})
	}
	chain := &compositev3.FilterChainConfiguration{}
	for _, filter := range filters {
		chain.TypedConfig = append(chain.TypedConfig, translate.Extension(slot, filter))
	}
	return action(&compositev3.ExecuteFilterAction{FilterChain: chain})
}

func action(config proto.Message) *xdsmatch.Choice {
	return xdsmatch.Action("action", config)
}

// requestFilters fills the [requestSlot], whose last filters are those of a check.
//
// The limit of the body skips WebSockets, whose messages Envoy would add up. It forwards them only once the backend has
// accepted the upgrade.
func requestFilters(e *edgepolicy.Effective, check []proto.Message) *matchingv3.ExtensionWithMatcherPerRoute {
	filters := check
	if e.GRPCWeb {
		filters = append([]proto.Message{&grpcwebv3.GrpcWeb{}}, check...)
	}
	switch {
	case e.MaxBodyBytes == 0 && len(filters) == 0:
		return nil
	case e.MaxBodyBytes == 0:
		return inSlot(requestSlot, filters...)
	}
	limit := &bodysizev3.BodySizeLimit{MaxRequestBytes: wrapperspb.UInt64(uint64(e.MaxBodyBytes))}
	limited := execute(requestSlot, append([]proto.Message{limit}, filters...))
	unlimited := execute(requestSlot, filters)
	upgrade := &matcherv3.HttpRequestHeaderMatchInput{HeaderName: "upgrade"}
	websockets := map[string]*xdsmatch.Choice{"websocket": unlimited, "WebSocket": unlimited}
	return &matchingv3.ExtensionWithMatcherPerRoute{XdsMatcher: xdsmatch.ByValue("upgrade", upgrade, websockets, limited)}
}

func cache(on bool) *matchingv3.ExtensionWithMatcherPerRoute {
	if !on {
		return nil
	}
	return inSlot(cacheFilter, &cachev3.CacheConfig{
		TypedConfig:        translate.Pack(&simplecachev3.SimpleHttpCacheConfig{}),
		AllowedVaryHeaders: lists.Map([]string{"accept-encoding", "accept", "accept-language"}, translate.Exactly),
	})
}

// compressors are off until a route overrides them.
func compressors() []*hcmv3.HttpFilter {
	compressor := func(name string, library proto.Message) *hcmv3.HttpFilter {
		common := &compressorv3.Compressor_CommonDirectionConfig{
			Enabled:          &corev3.RuntimeFeatureFlag{DefaultValue: wrapperspb.Bool(false), RuntimeKey: name},
			MinContentLength: wrapperspb.UInt32(minCompressedBytes),
		}
		common.ProtoReflect().SetUnknown(contentTypeMatcher(compressedTypes))
		return translate.HTTPFilter(name, &compressorv3.Compressor{
			CompressorLibrary: translate.Extension(name, library),
			ChooseFirst:       name == brotliFilter, // browsers list gzip first, without a preference
			ResponseDirectionConfig: &compressorv3.Compressor_ResponseDirectionConfig{
				CommonConfig:         common,
				WeakenEtagOnCompress: true,
				// The offsets of a range refer to the bytes that the backend sent.
				UncompressibleResponseCodes: []uint32{206},
			},
		})
	}
	return []*hcmv3.HttpFilter{compressor(brotliFilter, &brotliv3.Brotli{}), compressor(gzipFilter, &gzipv3.Gzip{})}
}

// contentTypeMatcher encodes the field content_type_matcher, which Envoy 1.40 has and its Go package does not.
func contentTypeMatcher(pattern string) []byte {
	const field = 4
	matcher := translate.Pack(translate.MatchingRegex(pattern)).GetValue()
	return protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), matcher)
}

func compression(on bool) *compressorv3.CompressorPerRoute {
	if !on {
		return nil
	}
	overrides := &compressorv3.CompressorOverrides{ResponseDirectionConfig: &compressorv3.ResponseDirectionOverrides{}}
	return &compressorv3.CompressorPerRoute{Override: &compressorv3.CompressorPerRoute_Overrides{Overrides: overrides}}
}
