package xds

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/federator/federator/internal/traffic/access"
)

// A connection is authorized once, when it is opened. The only way to close it through xDS is
// to change its listener, which then drains all of its connections. So a listener has to change
// when it stops allowing a peer, and must not change when it allows one more. That depends on
// what the client had before, so each stream counts the revocations of its listeners, and the
// count is part of the listener.
//
// The count is also written into the version that the client presents when it reconnects. Any
// replica can then continue with it, and a reconnection closes nothing.

// revocable is the part of a listener that says when its connections must be closed.
type revocable struct {
	// allowed has the same order on every replica. A * at the end of an entry stands for any suffix.
	allowed []string
	// table is what a gRPC server enforces. It says more than allowed only if governed is true.
	table    access.Table
	governed bool
	// build returns the listener after one or more revocations.
	build func(revocations int) *listenerv3.Listener
}

func (r *revocable) digest() string {
	entries := slices.Clone(r.allowed)
	if r.governed {
		for _, class := range r.table {
			entries = append(entries, fmt.Sprint(class.Caller, class.Grant))
		}
	}
	return digest(entries...)
}

// revocations holds the state of one stream's listeners, by the digest of their names.
type revocations map[string]revocationState

type revocationState struct {
	count int
	// allowedDigest is all that is known of a listener from an earlier stream.
	allowedDigest string
	// shared is the listener as the cache has it, and own is this stream's version of it.
	shared, own *resource
}

// apply returns the stream's version of a listener.
func (all revocations) apply(shared *resource) *resource {
	if shared.revocable == nil {
		return shared
	}
	key := digest(shared.name)
	state, known := all[key]
	if state.shared == shared {
		return state.own
	}
	if known && state.revokedBy(shared.revocable) {
		state.count++
	}
	own := *shared
	if state.count > 0 {
		rebuilt := encode(shared.name, shared.revocable.build(state.count))
		own.body, own.version = rebuilt.body, rebuilt.version
	}
	state.shared, state.own, state.allowedDigest = shared, &own, shared.revocable.digest()
	own.resumeToken = fmt.Sprintf("%s.%d.%s", key, state.count, state.allowedDigest)
	own.version += " " + own.resumeToken
	all[key] = state
	return &own
}

// revokedBy reports whether the next listener denies something that was allowed. If it changed
// while the client was disconnected, that has to be assumed.
func (s revocationState) revokedBy(next *revocable) bool {
	if s.shared == nil {
		return s.allowedDigest != next.digest()
	}
	if next.governed && !next.table.Covers(s.shared.revocable.table) {
		return true
	}
	return slices.ContainsFunc(s.shared.revocable.allowed, func(peer string) bool {
		return !slices.ContainsFunc(next.allowed, func(pattern string) bool { return includes(pattern, peer) })
	})
}

// maxResumeTokens limits the listeners whose state passes from one stream to the next.
const maxResumeTokens = maxProxyEntries

// restore reads the tokens in the versions that a client has from an earlier stream. It keeps
// no more of them than the client has listeners, which count against its quota.
func (all revocations) restore(versions []string, listeners int) {
	for _, version := range versions {
		for token := range strings.FieldsSeq(version) {
			parts := strings.SplitN(token, ".", 3)
			if len(parts) != 3 || len(parts[0]) != digestLength || len(parts[2]) != digestLength || len(all) >= min(listeners, maxResumeTokens) {
				continue
			}
			if count, err := strconv.ParseUint(parts[1], 10, 30); err == nil {
				all[strings.Clone(parts[0])] = revocationState{count: int(count), allowedDigest: strings.Clone(parts[2])}
			}
		}
	}
}

// versionInfo is the version of a state-of-the-world response, whose resources have none.
func (r *response) versionInfo() string {
	words := []string{strconv.FormatUint(r.nonce, 10)}
	for _, one := range r.resources {
		if one.resumeToken != "" && len(words) <= maxResumeTokens {
			words = append(words, one.resumeToken)
		}
	}
	return strings.Join(words, " ")
}

// drainOnRevocation makes Envoy drain the connections of a listener when an entry leaves the
// allowed list. Envoy drains a filter chain whose name changes.
func drainOnRevocation(r *resource, allowed []string) *resource {
	r.revocable = &revocable{allowed: allowed, build: func(revocations int) *listenerv3.Listener {
		var listener listenerv3.Listener
		_ = r.body.UnmarshalTo(&listener) // it was encoded from one
		for _, chain := range listener.GetFilterChains() {
			chain.Name += "-" + strconv.Itoa(revocations)
		}
		return &listener
	}}
	return r
}
