package ir

import (
	"strconv"
	"time"
)

// This file has the names with which Envoy counts the failures on its own side.

// A series of [FailedConnections] whose target begins with one of these prefixes counts the calls that lead to no service. The
// rest is the host of a request, or NAMESPACE/NAME:PORT. A caller chooses both, so these series have a scope of their own, with
// at most [MaxUnknownSeries].
const UnknownHostPrefix, UnknownPortPrefix = "unknown/host/", "unknown/port/"

// MaxUnknownSeries and MaxUnknownBytes limit the number and the length of the names in one Envoy.
const MaxUnknownSeries, MaxUnknownBytes = 64, 160

// UnknownPortLabel and DialedLabel are keys under [MetadataKey] of the cluster of an address. They have the target for a port
// that the service lacks, and that for one which it has.
const UnknownPortLabel, DialedLabel = "unknown_port", "dialed"

// NobodySpokeField is the fourth field of the [FailedConnections] that waited and ended without a byte in either direction.
const NobodySpokeField = "mute"

// Items among the flags. ClusterItem is in the series of requests that may have failed, and DeadlineItem in a tap.
const ClusterItem, DeadlineItem = "cluster", "deadline"

// UploadItem is among the flags in a tap. Its value is "-" if Envoy has not received the end of the request.
const UploadItem = "upload"

// DeadlineHeader has the time that a gRPC call has left.
const DeadlineHeader = "grpc-timeout"

// A gRPC client ends a stream in the same way when its deadline expires and when it has read enough. Only the duration tells
// them apart. Envoy sees the start of a call later than the client, so a call has expired if it has lasted for half of its
// deadline, and for all but deadlineSlack of it.
const deadlineSlack = 500 * time.Millisecond

// ExpiredExpression is [HasExpired] in Envoy's CEL. It is false for an invalid header.
func ExpiredExpression() string {
	const header = "request.headers['" + DeadlineHeader + "']"
	const deadline = "duration(" + header + ".replace('m', 'ms').replace('u', 'us').replace('n', 'ns').lowerAscii())"
	slack := "duration('" + deadlineSlack.String() + "')"
	return header + ".matches('^[0-9]{1,8}[mun]$|^[0-9]{1,5}[HMS]$') && " +
		deadline + " <= request.duration + (request.duration < " + slack + " ? request.duration : " + slack + ")"
}

// HasExpired reports whether a call with a value of [DeadlineHeader] has lasted until its deadline.
func HasExpired(header string, lasted time.Duration) bool {
	if header == "" {
		return false
	}
	units := map[byte]time.Duration{'H': time.Hour, 'M': time.Minute, 'S': time.Second, 'm': time.Millisecond, 'u': time.Microsecond, 'n': 1}
	unit := units[header[len(header)-1]]
	n, err := strconv.ParseUint(header[:len(header)-1], 10, 27)
	if err != nil || unit == 0 || unit >= time.Second && n > 99_999 {
		return false
	}
	return time.Duration(n)*unit <= lasted+min(lasted, deadlineSlack)
}
