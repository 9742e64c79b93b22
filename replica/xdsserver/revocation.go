package xdsserver

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// revocations holds the state of one stream's listeners, by the digest of their names.
type revocations map[string]revocationState

type revocationState struct {
	count int
	// allowedDigest is all that is known of a listener from an earlier stream.
	allowedDigest string
	// shared is the listener as the cache has it, and own is this stream's version of it.
	shared, own *translate.Resource
}

// apply returns the stream's version of a listener.
func (all revocations) apply(shared *translate.Resource) *translate.Resource {
	if shared.Revocable == nil {
		return shared
	}
	key := ir.Digest(shared.Name)
	state, known := all[key]
	if state.shared == shared {
		return state.own
	}
	if known && state.revokedBy(shared.Revocable) {
		state.count++
	}
	own := *shared
	if state.count > 0 {
		rebuilt := translate.Encode(shared.Name, shared.Revocable.Build(state.count))
		own.Body, own.Version = rebuilt.Body, rebuilt.Version
	}
	state.shared, state.own, state.allowedDigest = shared, &own, shared.Revocable.Digest()
	own.ResumeToken = fmt.Sprintf("%s.%d.%s", key, state.count, state.allowedDigest)
	own.Version += " " + own.ResumeToken
	all[key] = state
	return &own
}

// revokedBy reports whether the next listener denies something that was allowed. If it changed
// while the client was disconnected, that has to be assumed.
func (s revocationState) revokedBy(next *translate.Revocable) bool {
	if s.shared == nil {
		return s.allowedDigest != next.Digest()
	}
	if next.Governed && !next.Table.Covers(s.shared.Revocable.Table) {
		return true
	}
	return slices.ContainsFunc(s.shared.Revocable.Allowed, func(peer string) bool {
		return !slices.ContainsFunc(next.Allowed, func(pattern string) bool { return access.Includes(pattern, peer) })
	})
}

// maxResumeTokens limits the listeners whose state passes from one stream to the next.
const maxResumeTokens = envoy.MaxProxyEntries

// restore reads the tokens in the versions that a client has from an earlier stream. It keeps
// no more of them than the client has listeners, which count against its quota.
func (all revocations) restore(versions []string, listeners int) {
	for _, version := range versions {
		for token := range strings.FieldsSeq(version) {
			parts := strings.SplitN(token, ".", 3)
			if len(parts) != 3 || len(parts[0]) != ir.DigestLength || len(parts[2]) != ir.DigestLength || len(all) >= min(listeners, maxResumeTokens) {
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
		if one.ResumeToken != "" && len(words) <= maxResumeTokens {
			words = append(words, one.ResumeToken)
		}
	}
	return strings.Join(words, " ")
}
