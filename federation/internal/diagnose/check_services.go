package diagnose

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/feature/apierror"
)

// Problem dns-off (info): A replica does not serve DNS.
//
// Problem write-lost (warning, info after a day): Two regions wrote an object concurrently, and this write was overwritten.
//
// Problem write-refused (error): This region rejects an object from another region, usually because [clocks are
// wrong](operations.md#clocks-are-wrong).
//
// Problem unowned-health (warning): No replica of a cluster is running, so its endpoints are not checked.
//
// Problem service-conflict (warning): Clusters export a service with different properties. The oldest export takes precedence.
//
// Problem no-endpoints (warning): A cluster exports a service without endpoints.
//
// Problem health-unknown (warning): None of a service's endpoints has a health check result yet.
//
// Problem no-healthy-endpoint (error): A service has no healthy endpoint in any region.
//
// Problem no-healthy-endpoint-in-region (warning): All endpoints of a service in one region are unhealthy. Other regions serve its
// clients.
//
// Problem policy-unreadable (error): A policy needs a newer release.
//
// Problems policy-region, policy-unused (warning, info): A policy names unknown regions, or an unknown service.
//
// Problem policy-refused (warning): A [ResolutionPolicy](failover.md#policies-in-kubernetes) has no effect, because its cluster may not
// export the service.
//
// Problem evacuated (info): A region is [evacuated](failover.md#evacuate-a-region).
//
// Problem evacuation-ignored (warning): Some services still use an evacuated region, because they have no other endpoints or a safety
// rule requires it.

// checkSources reports sources that cannot be read, and clusters in which no replica runs health
// checks.
func (v *View) checkSources() []problem {
	var out []problem
	for i := range v.Clusters {
		c := &v.Clusters[i]
		if r := v.region(c.Region); r != nil && r.removed() {
			continue
		}
		subject := "cluster " + c.Name + " of " + c.Region
		if c.SourceError != "" {
			found := c.SourceError
			if c.services+c.refused > 0 {
				found += "; the last valid state stays published, marked stale"
			}
			out = append(out, problem{severe, "source", subject, "a source that can be read", found,
				"fix the services file, or the connection to the Kubernetes API server; the source is read again automatically", c.StaleSince,
				feature.OfCluster(c.Name)})
		}
		if c.HealthOwner == "" && c.endpoints > 0 {
			out = append(out, problem{severity: warning, code: "unowned-health", subject: subject,
				affects:  feature.OfCluster(c.Name),
				expected: "a replica that checks its endpoints",
				found:    "no replica of the cluster is running", action: "start a replica of this cluster, or join one with --cluster " + c.Name})
		}
	}
	return out
}

// checkServices reports conflicting exports, and services without healthy endpoints.
func (v *View) checkServices() []problem {
	var out []problem
	for _, s := range v.Services {
		for _, conflict := range s.Conflicts {
			out = append(out, problem{severity: warning, code: "service-conflict", subject: "service " + s.Name.String(),
				affects:  feature.OfService(s.Name),
				expected: "the same properties in every cluster", found: conflict.Message, action: "export the service with the same properties in every cluster; until then the oldest export takes precedence (KEP-1645)"})
		}
		out = append(out, v.checkEndpoints(s)...)
	}
	return out
}

func (v *View) checkEndpoints(s *catalog.Service) []problem {
	var out []problem
	counts := map[catalog.Health]int{}
	total := 0
	for _, b := range s.Backends {
		total += len(b.Health)
		for _, h := range b.Health {
			counts[h]++
		}
		if len(b.Health)+len(b.Withheld) == 0 {
			out = append(out, problem{severity: warning, code: "no-endpoints", subject: "service " + s.Name.String() + " in cluster " + b.Set.Cluster,
				affects:  feature.OfService(s.Name),
				expected: "at least one endpoint", found: "the service is exported without any endpoints", action: "add endpoints, or stop exporting the service from that cluster"})
		}
	}
	switch {
	case total == 0:
	case counts[catalog.Healthy]+counts[catalog.Degraded] > 0:
		out = append(out, deadRegions(s)...)
	case counts[catalog.Unknown] == total:
		out = append(out, problem{severity: warning, code: "health-unknown", subject: "service " + s.Name.String(),
			affects:  feature.OfService(s.Name),
			expected: "health check results for its endpoints",
			found:    fmt.Sprintf("none of %d endpoints has a result yet", total), action: "wait for a few health check intervals; if this persists, make sure that a replica of the service's cluster is running"})
	default:
		out = append(out, problem{severity: severe, code: "no-healthy-endpoint", subject: "service " + s.Name.String(),
			affects:  feature.OfService(s.Name),
			expected: "a healthy endpoint in at least one region",
			found:    fmt.Sprintf("none of %d endpoints is healthy; clients are sent to all of them (panic mode), unless the policy disables that", total),
			action:   "check the service and its health check: federator endpoints " + s.Name.String()})
	}
	return out
}

// deadRegions reports the regions in which all endpoints of a service are unavailable.
func deadRegions(s *catalog.Service) []problem {
	total, serving := map[string]int{}, map[string]int{}
	for _, b := range s.Backends {
		for _, h := range b.Health {
			total[b.Region]++
			if h == catalog.Healthy || h == catalog.Degraded {
				serving[b.Region]++
			}
		}
	}
	var out []problem
	for _, region := range slices.Sorted(maps.Keys(total)) {
		if serving[region] == 0 {
			out = append(out, problem{severity: warning, code: "no-healthy-endpoint-in-region", subject: "service " + s.Name.String() + " in region " + region,
				affects:  feature.OfService(s.Name),
				expected: "a healthy endpoint in that region", found: fmt.Sprintf("none of %d endpoints is healthy; the region's clients are sent to other regions", total[region]),
				action: fmt.Sprintf("see which endpoints fail: federator endpoints %s --region %s", s.Name, region)})
		}
	}
	return out
}

// checkPolicies reports policies that are unreadable or refused, or that name unknown regions or
// services.
func (v *View) checkPolicies() []problem {
	var known []string
	for _, r := range v.Regions {
		if !r.removed() {
			known = append(known, r.Name)
		}
	}
	exported := map[string]bool{catalog.DefaultPolicy: true}
	for _, s := range v.Services {
		exported[s.Name.String()] = true
	}
	var out []problem
	for _, o := range living(v.Objects, catalog.KindPolicy) {
		var p catalog.Policy
		if err := json.Unmarshal(o.Spec, &p); err != nil {
			out = append(out, problem{severity: severe, code: "policy-unreadable", subject: "policy " + o.Name,
				affects:  serviceNamed(o.Name),
				expected: "a policy that this release can read", found: err.Error(),
				action: "upgrade this replica, or apply the policy again"})
			continue
		}
		if strays := UnknownRegions(p, known); len(strays) > 0 {
			out = append(out, problem{severity: warning, code: "policy-region", subject: "policy " + o.Name,
				affects:  serviceNamed(o.Name),
				expected: "regions of the federation",
				found:    "unknown: " + strings.Join(strays, ", "), action: "correct the region names in the policy, unless these regions will join soon"})
		}
		if !exported[o.Name] {
			out = append(out, problem{severity: info, code: "policy-unused", subject: "policy " + o.Name, expected: "a service with this name",
				found: "no cluster exports such a service", action: "delete the policy if the service will not be exported again"})
		}
	}
	for i := range v.Policies {
		p := &v.Policies[i]
		subject := fmt.Sprintf("ResolutionPolicy %s/%s of cluster %s", p.Namespace, p.Name, p.Cluster)
		switch strays := UnknownRegions(p.Policy, known); {
		case p.Standing == catalog.StandsRefused:
			out = append(out, problem{severity: warning, code: "policy-refused", subject: subject,
				affects:  feature.OfService(p.About()),
				expected: "the cluster is allowed to export " + p.About().String(),
				found:    "refused by " + apierror.RulesNamed(p.Rules) + "; the policy has no effect",
				action:   "delete the ResolutionPolicy, or allow the cluster in one of the export rules for the service: federator get exportrule " + p.Rules[0] + " -o yaml"})
		case p.Standing == catalog.StandsInForce && len(strays) > 0:
			out = append(out, problem{severity: warning, code: "policy-region", subject: subject,
				affects:  feature.OfService(p.About()),
				expected: "regions of the federation",
				found:    "unknown: " + strings.Join(strays, ", "), action: "correct the region names in the policy, unless these regions will join soon"})
		}
	}
	return out
}

// serviceNamed returns the scope of an object that has the name of its service. That of the default policy is empty.
func serviceNamed(name string) feature.Scope {
	service, err := catalog.ParseServiceName(name)
	if err != nil {
		return feature.Scope{}
	}
	return feature.OfService(service)
}

// checkEvacuations reports active evacuations, and the services for which they are ignored.
func (v *View) checkEvacuations() []problem {
	var out []problem
	for _, e := range v.Evacuations() {
		subject := "region " + e.GetRegion()
		out = append(out, problem{info, "evacuated", subject, "the region receives traffic",
			fmt.Sprintf("evacuated for another %s by %s", brief.About(e.GetRemaining().AsDuration()), e.GetMeta().GetActor()),
			"the evacuation ends automatically; to stop it now, run federator evacuate " + e.GetRegion() + " --stop", e.GetStarted().AsTime(),
			feature.OfRegion(e.GetRegion())})
		if e.GetIgnored() != "" {
			out = append(out, problem{severity: warning, code: "evacuation-ignored", subject: subject,
				affects:  feature.OfRegion(e.GetRegion()),
				expected: "the evacuation applies to all services",
				found:    "the evacuation is ignored " + e.GetIgnored(), action: "make sure that these services have healthy endpoints in another region; to override the safety rules of a policy, repeat the evacuation with --force"})
		}
	}
	return out
}

// warnOfLostWritesFor is how long a lost write is reported as a warning. After that it is only information.
const warnOfLostWritesFor = 24 * time.Hour

// checkWrites reports writes that lost a conflict or that this region rejected.
func (v *View) checkWrites() []problem {
	var out []problem
	for key, lost := range v.Conflicts {
		for _, o := range lost {
			p := problem{info, "write-lost", key.String(), "only one region writes an object at a time",
				fmt.Sprintf("the version written in region %s by %s was overwritten by a concurrent write", o.Object.Version.Region, o.Object.Actor),
				"check whether the current version is the one you want, and apply yours again if it is not", o.At, feature.Scope{}}
			if v.Now.Sub(o.At) < warnOfLostWritesFor {
				p.severity = warning
			}
			out = append(out, p)
		}
	}
	for _, o := range v.Refused {
		p := problem{severity: severe, code: "write-refused", subject: o.String(),
			affects:  feature.OfRegion(o.Region),
			expected: "a version that this region accepts", found: "region " + o.Region + " wrote a version that was rejected: " + o.Reason,
			action: "write the object again in another region"}
		if o.Skew != 0 {
			p.expected, p.action = "clocks within 5 minutes of each other", "set the clocks of region "+o.Region+" with NTP, and write the object again in that region"
		}
		out = append(out, p)
	}
	return out
}

func (v *View) checkDNS() []problem {
	if v.DNS {
		return nil
	}
	return []problem{{severity: info, code: "dns-off", subject: v.replicaSubject(), expected: "the replica serves DNS", found: "no DNS address is configured",
		action: "ignore this if it is intended; otherwise pass --dns HOST:PORT to the agent"}}
}

// UnknownRegions returns the regions in a policy that are not among the known ones.
func UnknownRegions(p catalog.Policy, known []string) []string {
	named := map[string]bool{}
	note := func(places ...string) {
		for _, at := range places {
			region, _, _ := strings.Cut(at, "/")
			named[region] = true
		}
	}
	note(p.RegionOrder...)
	note(p.FailoverRegions...)
	note(slices.Collect(maps.Keys(p.Weights))...)
	for from, order := range p.RegionOrderFrom {
		note(from)
		note(order...)
	}
	for _, region := range known {
		delete(named, region)
	}
	return slices.Sorted(maps.Keys(named))
}
