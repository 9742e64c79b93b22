package mesh

import (
	"net/netip"
	"slices"
	"strings"
)

// maxNameservers is more than any C library uses.
const maxNameservers = 8

// nameservers returns the servers in the text of resolv.conf. Without any, resolvers use the local machine.
func nameservers(text string) (servers []netip.Addr) {
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 2 || fields[0] != "nameserver" {
			continue
		}
		server, err := netip.ParseAddr(fields[1])
		if err == nil && len(servers) < maxNameservers && !slices.Contains(servers, server.Unmap()) {
			servers = append(servers, server.Unmap())
		}
	}
	if servers == nil {
		return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
	}
	return servers
}

// searchDomains returns those in the text of resolv.conf. The last line that has any decides.
func searchDomains(text string) (domains []string) {
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) > 1 && (fields[0] == "search" || fields[0] == "domain") {
			domains = fields[1:]
		}
	}
	return domains
}

// hostSources returns where the text of nsswitch.conf looks for addresses.
func hostSources(text string) []string {
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		if sources, ok := strings.CutPrefix(strings.TrimSpace(line), "hosts:"); ok {
			return strings.Fields(sources)
		}
	}
	return nil
}
