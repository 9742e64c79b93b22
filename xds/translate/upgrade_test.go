package translate_test

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/test/support/must"
)

var release = flag.Bool("release", false, "write the listeners of this release to "+releasedFile)

const releasedFile = "testdata/released.txt"

// Envoy closes all connections of a listener whose own settings change, and those of a filter chain that changes. It warns the
// clients of a chain that reads HTTP. Any other chain fails the requests that are on their way. So the Envoys of the
// last release must get from this build what they got from their own.
func TestAnUpgradeOfTheReplicasClosesNoTCPConnection(t *testing.T) {
	found := lastingPartsOfAllCases(t, true)
	released, err := os.ReadFile(releasedFile)
	must.OK(t, err)
	for line := range strings.Lines(string(released)) {
		if line = strings.TrimSpace(line); !slices.Contains(found, line) {
			t.Errorf("this has changed: %s; keep it as it was for the bootstraps of the last release", line)
		}
	}
	if *release && !t.Failed() {
		must.OK(t, os.WriteFile(releasedFile, []byte(strings.Join(lastingPartsOfAllCases(t, false), "\n")+"\n"), 0o644))
	}
}

// A chain that reads HTTP also closes its WebSockets and streams when it changes, which is too high a price for a faster filter.
func TestOnlyNewBootstrapsGetTheFasterRepeatFilter(t *testing.T) {
	const ofLastRelease = "7cfc80482190"
	for _, c := range readCases(t) {
		if c.name != "sidecar-calls" {
			continue
		}
		for _, released := range []bool{true, false} {
			c.released = released
			filter := upstreamFilters(t, c.play(t, transparentSidecar).httpManager(t, "outbound"))[0]
			if found := digest(t, filter); (found == ofLastRelease) != released {
				t.Errorf("the filter has the digest %s; the bootstrap is that of the last release: %t", found, released)
			}
		}
	}
}

// lastingPartsOfAllCases returns the parts for the bootstraps of the last release, or for those of this build.
func lastingPartsOfAllCases(t *testing.T, released bool) (parts []string) {
	for _, c := range readCases(t) {
		c.Signals = true
		c.released = released
		for _, kind := range slices.DeleteFunc(c.Clients, func(kind string) bool { return kind == proxyless }) {
			for _, l := range c.play(t, kind).listeners {
				for _, line := range lastingParts(t, l) {
					parts = append(parts, fmt.Sprintf("%s.%s %s", c.name, kind, line))
				}
			}
		}
	}
	return parts
}

// lastingParts describes each chain of a listener that forwards TCP. If there is one, it adds the listener's own settings.
func lastingParts(t *testing.T, l *listenerv3.Listener) (parts []string) {
	isTCP := func(f *listenerv3.Filter) bool { return f.GetTypedConfig().MessageIs(&tcpv3.TcpProxy{}) }
	for _, chain := range append(slices.Clone(l.GetFilterChains()), l.GetDefaultFilterChain()) {
		if slices.ContainsFunc(chain.GetFilters(), isTCP) && chain.GetName() != "denied" { // which keeps no connection
			parts = append(parts, fmt.Sprintf("listener %s chain %q %s", l.GetName(), chain.GetName(), digest(t, chain)))
		}
	}
	if len(parts) == 0 {
		return nil
	}
	own := proto.CloneOf(l)
	own.FilterChains = nil
	own.DefaultFilterChain = nil
	own.FilterChainMatcher = nil
	return append(parts, fmt.Sprintf("listener %s %s", l.GetName(), digest(t, own)))
}

func digest(t *testing.T, m proto.Message) string {
	var value any
	must.OK(t, json.Unmarshal(asJSON(t, m), &value))
	sorted, err := json.Marshal(value)
	must.OK(t, err)
	return fmt.Sprintf("%.6x", sha256.Sum256(sorted))
}
