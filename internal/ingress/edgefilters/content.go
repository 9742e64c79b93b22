package edgefilters

import (
	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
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
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	simplecachev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/cache/simple_http_cache/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/ingress/edgepolicy"
	"github.com/federator/federator/internal/xds/translate"
)

// This file has the sections that do not depend on the client: request IDs, the size of bodies, compression and the cache.

// minCompressedBytes is the smallest response that is worth compressing.
const minCompressedBytes = 256

func requestID(id *edgepolicy.RequestID) *headermutationv3.HeaderMutationPerRoute {
	if id == nil {
		return nil
	}
	set := func(format string) []*mutationv3.HeaderMutation {
		return []*mutationv3.HeaderMutation{SetHeader(id.HeaderName(), format)}
	}
	return &headermutationv3.HeaderMutationPerRoute{Mutations: &headermutationv3.Mutations{
		RequestMutations:  set("%UNIQUE_ID%"),
		ResponseMutations: set("%REQ(" + id.HeaderName() + ")%"),
	}}
}

// slot returns a filter that does nothing, unless a route fills it with [inSlot]. It stands in for the filters that
// routes cannot configure.
func slot(name string) *hcmv3.HttpFilter {
	return translate.HTTPFilter(name, &matchingv3.ExtensionWithMatcher{ExtensionConfig: extension(name, &compositev3.Composite{})})
}

func inSlot(name string, filter proto.Message) *matchingv3.ExtensionWithMatcherPerRoute {
	execute := action(&compositev3.ExecuteFilterAction{TypedConfig: extension(name, filter)})
	return &matchingv3.ExtensionWithMatcherPerRoute{XdsMatcher: &xdsmatcherv3.Matcher{OnNoMatch: execute}}
}

func action(config proto.Message) *xdsmatcherv3.Matcher_OnMatch {
	return &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{
		Action: &xdscorev3.TypedExtensionConfig{Name: "action", TypedConfig: translate.Pack(config)},
	}}
}

// bodyLimit skips WebSockets, whose messages Envoy would add up. It forwards them only once the backend has accepted
// the upgrade.
func bodyLimit(bytes uint32) *matchingv3.ExtensionWithMatcherPerRoute {
	if bytes == 0 {
		return nil
	}
	config := inSlot(bodyFilter, &bodysizev3.BodySizeLimit{MaxRequestBytes: wrapperspb.UInt64(uint64(bytes))})
	upgrade := translate.Pack(&matcherv3.HttpRequestHeaderMatchInput{HeaderName: "upgrade"})
	skip := action(&actionv3.SkipFilter{})
	config.XdsMatcher.MatcherType = &xdsmatcherv3.Matcher_MatcherTree_{MatcherTree: &xdsmatcherv3.Matcher_MatcherTree{
		Input: &xdscorev3.TypedExtensionConfig{Name: "upgrade", TypedConfig: upgrade},
		TreeType: &xdsmatcherv3.Matcher_MatcherTree_ExactMatchMap{ExactMatchMap: &xdsmatcherv3.Matcher_MatcherTree_MatchMap{
			Map: map[string]*xdsmatcherv3.Matcher_OnMatch{"websocket": skip, "WebSocket": skip},
		}},
	}}
	return config
}

func cache(on bool) *matchingv3.ExtensionWithMatcherPerRoute {
	if !on {
		return nil
	}
	return inSlot(cacheFilter, &cachev3.CacheConfig{
		TypedConfig:        translate.Pack(&simplecachev3.SimpleHttpCacheConfig{}),
		AllowedVaryHeaders: []*matcherv3.StringMatcher{exactly("accept-encoding"), exactly("accept"), exactly("accept-language")},
	})
}

// compressors are off until a route overrides them.
func compressors() []*hcmv3.HttpFilter {
	compressor := func(name string, library proto.Message) *hcmv3.HttpFilter {
		return translate.HTTPFilter(name, &compressorv3.Compressor{
			CompressorLibrary: extension(name, library),
			ChooseFirst:       name == brotliFilter, // browsers list gzip first, without a preference
			ResponseDirectionConfig: &compressorv3.Compressor_ResponseDirectionConfig{
				CommonConfig: &compressorv3.Compressor_CommonDirectionConfig{
					Enabled:          &corev3.RuntimeFeatureFlag{DefaultValue: wrapperspb.Bool(false), RuntimeKey: name},
					MinContentLength: wrapperspb.UInt32(minCompressedBytes),
				},
				WeakenEtagOnCompress: true,
				// The offsets of a range refer to the bytes that the backend sent.
				UncompressibleResponseCodes: []uint32{206},
			},
		})
	}
	return []*hcmv3.HttpFilter{compressor(brotliFilter, &brotliv3.Brotli{}), compressor(gzipFilter, &gzipv3.Gzip{})}
}

func compression(on bool) *compressorv3.CompressorPerRoute {
	if !on {
		return nil
	}
	overrides := &compressorv3.CompressorOverrides{ResponseDirectionConfig: &compressorv3.ResponseDirectionOverrides{}}
	return &compressorv3.CompressorPerRoute{Override: &compressorv3.CompressorPerRoute_Overrides{Overrides: overrides}}
}
