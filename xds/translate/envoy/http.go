package envoy

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	preservecasev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/header_formatters/preserve_case/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/xds/translate"
)

// This file has the HTTP settings of every listener and cluster that carries the requests of programs. They
// make Envoy change as little as it can. test/internal/transparency checks that, and lists what it still changes.

const (
	// The limits on the headers of a message are at least those of common servers, so that the program decides.
	maxHeaders, maxHeadersKiB = 10_000, 1024
	// maxHTTP2FieldKiB is the most that Envoy allows for one compressed header of HTTP/2.
	maxHTTP2FieldKiB = 256
	// missingHost is the host of an HTTP/1.0 request that has none, such as a health check of HAProxy.
	missingHost = "localhost"
)

// upgradeProtocols returns the protocols to which a connection can be upgraded: WebSocket, and those of
// "kubectl exec" and "docker attach". Envoy needs a list. It must not have a version of HTTP or TLS,
// whose requests would bypass routes and access policies.
func upgradeProtocols() []string { return []string{"websocket", "spdy/3.1", "tcp"} }

// transparentHTTPManager returns an HTTP connection manager without routes and filters. It does not
// normalize paths; see package access.
func transparentHTTPManager(statPrefix string) *hcmv3.HttpConnectionManager {
	m := &hcmv3.HttpConnectionManager{
		StatPrefix: statPrefix,

		StreamIdleTimeout:     durationpb.New(0),
		StreamFlushTimeout:    durationpb.New(streamFlushTimeout),
		RequestHeadersTimeout: durationpb.New(RequestHeadersTimeout),
		// With any other value, Envoy drops the end of the last response if the client pauses for that long.
		DelayedCloseTimeout: durationpb.New(0),

		CommonHttpProtocolOptions: &corev3.HttpProtocolOptions{MaxHeadersCount: wrapperspb.UInt32(maxHeaders)},
		MaxRequestHeadersKb:       wrapperspb.UInt32(maxHeadersKiB),
		HttpProtocolOptions:       http1Options(),
		Http2ProtocolOptions:      http2Options(),

		Proxy_100Continue:          true,
		GenerateRequestId:          wrapperspb.Bool(false),
		ServerHeaderTransformation: hcmv3.HttpConnectionManager_PASS_THROUGH,
		ForwardClientCertDetails:   hcmv3.HttpConnectionManager_ALWAYS_FORWARD_ONLY,
		LocalReplyConfig:           &hcmv3.LocalReplyConfig{Mappers: []*hcmv3.ResponseMapper{grpcTimeoutStatus()}},
	}
	m.HttpProtocolOptions.AllowCustomMethods = true
	m.HttpProtocolOptions.AcceptHttp_10 = true
	m.HttpProtocolOptions.DefaultHostForHttp_10 = missingHost
	m.Http2ProtocolOptions.MaxConcurrentStreams = wrapperspb.UInt32(maxConcurrentStreams)
	// The connection may come from an Envoy or a gRPC channel that carries other requests too.
	m.Http2ProtocolOptions.OverrideStreamErrorOnInvalidHttpMessage = wrapperspb.Bool(true)

	AddUpgrades(m, upgradeProtocols())
	return m
}

// AddUpgrades makes a manager accept upgrades to more protocols, and returns their new entries.
func AddUpgrades(m *hcmv3.HttpConnectionManager, protocols []string) (added []*hcmv3.HttpConnectionManager_UpgradeConfig) {
	for _, protocol := range protocols {
		added = append(added, &hcmv3.HttpConnectionManager_UpgradeConfig{UpgradeType: protocol})
	}
	m.UpgradeConfigs = append(m.UpgradeConfigs, added...)
	var accepted []string
	for _, upgrade := range m.GetUpgradeConfigs() {
		accepted = append(accepted, upgrade.GetUpgradeType())
	}
	// A server may ignore the offer of an upgrade. Envoy would answer an unknown one with 403.
	m.HttpProtocolOptions.IgnoreHttp_11Upgrade = []*matcherv3.StringMatcher{translate.MatchingRegex("(?i)" + anyTextExcept(accepted))}
	return added
}

// upstreamHTTP uses the client's HTTP version for the upstream request. The pings detect a
// process that hangs while its kernel still answers.
func upstreamHTTP() *httpv3.HttpProtocolOptions {
	http2 := http2Options()
	http2.ConnectionKeepalive = Pings(http2PingInterval, DeadPeerTimeout)
	return &httpv3.HttpProtocolOptions{
		CommonHttpProtocolOptions: &corev3.HttpProtocolOptions{
			IdleTimeout:          durationpb.New(upstreamIdleTimeout),
			MaxHeadersCount:      wrapperspb.UInt32(maxHeaders),
			MaxResponseHeadersKb: wrapperspb.UInt32(maxHeadersKiB),
		},
		UpstreamProtocolOptions: &httpv3.HttpProtocolOptions_UseDownstreamProtocolConfig{
			UseDownstreamProtocolConfig: &httpv3.HttpProtocolOptions_UseDownstreamHttpConfig{HttpProtocolOptions: http1Options(), Http2ProtocolOptions: http2},
		},
	}
}

// http1Options keeps trailers, the case of header names, and reason phrases. Both the listener and the
// cluster need them.
func http1Options() *corev3.Http1ProtocolOptions {
	preserveCase := translate.Extension("preserve_case", &preservecasev3.PreserveCaseFormatterConfig{ForwardReasonPhrase: true})
	return &corev3.Http1ProtocolOptions{
		EnableTrailers: true,
		HeaderKeyFormat: &corev3.Http1ProtocolOptions_HeaderKeyFormat{
			HeaderFormat: &corev3.Http1ProtocolOptions_HeaderKeyFormat_StatefulFormatter{StatefulFormatter: preserveCase},
		},
	}
}

func http2Options() *corev3.Http2ProtocolOptions {
	return &corev3.Http2ProtocolOptions{MaxHeaderFieldSizeKb: wrapperspb.UInt32(maxHTTP2FieldKiB)}
}

func Pings(interval, timeout time.Duration) *corev3.KeepaliveSettings {
	return &corev3.KeepaliveSettings{Interval: durationpb.New(interval), Timeout: durationpb.New(timeout)}
}

// grpcTimeoutStatus ends a gRPC call that timed out with DEADLINE_EXCEEDED. Envoy would translate its
// status 504 to UNAVAILABLE, which callers retry.
func grpcTimeoutStatus() *hcmv3.ResponseMapper {
	isGRPC := withHeader(translate.HasHeader("content-type", translate.Matcher(grpcContentTypes)))
	return &hcmv3.ResponseMapper{
		Filter:       both(withFlags("UT"), isGRPC),
		HeadersToAdd: []*corev3.HeaderValueOption{SetHeader("grpc-status", strconv.Itoa(int(codes.DeadlineExceeded)))},
	}
}

// grpcContentTypes is a pattern for [translate.Matcher].
const grpcContentTypes = "application/grpc*"

func SetHeader(name, value string) *corev3.HeaderValueOption {
	return &corev3.HeaderValueOption{
		Header:       &corev3.HeaderValue{Key: name, Value: value},
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
	}
}

// anyTextExcept returns a regular expression for every text that is not one of some ASCII words. RE2 has
// no negation.
func anyTextExcept(words []string) string {
	rests := map[byte][]string{} // by first character
	for _, word := range words {
		if word != "" {
			rests[word[0]] = append(rests[word[0]], word[1:])
		}
	}
	var alternatives []string
	if !slices.Contains(words, "") {
		alternatives = append(alternatives, "")
	}
	if len(rests) == 0 {
		return "(?:" + strings.Join(append(alternatives, ".+"), "|") + ")"
	}
	firsts := slices.Sorted(maps.Keys(rests))
	alternatives = append(alternatives, "[^"+regexp.QuoteMeta(string(firsts))+"].*")
	for _, first := range firsts {
		alternatives = append(alternatives, regexp.QuoteMeta(string(first))+anyTextExcept(rests[first]))
	}
	return "(?:" + strings.Join(alternatives, "|") + ")"
}

// OnlyHTTP2 makes a cluster speak HTTP/2, whichever version its callers use.
func OnlyHTTP2(options *corev3.Http2ProtocolOptions) *httpv3.HttpProtocolOptions_ExplicitHttpConfig_ {
	return &httpv3.HttpProtocolOptions_ExplicitHttpConfig_{ExplicitHttpConfig: &httpv3.HttpProtocolOptions_ExplicitHttpConfig{
		ProtocolConfig: &httpv3.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{Http2ProtocolOptions: options},
	}}
}
