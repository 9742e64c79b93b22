package replica

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

// Changed lists the fields that differ, in either direction: those that a reload applies (live), and those that need a
// restart.
func TestChangedSeparatesReloadableFields(t *testing.T) {
	ttl := catalog.Duration(time.Minute)
	network := []netip.Prefix{netip.MustParsePrefix("10.1.9.0/28")}
	for name, tt := range map[string]struct {
		change        func(*Config)
		live, restart []string
	}{
		"nothing":   {change: func(*Config) {}},
		"the level": {change: func(c *Config) { c.Log.Level = "debug" }, live: []string{"log.level"}},
		"resolvers": {
			change: func(c *Config) { c.DNS.Resolvers, c.DNS.TrustedECS = network, network },
			live:   []string{"dns.resolvers", "dns.trustedECS"},
		},
		"both": {
			change:  func(c *Config) { c.Log.Level, c.DNS.TTL, c.Services = "debug", &ttl, "x" },
			live:    []string{"log.level"},
			restart: []string{"dns.ttl", "services"},
		},
		"addresses": {change: func(c *Config) { c.Listen.DNS = []string{":53"} }, restart: []string{"listen.dns"}},
	} {
		before := Config{DataDir: "/d"}.WithDefaults()
		after := before
		tt.change(&after)
		for _, pair := range [][2]Config{{before, after}, {after, before}} {
			if live, restart := Changed(pair[0], pair[1]); !slices.Equal(live, tt.live) || !slices.Equal(restart, tt.restart) {
				t.Errorf("%s: expected %v and %v, found %v and %v", name, tt.live, tt.restart, live, restart)
			}
		}
	}
}
