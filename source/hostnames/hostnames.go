// Package hostnames turns the endpoints that are written as host names into endpoints with addresses, as pure
// functions. Package lookup finds the addresses.
//
// An entry of [catalog.EndpointSet.Hosts] has the ID NAME, or NAME/ID if its author gave it one. Each of its addresses
// becomes an ordinary endpoint with the ID ADDRESS@NAME or ADDRESS@NAME/ID. The published endpoints are therefore also
// the record of the last good answer, and every region knows the name for its health checks.
package hostnames

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
)

const (
	// MaxPerService limits the host names of a service in one cluster, and MaxAddresses the addresses of one name.
	MaxPerService, MaxAddresses = 64, 64
	// MaxLength limits a name together with its ID. It leaves room for an address in the ID of an endpoint.
	MaxLength = 200
)

// The last label starts with a letter, so that a mistyped address is not a name.
var pattern = regexp.MustCompile(`^([a-z0-9_]([-a-z0-9_]{0,61}[a-z0-9_])?\.)*[a-z]([-a-z0-9_]{0,61}[a-z0-9])?$`)

// Parse returns a host name in lower case, without a final dot.
func Parse(written string) (string, error) {
	if len(written) > MaxLength {
		return "", fmt.Errorf("expected a host name of at most %d characters", MaxLength)
	}
	name := strings.ToLower(strings.TrimSuffix(written, "."))
	if !pattern.MatchString(name) {
		return "", errors.New("expected a host name such as db.shop.example")
	}
	return name, nil
}

// ID returns the ID of an entry of Hosts. given is the ID that its author wrote, or "".
func ID(name, given string) string {
	if given == "" || given == name {
		return name
	}
	return name + "/" + given
}

// Split is the inverse of [ID].
func Split(id string) (name, given string) {
	name, given, _ = strings.Cut(id, "/")
	return name, given
}

// Names returns the distinct names in the Hosts of a set, in order.
func Names(set *catalog.EndpointSet) (names []string) {
	for _, host := range set.Hosts {
		name, _ := Split(host.ID)
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// NameOf returns the host name from which an endpoint has its address, or "".
func NameOf(e *catalog.Endpoint) string {
	address, id, found := strings.Cut(e.ID, "@")
	if !found || address != e.Address.String() {
		return ""
	}
	name, _ := Split(id)
	if !pattern.MatchString(name) {
		return ""
	}
	return name
}

// Addresses returns the addresses that a name has in a set, in order. The set may be nil.
func Addresses(set *catalog.EndpointSet, name string) (addresses []netip.Addr) {
	if set == nil {
		return nil
	}
	for i := range set.Endpoints {
		if NameOf(&set.Endpoints[i]) == name {
			addresses = append(addresses, set.Endpoints[i].Address)
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return slices.Compact(addresses)
}

// WithAddresses returns the set in which one of its host names has exactly these addresses. The endpoints of host
// names come last, in the order of their IDs. The argument is not modified.
func WithAddresses(set catalog.EndpointSet, name string, addresses []netip.Addr) catalog.EndpointSet {
	var plain, named []catalog.Endpoint
	for _, e := range set.Endpoints {
		switch NameOf(&e) {
		case "":
			plain = append(plain, e)
		case name:
		default:
			named = append(named, e)
		}
	}
	for _, host := range set.Hosts {
		if own, _ := Split(host.ID); own != name {
			continue
		}
		for _, address := range addresses {
			e := host
			e.ID = address.String() + "@" + host.ID
			e.Address = address
			named = append(named, e)
		}
	}
	slices.SortFunc(named, func(a, b catalog.Endpoint) int { return strings.Compare(a.ID, b.ID) })
	set.Endpoints = append(plain, named...)
	return set
}

// Complete adds to an incomplete answer the earlier addresses of the families that it lacks.
func Complete(answer, earlier []netip.Addr) []netip.Addr {
	all := slices.Clone(answer)
	for _, old := range earlier {
		if !slices.ContainsFunc(answer, func(a netip.Addr) bool { return a.Is4() == old.Is4() }) {
			all = append(all, old)
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return all[:min(len(all), MaxAddresses)]
}

// KeepAddresses returns what to publish for the set of a source, whose Hosts are those without a complete answer.
// They keep their published addresses. The result has no Hosts. published may be nil.
func KeepAddresses(set catalog.EndpointSet, published *catalog.EndpointSet) catalog.EndpointSet {
	if len(set.Hosts) == 0 {
		return set
	}
	for _, name := range Names(&set) {
		set = WithAddresses(set, name, Complete(Addresses(&set, name), Addresses(published, name)))
	}
	set.Hosts = nil
	return set
}
