package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/brief"
)

// keptNameRemarks says where the Service's own name leads, if any cluster keeps it.
func keptNameRemarks(service *catalog.Service) (remarks []string) {
	var full, overflow, local []string
	for _, b := range service.Backends {
		switch {
		case b.Set.KeptName() == catalog.KeptFull:
			full = append(full, b.Set.Cluster)
		case b.Set.KeptName() != "":
			overflow = append(overflow, b.Set.Cluster)
		case b.Set.Source == "kube":
			local = append(local, b.Set.Cluster)
		}
	}
	if len(full)+len(overflow) == 0 {
		return nil
	}
	add := func(clusters []string, leads string) {
		if len(clusters) > 0 {
			remarks = append(remarks, fmt.Sprintf("in cluster %s, %s leads %s", brief.List(clusters, maxSuggested), whatif.OwnName(service.Name), leads))
		}
	}
	add(full, "to the cluster's ready pods, and where the clusterset name does while calls must leave those")
	add(overflow, "to the cluster's ready pods, and to other clusters only while those do not suffice; "+
		"drills, evacuations, weights and capacity do not move its calls")
	add(local, "only to the cluster's own pods, and does not fail over")
	return remarks
}

// outsideRemarks says what each region answers the service's DNS provider, if it has one.
func outsideRemarks(service *catalog.Service, cond *catalog.Conditions) []string {
	settings := outside.SettingsOf(cond, service.Name)
	if settings == nil {
		return nil
	}
	var usual, others []string
	for _, region := range outside.Regions(cond, settings) {
		switch d := outside.Decide(service, cond, region); {
		case d.Leave:
			others = append(others, fmt.Sprintf("outside traffic should leave %s, because %s", region, d.Why))
		case d.Why != "":
			others = append(others, fmt.Sprintf("outside traffic stays in %s, because %s", region, d.Why))
		default:
			usual = append(usual, region)
		}
	}
	if len(usual) == 0 {
		return others
	}
	return slices.Insert(others, 0, "outside traffic is served in "+strings.Join(usual, ", "))
}
