package strictmtls

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// maxDefaults limits the defaults that "mtls list" describes.
const maxDefaults = 1000

// describeDefaults returns a sentence for each default with a section mtls.
func describeDefaults(cond *catalog.Conditions) (lines []string) {
	statuses := cond.Defaults.Statuses(cond.Regions(), cond.ClusterRegion)
	for i, o := range cond.Defaults.All() {
		if o.MTLS == nil {
			continue
		}
		line := o.Origin.String()
		exceptions := exemptions(o)
		switch {
		case o.MTLS.Mode == defaults.Permissive:
			line += " exempts its namespace"
			exceptions = nil
		case o.MTLS.Mode == "":
			line += " exempts " + brief.List(exceptions, maxSuggested)
			exceptions = nil
		case o.Kind == defaults.NamespacePolicy:
			line += " requires mTLS in its namespace"
		case o.Regions == nil:
			line += " requires mTLS in all regions"
		default:
			line += " requires mTLS in " + strings.Join(o.Regions, ", ")
		}
		if exceptions != nil {
			line += ", except for " + brief.List(exceptions, maxSuggested)
		}
		if o.Final {
			line += "; no other policy can exempt anything"
		}
		for _, w := range statuses[i].Warnings {
			if strings.HasPrefix(w.Message, "mtls.") {
				line += "; but " + w.Message
			}
		}
		lines = append(lines, line)
	}
	return brief.Most(lines, maxDefaults)
}

func exemptions(o *defaults.Object) (all []string) {
	all = lists.Map(o.ExceptNamespaces, func(namespace string) string { return namespace + "/*" })
	for _, e := range o.MTLS.Exempt {
		if e.Ports == nil {
			all = append(all, e.Service)
		}
		for _, port := range e.Ports {
			all = append(all, fmt.Sprint(e.Service, ":", port))
		}
	}
	return all
}

// requiringDefaults names the defaults that make a port of a service strict. One that is not exported is taken to be in a cluster.
func requiringDefaults(c *catalog.Catalog, written, cluster string) (names []string) {
	name, err := catalog.ParseServiceName(written)
	if err != nil {
		return nil
	}
	add := func(number uint16, cluster string) {
		if d := serverport.DefaultMTLS(c.Conditions(), name, number, cluster); d.Strict && !slices.Contains(names, d.By.String()) {
			names = append(names, d.By.String())
		}
	}
	s := c.Service(name)
	if s == nil {
		add(0, cluster)
		return names
	}
	for _, b := range s.Backends {
		for _, p := range b.Set.Ports {
			add(p.Number, b.Set.Cluster)
		}
	}
	return names
}
