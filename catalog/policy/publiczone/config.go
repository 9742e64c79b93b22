package publiczone

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
)

const (
	// DefaultRate is how many UDP answers a second one network gets.
	DefaultRate = 500

	maxZoneLength = 100
	// All name servers fit into an answer of 1232 bytes.
	maxNameServers, maxNameServerLength = 8, 100
)

// Config is the section publicDNS of a replica's configuration.
type Config struct {
	// Zone is the delegated zone, such as app.example.com. It must be the same on all replicas. Default: none.
	Zone string `json:"zone,omitempty"`
	// Listen are the UDP and TCP addresses on which the replica serves the zone. Without any, it only publishes
	// the host names of its cluster's gateways.
	Listen []string `json:"listen,omitempty"`
	// UpdateListen are the UDP and TCP addresses on which the replica accepts the challenges of ACME clients, by RFC 2136.
	// The internet should not reach them. Default: none.
	UpdateListen []string `json:"updateListen,omitempty"`
	// NameServers are the names to which the parent zone delegates. They are outside the zone.
	NameServers []string `json:"nameServers,omitempty"`
	// TTL is the time to live of the answers, 1s to 24h in whole seconds. Default 5s.
	TTL catalog.Duration `json:"ttl,omitempty"`
	// Rate limits the UDP answers a second to one /24 or /56. Default 500.
	Rate int `json:"rate,omitempty"`
	// Clients lists, for each region, the networks whose clients are nearest to it. Any other client counts
	// as being in the region of the replica that it asks.
	Clients map[string][]netip.Prefix `json:"clients,omitempty"`

	// Records, if set, returns the current records besides addresses. The replica sets it for its server.
	Records func() Records `json:"-"`
}

// Canonical returns a name in lower case, without a final dot.
func Canonical(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// WithDefaults returns the settings with defaults, and with all names in lower case and without a final dot.
func (c Config) WithDefaults() Config {
	if c.Zone == "" {
		return c
	}
	c.Zone = Canonical(c.Zone)
	c.NameServers = slices.Clone(c.NameServers)
	for i, name := range c.NameServers {
		c.NameServers[i] = Canonical(name)
	}
	c.TTL = cmp.Or(c.TTL, catalog.Duration(5*time.Second))
	c.Rate = cmp.Or(c.Rate, DefaultRate)
	return c
}

// Validate reports every problem in a result of [Config.WithDefaults].
func (c Config) Validate() error {
	if c.Zone == "" {
		if len(c.Listen)+len(c.UpdateListen)+len(c.NameServers)+len(c.Clients) > 0 || c.TTL != 0 || c.Rate != 0 {
			return errors.New("publicDNS.zone: expected the delegated zone, such as app.example.com, because other fields of publicDNS are set")
		}
		return nil
	}
	errs := []error{validateName("publicDNS.zone", c.Zone, maxZoneLength), c.validateNameServers(), c.validateClients()}
	errs = append(errs, validateAddresses("listen", c.Listen, "203.0.113.5:53"), validateAddresses("updateListen", c.UpdateListen, ":8654"))
	if i := slices.IndexFunc(c.UpdateListen, func(a string) bool { return slices.Contains(c.Listen, a) }); i >= 0 {
		errs = append(errs, fmt.Errorf("publicDNS.updateListen[%d]: expected another port than that of publicDNS.listen", i))
	}
	if ttl := time.Duration(c.TTL); ttl < time.Second || ttl > 24*time.Hour || ttl%time.Second != 0 {
		errs = append(errs, fmt.Errorf("publicDNS.ttl: expected whole seconds from 1s to 24h, found %s", ttl))
	}
	if c.Rate < 1 || c.Rate > 1_000_000 {
		errs = append(errs, fmt.Errorf("publicDNS.rate: expected 1 to 1000000 answers a second, found %d", c.Rate))
	}
	return errors.Join(errs...)
}

func validateAddresses(field string, addresses []string, example string) error {
	var errs []error
	for i, address := range addresses {
		if _, err := netip.ParseAddrPort(address); err != nil && !isPortOnly(address) {
			errs = append(errs, fmt.Errorf("publicDNS.%s[%d] %.100q: expected IP:PORT or :PORT, for example %s", field, i, address, example))
		}
	}
	return errors.Join(errs...)
}

func isPortOnly(address string) bool {
	_, err := netip.ParseAddrPort("[::]" + address)
	return err == nil
}

func validateName(field, name string, limit int) error {
	if len(name) > limit {
		return fmt.Errorf("%s: expected at most %d characters, found %d", field, limit, len(name))
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return fmt.Errorf("%s %q: expected a name, found an address", field, name)
	}
	for label := range strings.SplitSeq(name, ".") {
		if err := catalog.ValidateLabel("label", label); err != nil {
			return fmt.Errorf("%s %q: %w", field, name, err)
		}
	}
	return nil
}

func (c Config) validateNameServers() error {
	if n := len(c.NameServers); n > maxNameServers || n == 0 && len(c.Listen) > 0 {
		return fmt.Errorf("publicDNS.nameServers: expected the 1 to %d names to which the parent zone delegates %s, found %d",
			maxNameServers, c.Zone, n)
	}
	var errs []error
	for i, name := range c.NameServers {
		field := fmt.Sprintf("publicDNS.nameServers[%d]", i)
		errs = append(errs, validateName(field, name, maxNameServerLength))
		if _, inZone := Relative(name, c.Zone); inZone {
			errs = append(errs, fmt.Errorf("%s %q: expected a name outside %s, because that zone has only the addresses of gateways", field, name, c.Zone))
		}
	}
	return errors.Join(errs...)
}

func (c Config) validateClients() error {
	regionOf := map[netip.Prefix]string{}
	for _, region := range slices.Sorted(maps.Keys(c.Clients)) {
		if err := catalog.ValidateLabel("publicDNS.clients: region", region); err != nil {
			return err
		}
		for _, network := range c.Clients[region] {
			if !network.IsValid() {
				return fmt.Errorf("publicDNS.clients.%s: expected networks such as 198.51.100.0/24, found an empty one", region)
			}
			if other := regionOf[network.Masked()]; other != "" && other != region {
				return fmt.Errorf("publicDNS.clients: %s is listed for %s and for %s; keep one", network, other, region)
			}
			regionOf[network.Masked()] = region
		}
	}
	return nil
}
