package ir

import (
	"strconv"
	"strings"

	"github.com/federator/federator/catalog"
)

// This file has the names on which Envoy's bootstrap, its filters and package tap agree.

// TapLayer is the runtime layer of an Envoy that turns its tap logs on. The value of a key is the number of
// requests in a million that a log sends to the replicas. A log whose key is absent does nothing.
const TapLayer = "federator.tap"

// The keys of the filters that carry the calls to several services, and of those that serve a program.
const SharedTapKey, ServedTapKey = TapLayer + ".shared", TapLayer + ".served"

// TapKey is the key of the filters that carry the calls to one service.
func TapKey(service catalog.ServiceName) string { return TapLayer + ".calls." + service.String() }

// The lines of an entry of a tap log. No value of HTTP can have a line break.
const (
	// TapTarget is the target of the golden signals. It is empty on the serving side.
	TapTarget = iota
	TapCluster
	TapEndpoint
	TapTLS
	// TapServer is the address at which the request was served, and TapCaller is the identity that it came with.
	TapServer
	TapCaller
	TapStart
	TapMicroseconds
	TapMilliseconds
	TapStatus
	TapGRPCStatus
	// TapDetails are the response code details, then [TapSeparator], and then, with spaces between them, the response flags, the
	// upstream protocol, the values of [MarkItem] and [WebStatusItem], and the failure of the transport. Release 0.4.0 reads up to
	// the separator.
	TapDetails
	// TapGuards is the route's metadata under [GuardsMetadataKey], as JSON.
	TapGuards
	TapMethod
	TapPath
	TapLines
)

// TapUpstream is the address to which the calling side has connected. It shares a line with what only the serving side has.
const TapUpstream = TapCaller

// TapSeparator is in no details of Envoy, which have no spaces.
const TapSeparator = "[ "

// GuardsMetadataKey has the policies that can refuse the requests of a gateway's route, under the keys below.
const GuardsMetadataKey = "federator.guards"

// The ways in which a gateway refuses a request.
const TokenGuard, KeyGuard, RuleGuard, LimitGuard, CheckGuard = "jwt", "apiKeys", "rules", "rateLimits", "externalAuth"

// ProcessorGuard has the policy whose processor can fail a request.
const ProcessorGuard = "externalProcessor"

// PortOfCluster returns the number after the colon in the name of a service's cluster, or 0.
func PortOfCluster(name string) uint16 {
	_, rest, _ := strings.Cut(name, ":")
	digits := rest[:len(rest)-len(strings.TrimLeft(rest, "0123456789"))]
	number, _ := strconv.ParseUint(digits, 10, 16)
	return uint16(number)
}

// ServiceOfTarget returns the federated, local or external service that a target or a cluster belongs to.
func ServiceOfTarget(target string) catalog.ServiceName {
	if service, _, ok := ParseExternalCluster(target); ok {
		return service
	}
	host, _, _ := strings.Cut(strings.TrimPrefix(target, ObservedPrefix), ":")
	name, rest, _ := strings.Cut(host, ".")
	namespace, _, _ := strings.Cut(rest, ".")
	return catalog.ServiceName{Namespace: namespace, Name: name}
}

// The counter of the requests that went on without their processor has these around the name of its policy.
const ProcessorInfix, FailedOpenSuffix = ".ext_proc.", ".failure_mode_allowed"
