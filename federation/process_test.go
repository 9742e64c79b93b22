package federation

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
)

func TestChangedSeparatesReloadableFields(t *testing.T) {
	ttl := catalog.Duration(time.Minute)
	network := []netip.Prefix{netip.MustParsePrefix("10.1.9.0/28")}
	for name, tt := range map[string]struct {
		change        func(*Config)
		live, restart []string
	}{
		"nothing":   {func(*Config) {}, nil, nil},
		"the level": {func(c *Config) { c.Log.Level = "debug" }, []string{"log.level"}, nil},
		"resolvers": {func(c *Config) { c.DNS.Resolvers, c.DNS.TrustedECS = network, network }, []string{"dns.resolvers", "dns.trustedECS"}, nil},
		"both":      {func(c *Config) { c.Log.Level, c.DNS.TTL, c.Services = "debug", &ttl, "x" }, []string{"log.level"}, []string{"dns.ttl", "services"}},
		"addresses": {func(c *Config) { c.Listen.DNS = []string{":53"} }, nil, []string{"listen.dns"}},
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
