package edgefilters

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	localratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/local_ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ratelimit/v3"
	metadatav3 "github.com/envoyproxy/go-control-plane/envoy/type/metadata/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate/envoy"
)

const (
	// countMetadata has the tier and the value that the script has found for each limit.
	countMetadata = "federator.edge"
	// A client can usually choose any address of its IPv6 network.
	ipv6ClientBits = 64

	// A flood guard passes at least minFloodRate requests a second, and tracks maxFloodSources values.
	minFloodRate    = 100
	maxFloodSources = 100
	// floodHeader marks the answers of a flood guard for flood.lua, which removes it.
	floodHeader = "x-federator-flood"
)

// limit is one rate limit of a rule.
type limit struct {
	edgepolicy.RateLimit
	of    edgepolicy.Bound
	index int
}

func limitsOf(policies []edgepolicy.Bound) (limits []limit) {
	for _, b := range policies {
		for i, l := range b.Policy.Spec.RateLimits {
			limits = append(limits, limit{l, b, i})
		}
	}
	return limits
}

func (l limit) name() string { return l.of.Policy.ID() + "#" + strconv.Itoa(l.index) }

func (l limit) needsScript() bool {
	return len(l.Tiers) > 0 || l.Per != "" && l.Per != edgepolicy.PerClientAddress
}

// plan returns the limit's entry in the list counts of identity.lua.
func (l limit) plan() fields {
	plan := fields{"name": l.name(), "per": string(l.Per), "header": strings.ToLower(l.Header), "key": ""}
	if l.of.Key != nil {
		plan["key"] = l.of.Key.ID()
	}
	if token := l.of.Token; token != nil {
		plan["subject"] = claimPath(token, "sub")
		if token.Spec.JWT.TierClaim != "" {
			plan["tier"] = claimPath(token, token.Spec.JWT.TierClaim)
		}
		if l.Per == edgepolicy.PerClaim {
			plan["claim"] = claimPath(token, l.Claim)
		}
	}
	return plan
}

// fromScript reads a result of the script into the entry of the same name.
func (l limit) fromScript(entry string) *routev3.RateLimit_Action {
	key := &metadatav3.MetadataKey{Key: countMetadata}
	for _, segment := range []string{l.name(), entry} {
		key.Path = append(key.Path, &metadatav3.MetadataKey_PathSegment{Segment: &metadatav3.MetadataKey_PathSegment_Key{Key: segment}})
	}
	return &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_Metadata{
		Metadata: &routev3.RateLimit_Action_MetaData{DescriptorKey: entry, MetadataKey: key, DefaultValue: "-"},
	}}
}

// value returns the action that finds what the limit counts by, and the name of its entry. It is nil for one count.
func (l limit) value() (action *routev3.RateLimit_Action, entry string) {
	switch l.Per {
	case "":
		return nil, ""
	case edgepolicy.PerClientAddress:
		masked := &routev3.RateLimit_Action_MaskedRemoteAddress{V6PrefixMaskLen: wrapperspb.UInt32(ipv6ClientBits)}
		specifier := &routev3.RateLimit_Action_MaskedRemoteAddress_{MaskedRemoteAddress: masked}
		return &routev3.RateLimit_Action{ActionSpecifier: specifier}, "masked_remote_address"
	}
	return l.fromScript("value"), "value"
}

// regionalLimits returns the filter that asks the replicas about a rule's limits, and its configuration.
func regionalLimits(policies []edgepolicy.Bound) (filter string, config *ratelimitv3.RateLimitPerRoute) {
	if len(policies) == 0 {
		return "", nil
	}
	config = &ratelimitv3.RateLimitPerRoute{Domain: traffic.GatewayDomain}
	failClosed := false
	for _, l := range limitsOf(policies) {
		actions := envoy.NameLimit(l.of.Policy.ID(), strconv.Itoa(l.index))
		if len(l.Tiers) > 0 {
			actions = append(actions, l.fromScript(traffic.DescriptorTier))
		}
		if value, _ := l.value(); value != nil {
			actions = append(actions, value)
		}
		config.RateLimits = append(config.RateLimits, &routev3.RateLimit{Actions: actions})
		failClosed = failClosed || l.FailClosed
	}
	return envoy.RegionalLimitFilter(failClosed), config
}

// highest returns the number of requests of the tier that has the most.
func (l limit) highest() float64 {
	highest := l.Requests
	for _, tier := range l.Tiers {
		highest = max(highest, tier.Requests)
	}
	return float64(highest)
}

func (l limit) highestRate() float64 { return l.highest() / l.Period().Seconds() }

// floodGuard makes each Envoy refuse the requests that are far beyond a limit without asking a replica.
//
// The guard also counts the requests that the replicas refuse. So two requests share a bucket only if they share their
// count in every limit of the rule. Otherwise one client's flood would use up the bucket of the others.
func floodGuard(policies []edgepolicy.Bound) *localratelimitv3.LocalRateLimit {
	if len(policies) == 0 {
		return nil
	}
	limits := limitsOf(policies)
	strictest := slices.MinFunc(limits, func(a, b limit) int { return cmp.Compare(a.highestRate(), b.highestRate()) })
	tokens := func(requests float64) uint32 { return uint32(min(max(2*requests, minFloodRate), math.MaxInt32)) }
	bucket := &typev3.TokenBucket{
		MaxTokens:     tokens(strictest.highest()),
		TokensPerFill: wrapperspb.UInt32(tokens(strictest.highestRate())),
		FillInterval:  durationpb.New(time.Second),
	}
	var actions []*routev3.RateLimit_Action
	var entries []*commonv3.RateLimitDescriptor_Entry
	for _, l := range limits {
		if len(l.Tiers) > 0 {
			actions = append(actions, l.fromScript(traffic.DescriptorTier))
			entries = append(entries, &commonv3.RateLimitDescriptor_Entry{Key: traffic.DescriptorTier})
		}
		if value, entry := l.value(); value != nil {
			actions = append(actions, value)
			entries = append(entries, &commonv3.RateLimitDescriptor_Entry{Key: entry})
		}
	}
	config := envoy.UnlimitedLocalRateLimit(floodFilter, maxFloodSources)
	config.ResponseHeadersToAdd = []*corev3.HeaderValueOption{{Header: &corev3.HeaderValue{Key: floodHeader, Value: "1"}}}
	if len(actions) == 0 {
		config.TokenBucket = bucket
		config.AlwaysConsumeDefaultTokenBucket = nil
		return config
	}
	config.RateLimits = []*routev3.RateLimit{{Actions: actions}}
	config.Descriptors = []*commonv3.LocalRateLimitDescriptor{{Entries: entries, TokenBucket: bucket}}
	return config
}

// guardPlan tells flood.lua which requests share a bucket of the [floodGuard].
func guardPlan(policies []edgepolicy.Bound) fields {
	var limits []string
	var counts []any
	byAddress := false
	for _, l := range limitsOf(policies) {
		limits = append(limits, fmt.Sprint(l.name(), l.RateLimit))
		if l.needsScript() {
			counts = append(counts, l.name())
		}
		byAddress = byAddress || l.Per == edgepolicy.PerClientAddress
	}
	return fields{"limits": ir.Digest(limits...), "counts": counts, "address": byAddress}
}
