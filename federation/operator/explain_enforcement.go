package operator

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/diagnose"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/tenancy"
	"github.com/federator/federator/internal/policy/traffic"
)

// decideForOtherParents applies the policies of the other services that route to the same servers.
func (e *explanation) decideForOtherParents(uses []backendUse, port uint16, cluster string, r access.Request) access.Decision {
	cond := e.in.Conditions
	all := access.Decision{Allowed: true}
	for _, use := range uses {
		inCluster := slices.ContainsFunc(use.Version.Backends, func(b catalog.Backend) bool { return b.Set.Cluster == cluster })
		if use.parent.Name == e.service.Name || use.VersionPort.Number != port || !inCluster || !tenancy.Governs(use.parent.Name, use.Version.Name) {
			continue
		}
		if cond.MTLS[use.parent.Name.String()].Covers(use.Port) && !cond.MTLS[e.service.Name.String()].Covers(e.port) {
			return access.Decision{Reason: directCallsFail(use.parent.Name, use.Version.Name)}
		}
		d := cond.Authorize(use.parent, use.Port, cluster, r)
		if !d.Allowed {
			d.Reason += fmt.Sprintf(" (%s is a backend of %s)", use.Version.Name, use.parent.Name)
			return d
		}
		if d.DryRun != nil {
			all.DryRun = d.DryRun
		}
	}
	return all
}

// checkEnforcement corrects a denial for the endpoints of one cluster that do not use xDS.
func (e *explanation) checkEnforcement(d *routespb.Access, part catalog.Backend, port catalog.Port, xdsServers func() diagnose.ServerIdentities) {
	if d.Decision != routespb.Denied {
		return
	}
	if part.Region != e.server.Self.Region {
		e.warn(fmt.Sprintf("only servers that use xDS deny requests; to see whether those in %s do, run this command in that region", part.Region))
		return
	}
	own, exposed := part.Set.Exposes(port)
	if !exposed || xdsServers() == nil {
		return
	}
	var unaware []string
	enforcing := false
	for i, health := range part.Health {
		endpoint := &part.Set.Endpoints[i]
		if at := netip.AddrPortFrom(endpoint.Address, endpoint.PortNumber(own)); endpoint.Sidecar != "" || xdsServers().Enforces(part.Set, at) {
			enforcing = true
		} else if health == catalog.Healthy {
			unaware = append(unaware, at.String())
		}
	}
	if len(unaware) == 0 {
		return
	}
	d.Reason += ", but these endpoints are not connected to xDS as servers, and accept the request: " + strings.Join(most(unaware, maxSuggested), ", ")
	if !enforcing {
		d.Decision = routespb.NotEnforced
	}
	e.warn("to enforce access policies, " + diagnose.HowToEnforceAccess)
}

func (e *explanation) warn(warnings ...string) {
	for _, warning := range warnings {
		if !slices.Contains(e.out.Warnings, warning) {
			e.out.Warnings = append(e.out.Warnings, warning)
		}
	}
}

// addBackendWarnings says where a policy does less for the request's backends than it seems to.
func (e *explanation) addBackendWarnings() {
	for _, b := range e.receivers() {
		e.warn(e.server.policiesNotApplied(e.service, catalog.ServiceName(b.Service))...)
	}
	if e.rule != nil && e.client == traffic.Envoy {
		e.warn(firstRequestNotSticky(e.rule)...)
	}
}
