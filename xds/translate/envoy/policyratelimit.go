package envoy

import (
	"math"
	"strconv"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	localratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/local_ratelimit/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/translate"
)

const (
	rateLimitFilter = "rate_limit"
	// maxRateLimitKeys is how many header values or callers Envoy tracks for one limit. It forgets
	// the least recently used.
	maxRateLimitKeys = 10_000
)

func disabledRateLimitFilter() *hcmv3.HttpFilter {
	return translate.DisabledFilter(rateLimitFilter, &localratelimitv3.LocalRateLimit{StatPrefix: rateLimitFilter})
}

// UnlimitedLocalRateLimit returns a configuration to which descriptors can be added. Each tracks at most maxKeys values.
func UnlimitedLocalRateLimit(statPrefix string, maxKeys uint32) *localratelimitv3.LocalRateLimit {
	always := &corev3.RuntimeFractionalPercent{DefaultValue: &typev3.FractionalPercent{Numerator: 100}}
	unlimited := &typev3.TokenBucket{MaxTokens: math.MaxUint32, TokensPerFill: wrapperspb.UInt32(math.MaxUint32), FillInterval: durationpb.New(time.Second)}
	return &localratelimitv3.LocalRateLimit{
		StatPrefix: statPrefix, FilterEnabled: always, FilterEnforced: always,
		TokenBucket: unlimited, AlwaysConsumeDefaultTokenBucket: wrapperspb.Bool(false),
		MaxDynamicDescriptors:  wrapperspb.UInt32(maxKeys),
		EnableRetryAfterHeader: true, RateLimitedAsResourceExhausted: true,
	}
}

// localRateLimit gives each limit a descriptor of its own, so that a request takes a token from
// every limit that applies to it. The trust domain is needed only for limits by caller.
func localRateLimit(limits []traffic.RateLimit, trustDomain string) *localratelimitv3.LocalRateLimit {
	config := UnlimitedLocalRateLimit(rateLimitFilter, maxRateLimitKeys)
	for i, l := range limits {
		var key rateLimitKey
		key.addConstant("limit", strconv.Itoa(i))
		key.addSelectors(l, trustDomain)
		limit := &routev3.RateLimit{Actions: key.actions}
		if l.ResponseHeaders {
			limit.XRatelimitOption = routev3.RateLimit_DRAFT_VERSION_03
		}
		config.RateLimits = append(config.RateLimits, limit)
		config.Descriptors = append(config.Descriptors, &ratelimitv3.LocalRateLimitDescriptor{Entries: key.entries, TokenBucket: &typev3.TokenBucket{
			MaxTokens: translate.NumberOr(l.Burst, l.Requests).GetValue(), TokensPerFill: wrapperspb.UInt32(l.Requests), FillInterval: durationpb.New(l.Period()),
		}})
	}
	return config
}

// rateLimitKey selects the requests of one limit. Each action computes a value from a request, which
// must equal that of the corresponding entry. An entry without a value gives each value its own bucket.
type rateLimitKey struct {
	actions []*routev3.RateLimit_Action
	entries []*ratelimitv3.RateLimitDescriptor_Entry
}

func (k *rateLimitKey) addSelectors(l traffic.RateLimit, trustDomain string) {
	if l.Header != nil {
		k.addHeader("header", l.Header)
	}
	if l.Caller != "" {
		k.addCaller(access.Caller(l.Caller).ID(trustDomain))
	}
}

func (k *rateLimitKey) addConstant(name, value string) {
	k.actions = append(k.actions, &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_GenericKey_{
		GenericKey: &routev3.RateLimit_Action_GenericKey{DescriptorKey: name, DescriptorValue: value},
	}})
	k.entries = append(k.entries, &ratelimitv3.RateLimitDescriptor_Entry{Key: name, Value: value})
}

func (k *rateLimitKey) addHeader(name string, h *traffic.RateLimitHeader) {
	k.actions = append(k.actions, &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_RequestHeaders_{
		RequestHeaders: &routev3.RateLimit_Action_RequestHeaders{HeaderName: strings.ToLower(h.Name), DescriptorKey: name},
	}})
	k.entries = append(k.entries, &ratelimitv3.RateLimitDescriptor_Entry{Key: name, Value: h.Value})
}

// shareServiceRateLimits moves the rate limits of a service from its routes to their virtual host.
// Envoy keeps separate buckets for each copy, so every route would otherwise allow the full rate.
func shareServiceRateLimits(host *routev3.VirtualHost, service traffic.Effective) {
	limits := service.ClientLimits()
	if len(limits) == 0 {
		return
	}
	translate.ConfigureFilter(&host.TypedPerFilterConfig, rateLimitFilter, localRateLimit(limits, ""))
	for _, route := range host.GetRoutes() {
		if proto.Equal(route.GetTypedPerFilterConfig()[rateLimitFilter], host.GetTypedPerFilterConfig()[rateLimitFilter]) {
			delete(route.TypedPerFilterConfig, rateLimitFilter)
		}
	}
}
