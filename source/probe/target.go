package probe

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/source/hostnames"
)

// Key identifies a probed endpoint.
type Key struct {
	Set      catalog.SetKey
	Endpoint string // its ID
}

// Target is one endpoint and how to probe it. Equal targets are the same target.
type Target struct {
	Key
	// Address is what is dialed: IP:port.
	Address string
	Check   catalog.Check
	// ConnectTimeout limits the connection attempt, within the timeout of the check. 0 means no limit of its own.
	ConnectTimeout time.Duration
	// mayBeProxy is true if the set names identities or the endpoint has a sidecar, so that an Envoy may accept its connections.
	mayBeProxy bool
	// isDefault is true for a default check, which can fail with [ErrRejected]. IsUDP is true if it is of a UDP port.
	isDefault, IsUDP bool
}

// Targets returns the targets of a set: none without a check, else one for
// every endpoint.
func Targets(set *catalog.EndpointSet) []Target {
	if set.Check == nil {
		return nil
	}
	port, ok := checkedPort(set)
	if !ok {
		return nil
	}
	targets := make([]Target, 0, len(set.Endpoints))
	for i := range set.Endpoints {
		targets = append(targets, target(set, &set.Endpoints[i], port, *set.Check))
	}
	return targets
}

// defaultCheck is that of a set for which [catalog.EndpointSet.HasDefaultCheck] is true.
var defaultCheck = catalog.Check{
	Kind: catalog.CheckTCP, Interval: 2 * time.Second, Timeout: time.Second, HealthyThreshold: 2, UnhealthyThreshold: 2,
}

// DefaultTarget returns the target of an endpoint in a set that has the default check.
func DefaultTarget(set *catalog.EndpointSet, e *catalog.Endpoint) Target {
	port, isTCP := checkedPort(set)
	if !isTCP {
		port = lists.First(set.Ports, func(p catalog.Port) bool { return p.Protocol == catalog.UDP })
	}
	t := target(set, e, port, defaultCheck)
	t.mayBeProxy = false // nobody has asked for a connection that reaches the program
	t.isDefault = true
	t.IsUDP = !isTCP
	return t
}

func target(set *catalog.EndpointSet, e *catalog.Endpoint, port catalog.Port, check catalog.Check) Target {
	number := strconv.Itoa(int(e.PortNumber(port)))
	if e.Origin != "" {
		check.Ask(catalog.CheckTCP, catalog.CheckDetail{}) // the check was written for the endpoints of another source
	}
	if name := hostnames.NameOf(e); name != "" && check.Host == "" {
		check.Host = hostHeader(name, number, check.Detail.TLS)
	}
	return Target{
		Key:     Key{Set: set.SetKey, Endpoint: e.ID},
		Address: net.JoinHostPort(e.Address.String(), number),
		Check:   bounded(check),

		mayBeProxy: len(set.Identities) > 0 || e.Sidecar != "",
	}
}

// hostHeader is the Host header that a client sends to a name. It is also the default name of the TLS server.
func hostHeader(name, port string, tls bool) string {
	if tls && port == "443" || !tls && port == "80" {
		return name
	}
	return name + ":" + port
}

// bounded clamps the settings of a check, which may come from another region or from a source that
// does not validate them.
func bounded(c catalog.Check) catalog.Check {
	c.Path = cmp.Or(c.Path, "/")
	c.Interval = min(max(c.Interval, 100*time.Millisecond), 5*time.Minute)
	c.Timeout = min(max(c.Timeout, 10*time.Millisecond), time.Minute)
	c.HealthyThreshold = min(max(c.HealthyThreshold, 1), 10)
	c.UnhealthyThreshold = min(max(c.UnhealthyThreshold, 1), 10)
	return c
}

// checkedPort is the port that the set's check names, or the first TCP port.
func checkedPort(set *catalog.EndpointSet) (catalog.Port, bool) {
	i := slices.IndexFunc(set.Ports, func(p catalog.Port) bool {
		if set.Check != nil && set.Check.Port != "" {
			return p.Name == set.Check.Port
		}
		return p.Protocol == catalog.TCP
	})
	if i < 0 {
		return catalog.Port{}, false
	}
	return set.Ports[i], true
}
