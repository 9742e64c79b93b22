package publiczone

import (
	"net/netip"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

func TestServicesOfHostNames(t *testing.T) {
	for host, want := range map[string]string{
		"app.example.com":               "zone-apex",
		"www.app.example.com":           "www",
		"api.eu.app.example.com":        "api-dot-eu",
		"*.app.example.com":             "any-host",
		"*.eu.app.example.com":          "any-host-dot-eu",
		"xn--bcher-kva.app.example.com": "xn--bcher-kva",
		"zone-apex.app.example.com":     "stands for another host name",
		"any-host.app.example.com":      "stands for another host name",
		"a-dot-b.app.example.com":       "stands for another host name",
		"myapp.example.com":             "outside",
		"*.example.com":                 "outside",

		strings.Repeat("a", 60) + ".eu.app.example.com": "at most 63 characters",
	} {
		relative, inZone := Relative(host, "app.example.com")
		name, err := ServiceOf(relative)
		switch {
		case !inZone && want != "outside":
			t.Errorf("%s: expected %q, found it outside the zone", host, want)
		case inZone && err != nil && !strings.HasSuffix(err.Error(), want):
			t.Errorf("%s: expected %q, found %v", host, want, err)
		case inZone && err == nil && name != catalog.ServiceName{Namespace: Namespace, Name: want}:
			t.Errorf("%s: expected %q, found %s", host, want, name)
		}
	}
}

func TestNoTwoHostNamesShareAService(t *testing.T) {
	label := rapid.SampledFrom([]string{"a", "dot", "a-dot", "dot-a", "a-dot-a", "any-host", "zone-apex"})
	host := rapid.Custom(func(t *rapid.T) string {
		labels := rapid.SliceOfN(label, 0, 3).Draw(t, "labels")
		if rapid.Bool().Draw(t, "wildcard") {
			labels = append([]string{"*"}, labels...)
		}
		return strings.Join(labels, ".")
	})
	rapid.Check(t, func(t *rapid.T) {
		hostOf := map[catalog.ServiceName]string{}
		for _, h := range rapid.SliceOfN(host, 50, 50).Draw(t, "hosts") {
			name, err := ServiceOf(h)
			if other, taken := hostOf[name]; err == nil && taken && other != h {
				t.Fatalf("%q and %q both have service %s", h, other, name)
			}
			hostOf[name] = h
		}
	})
}

func TestMistakesInTheSettings(t *testing.T) {
	network := []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}
	for name, c := range map[string]struct {
		change func(*Config)
		want   string
	}{
		"valid":                  {func(*Config) {}, ""},
		"off":                    {func(c *Config) { *c = Config{} }, ""},
		"only publishing":        {func(c *Config) { c.Listen, c.NameServers = nil, nil }, ""},
		"no zone":                {func(c *Config) { c.Zone = "" }, "publicDNS.zone: expected the delegated zone"},
		"a wildcard as the zone": {func(c *Config) { c.Zone = "*.example.com" }, `publicDNS.zone "*.example.com"`},
		"no port":                {func(c *Config) { c.Listen[0] = "203.0.113.5" }, "expected IP:PORT"},
		"no name server":         {func(c *Config) { c.NameServers = nil }, "to which the parent zone delegates app.example.com"},
		"a name server inside":   {func(c *Config) { c.NameServers[0] = "NS.app.example.com." }, "expected a name outside"},
		"an address":             {func(c *Config) { c.NameServers[0] = "203.0.113.5" }, "found an address"},
		"no rate limit":          {func(c *Config) { c.Rate = -1 }, "publicDNS.rate"},
		"a TTL below a second":   {func(c *Config) { c.TTL = 1000 }, "publicDNS.ttl"},
		"a network twice":        {func(c *Config) { c.Clients["west"] = network }, "listed for east and for west"},
	} {
		config := Config{
			Zone: "App.Example.com.", Listen: []string{":53", "[2001:db8::1]:53"}, NameServers: []string{"ns1.example.com."},
			Clients: map[string][]netip.Prefix{"east": network},
		}
		c.change(&config)
		err := config.WithDefaults().Validate()
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: expected %q, found %v", name, c.want, err)
		}
	}
}
