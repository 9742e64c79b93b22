// Package plainerror rewrites the errors of gRPC and of Go's contexts and dialer in words that an operator can use.
//
// It works on text, because such errors arrive inside the messages of other replicas, including those of older releases.
package plainerror

import (
	"regexp"
	"slices"
	"strings"
)

// rules are applied in their order, so those that unwrap a cause come before those that rewrite it.
var rules = []struct {
	raw   *regexp.Regexp
	plain string
}{
	{regexp.MustCompile(`rpc error: code = \w+ desc = `), ""},
	{regexp.MustCompile(`(latest balancer error|last connection error|received context error while waiting for new LB policy update): `), ""},
	{regexp.MustCompile(`closing transport due to: .*`), "the server closed the connection"},
	// The closing quote is missing from a message that was shortened.
	{regexp.MustCompile(`connection error: desc = "((?:[^"\\]|\\.)*)"?`), "$1"},
	{regexp.MustCompile(`transport: (Error while dialing: |authentication handshake failed: )`), ""},
	{regexp.MustCompile(`grpc: the (client connection is closing|server has been stopped|connection is \w+)|transport is closing|` +
		`the connection is draining|error reading (from server|server preface): (unexpected )?EOF`), "the connection was closed"},
	{regexp.MustCompile(`error reading (from server|server preface): (read (tcp|unix) \S+: )?(read: )?`), "the connection broke: "},
	{regexp.MustCompile(`keepalive ping failed to receive ACK within timeout`), "the connection timed out"},
	{regexp.MustCompile(`stream terminated by RST_STREAM with error code: \w+`), "the request was interrupted"},
	{regexp.MustCompile(`context deadline exceeded( while waiting for connections to become ready)?`), "timed out"},
	{regexp.MustCompile(`context canceled( while waiting for connections to become ready)?`), "the request was interrupted"},
	{regexp.MustCompile(`dial (?:tcp|unix) (\S+): (?:connect: )?`), "cannot connect to $1: "},
}

// markers has a part of everything that a rule matches. Most texts have none, and searching for them is much faster.
var markers = []string{
	"rpc error", "balancer error", "connection error", "context ", "transport", "grpc: ", "is draining", "error reading",
	"keepalive ping", "RST_STREAM", "dial ",
}

// MayHave reports whether [Rewrite] could change a text.
func MayHave(text string) bool {
	return slices.ContainsFunc(markers, func(marker string) bool { return strings.Contains(text, marker) })
}

// Rewrite replaces the raw errors in a text, and keeps their causes and addresses.
func Rewrite(text string) string {
	if !MayHave(text) {
		return text
	}
	for _, rule := range rules {
		text = rule.raw.ReplaceAllString(text, rule.plain)
	}
	return text
}
