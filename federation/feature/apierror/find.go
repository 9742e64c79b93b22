package apierror

import (
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/peering/rpc"
)

// FindService finds an exported service by its written name.
func FindService(c *catalog.Catalog, written string) (*catalog.Service, error) {
	name, err := catalog.ParseServiceName(written)
	if err != nil {
		return nil, Invalid("%v", err)
	}
	if service := c.Service(name); service != nil {
		return service, nil
	}
	var by []string
	for _, r := range c.RefusalsOf(name) {
		by = append(by, fmt.Sprintf("cluster %s exports it, refused by %s", r.Cluster, RulesNamed(r.Rules)))
	}
	if len(by) == 0 {
		return nil, Missing("service", written, ServiceNames(c))
	}
	return nil, rpc.Error(codes.NotFound, "REFUSED", fmt.Sprintf("service %s does not exist: %s; if the export is intended, "+
		"allow the cluster in one of these rules", name, strings.Join(brief.Most(by, maxSuggested), "; ")))
}

// ServiceNames returns the names of the exported services.
func ServiceNames(c *catalog.Catalog) (names []string) {
	for _, service := range c.Services() {
		names = append(names, service.Name.String())
	}
	return names
}

// FindPort finds a TCP port by its name or number.
func FindPort(service *catalog.Service, written string) (catalog.Port, error) {
	var known []string
	for _, p := range service.Ports {
		number := strconv.Itoa(int(p.Number))
		switch {
		case p.Protocol != catalog.TCP:
		case written == number || written == p.Name && written != "":
			return p, nil
		default:
			known = append(known, strings.TrimSpace(p.Name+" "+number))
		}
	}
	return catalog.Port{}, Invalid("port %.40q: expected the name or number of a TCP port of %s, which has: %s",
		written, service.Name, strings.Join(known, ", "))
}

// RulesNamed formats the names of export rules for a message.
func RulesNamed(rules []string) string {
	if len(rules) == 1 {
		return "export rule " + rules[0]
	}
	return "export rules " + strings.Join(brief.Most(rules, maxSuggested), ", ")
}
