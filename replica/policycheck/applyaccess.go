package policycheck

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/brief"
)

// applyAccessPolicies writes access policies, and warns where they will not be enforced as written.
func (o Objects) applyAccessPolicies(ctx context.Context, s *objectapi.Store, changes []*objectapi.Change, r *kindspb.ChangeRequest) error {
	s.AwaitCatalog(ctx) // the same request may have written the services and their mTLS policies
	cond := s.Catalog.Conditions()
	xdsServers := feature.XDSServers(o.XDSClients(ctx))
	return objectapi.OneByOne(func(ctx context.Context, s *objectapi.Store, c *objectapi.Change, r *kindspb.ChangeRequest) error {
		namespace, name, _ := strings.Cut(c.Name, "/")
		policy := access.Decode(traffic.Origin{Kind: access.AccessPolicy, Namespace: namespace, Name: name}, c.Spec)
		services := sidecar.GovernableServices(o.Directory(), s.Catalog.ServicesIn(namespace), namespace)
		if found := newlyMisapplied(cond, policy, services); found != "" && !r.GetForce() {
			return apierror.Unmet("NEEDS_FORCE", "%s, or pass --force", found)
		}
		status := cond.AccessStatus(policy, services, s.TrustDomain)
		why := cmp.Or(status.MissingTarget(), unenforceable(s, policy, status.Services, xdsServers))
		if why != "" && !r.GetForce() && !isStored(s, c) {
			return objectapi.ProtectsNothing("the policy", why)
		}
		c.Warnings = accessWarnings(s, status, xdsServers)
		_, err := s.Write(ctx, c.Key(), c.Spec)
		return err
	})(ctx, s, changes, r)
}

// unenforceable describes a service that a policy names, and of whose servers none would enforce it. A service that requires mTLS has
// been prepared for such servers.
func unenforceable(s *objectapi.Store, policy *access.Object, governed []traffic.Name, xdsServers serverport.Running) string {
	if !policy.ProtectsByName() {
		return ""
	}
	for _, name := range governed {
		service := s.Catalog.Service(catalog.ServiceName(name))
		if service == nil || serverport.MTLSOf(s.Catalog.Conditions(), service) != nil || serverport.AnyEnforces(service, xdsServers) {
			continue
		}
		if found := serverport.Unenforced(service, s.Self.Region, xdsServers); found != "" {
			return found + "; " + serverport.HowToEnforceAccess
		}
	}
	return ""
}

// isStored reports whether an object is applied again without a change. That must work while its service is down.
func isStored(s *objectapi.Store, c *objectapi.Change) bool {
	stored := s.Catalog.Object(c.Key())
	return stored != nil && !stored.Deleted && bytes.Equal(stored.Spec, c.Spec)
}

// newlyMisapplied describes a port on which a deny rule would not do what it says, unless that was already so for the policy's previous
// version. It returns "" if there is none.
func newlyMisapplied(cond *catalog.Conditions, policy *access.Object, services []*catalog.Service) string {
	var known []string
	for _, o := range slices.Concat(cond.Access.In(policy.Namespace), cond.Defaults.Access()) {
		if o.Origin == policy.Origin {
			known = misappliedDenials(o, services)
		}
	}
	for _, message := range misappliedDenials(policy, services) {
		if !slices.Contains(known, message) {
			return message
		}
	}
	return ""
}

// misappliedDenials describes the ports that a deny rule would turn into HTTP ports, those that it would skip only because they are named
// tcp, as many HTTP ports are, and those that it lists in vain.
func misappliedDenials(o *access.Object, services []*catalog.Service) (messages []string) {
	if o.Policy.DryRun {
		return nil
	}
	denying := *o
	denying.Policy.Allow = nil
	var numbers []uint32
	for _, s := range services {
		name := traffic.Name(s.Name)
		for _, p := range s.Ports {
			if p.Protocol != catalog.TCP || !o.Targets(name) {
				continue
			}
			numbers = append(numbers, uint32(p.Number))
			for _, w := range denying.Warnings(name, []access.ServicePort{{Port: s.AccessPort(p), MTLS: true}}) {
				if w.Reason == access.UndeclaredProtocol {
					messages = append(messages, w.Message)
				} else if p.AppProtocol == "" && strings.HasPrefix(p.Name, "tcp") {
					messages = append(messages, fmt.Sprintf("port %d of %s is named %s, so rules with methods or paths would "+
						"deny nothing there; set its name or appProtocol to http or grpc, or list ports in the rules", p.Number, name, p.Name))
				}
			}
		}
	}
	for _, rule := range o.Policy.Deny {
		isListed := func(n uint32) bool { return slices.Contains(rule.Ports, n) }
		if len(o.Policy.TargetRefs) > 0 && len(numbers) > 0 && rule.Ports != nil && !slices.ContainsFunc(numbers, isListed) {
			messages = append(messages, fmt.Sprintf("a deny rule lists only the ports %v, which no service of the policy has; "+
				"name the port of the service, not that of its endpoints", rule.Ports))
		}
	}
	return messages
}

func accessWarnings(s *objectapi.Store, status access.Status, xdsServers serverport.Running) (warnings []string) {
	const maxWarnings = 10
	if status.Acceptance.Reason != traffic.Accepted {
		warnings = append(warnings, status.Acceptance.Message)
	}
	if status.DryRun {
		warnings = append(warnings, access.DryRunCaveat)
	}
	for _, w := range status.Warnings {
		if w.Reason != access.UnknownMethod { // which the client reports with its line
			warnings = append(warnings, w.Message)
		}
	}
	for _, name := range status.Services {
		if service := s.Catalog.Service(catalog.ServiceName(name)); service != nil {
			if found := serverport.Unenforced(service, s.Self.Region, xdsServers); found != "" {
				warnings = append(warnings, found+"; "+serverport.HowToEnforceAccess)
			}
		}
	}
	return brief.Most(warnings, maxWarnings)
}
