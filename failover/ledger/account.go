package ledger

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drillrun/testrequests"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/telemetry/arrivals"
)

// Look is what all sources say at one moment.
type Look struct {
	At         time.Time
	Conditions *catalog.Conditions
	arrivals.View
}

// Account is what a look says about one service, inside a scope and outside it.
type Account struct {
	Inside, Outside []Server
	// Clients are the calls that sidecars, gateways and gRPC clients have reported, wherever they went.
	Clients []*arrivalspb.Client
	// Pods are the connections that the nodes of other callers have seen, wherever they went.
	Pods []*arrivalspb.Client
	// OnlyReporting is true if the service requires mTLS, so that no other client can call it.
	OnlyReporting bool
	// Unreported are the regions whose clients' reports are missing.
	Unreported []string
	// HasQuery is true if the policy has a load query that can tell the scope from the rest of its region.
	HasQuery bool
	// Load is the result of that query in the scope, or nil. Elsewhere has an entry for each other region that runs the
	// service, which is nil without a result.
	Load      *arrivalspb.Load
	Elsewhere map[string]*arrivalspb.Load
	// TestLoad is the most that a drill's own test requests add to those results.
	TestLoad float64
}

// Server is an endpoint that may get calls.
type Server struct {
	// Name is the endpoint's cluster and ID.
	Name, Region string
	// Report is nil unless its machine reports the connections.
	Report *arrivalspb.Endpoint
	// IsDown is true if it fails its check, or is withdrawn by its source.
	IsDown bool
	IsPod  bool
}

// Flaw returns why the server's report does not have all its callers, or nil if it does.
func (s Server) Flaw() *Limit {
	switch r := s.Report; {
	case r == nil && s.IsPod:
		return &Limit{Code: UnseenPods}
	case r == nil:
		return &Limit{Code: Unseen}
	case r.Blind != "" && !s.IsDown:
		return &Limit{Code: Blind, Detail: r.Blind}
	case r.Watched == nil:
		return &Limit{Code: OldMachine}
	case r.OmittedCallers > 0:
		return &Limit{Code: TooManyCallers}
	}
	return nil
}

// Of returns the account of a service.
func (l *Look) Of(s *catalog.Service, scope catalog.Scope) Account {
	policy, _ := l.Conditions.Policy(s.Name)
	ignored := policy.IgnoredNetworks()
	a := Account{
		Clients:       l.Clients(s.Name),
		OnlyReporting: l.Conditions.RequiresMTLS(s),
		Unreported:    slices.DeleteFunc(l.Conditions.Regions(), l.HasClientsOf),
		HasQuery:      policy.Capacity != nil && policy.Capacity.Load != nil && hasAllInRegion(scope, s),
		Elsewhere:     map[string]*arrivalspb.Load{},
	}
	for _, b := range locality.AllBackends(s) {
		if b.Set == nil {
			continue
		}
		for e, health := range b.WithWithheld() {
			server := Server{
				Name:   b.Set.Cluster + "/" + e.ID,
				Region: b.Region,
				Report: withoutCallers(l.Endpoint(b, e.ID), ignored),
				IsDown: !health.Available(),
				IsPod:  cmp.Or(e.Origin, b.Set.Source) == "kube",
			}
			switch {
			case server.Report == nil && health == catalog.Unhealthy: // it serves nobody
			case scope.Contains(b.Region, b.Set.Cluster, e.Zone):
				a.Inside = append(a.Inside, server)
			default:
				a.Outside = append(a.Outside, server)
			}
		}
		if a.HasQuery && b.Region != scope.Region && len(b.Set.Endpoints) > 0 {
			a.Elsewhere[b.Region] = l.View.Load(s.Name, b.Region)
		}
	}
	if !a.OnlyReporting {
		a.Pods = l.Pods(s.Name)
	}
	if a.HasQuery {
		a.Load = l.View.Load(s.Name, scope.Region)
	}
	if policy.TestRequest != nil && policy.TestRequest.Path != "" {
		a.TestLoad = testrequests.Rate * float64(len(l.Conditions.Regions()))
	}
	return a
}

// withoutCallers leaves out those in some networks. A machine learns of a new ignoreCallers only after its next report.
func withoutCallers(report *arrivalspb.Endpoint, ignored []netip.Prefix) *arrivalspb.Endpoint {
	if report == nil || len(ignored) == 0 {
		return report
	}
	report = proto.CloneOf(report)
	report.Callers = slices.DeleteFunc(report.Callers, func(c *arrivalspb.Caller) bool {
		address, _ := netip.ParseAddr(c.Address) // an invalid one is in no network
		isIgnored := slices.ContainsFunc(ignored, func(p netip.Prefix) bool { return p.Contains(address) })
		if isIgnored {
			report.Open -= min(c.Open, report.Open)
		}
		return isIgnored
	})
	return report
}

// hasAllInRegion reports whether a scope contains all endpoints that a service has in the scope's region.
func hasAllInRegion(scope catalog.Scope, s *catalog.Service) bool {
	for _, b := range locality.AllBackends(s) {
		isOutside := func(e catalog.Endpoint) bool { return !scope.Contains(b.Region, b.Set.Cluster, e.Zone) }
		if b.Set != nil && b.Region == scope.Region && slices.ContainsFunc(b.Set.Endpoints, isOutside) {
			return false
		}
	}
	return true
}

// takersOf returns the names of the servers outside a scope to which its plain clients are sent.
func (l *Look) takersOf(s *catalog.Service, scope catalog.Scope) (names []string) {
	in := locality.Input{Service: s, Conditions: l.Conditions, Client: catalog.Locality{Region: scope.Region, Zone: scope.Zone}, DirectOnly: true}
	for _, priority := range locality.Resolve(in).Priorities {
		for _, at := range priority.Localities {
			for _, e := range at.Endpoints {
				if at.Weight > 0 && e.Weight > 0 && !scope.Contains(at.Region, e.Cluster, at.Zone) {
					names = append(names, e.Cluster+"/"+e.ID)
				}
			}
		}
	}
	return names
}

// Flaw returns why machines do not see all callers of some servers, or nil if they do.
func Flaw(servers []Server) *Limit {
	for _, s := range servers {
		if flaw := s.Flaw(); flaw != nil {
			return flaw
		}
	}
	return nil
}

// Calls returns the callers that the machines of some servers have reported, the most recent first.
func Calls(servers []Server) []arrivals.Call {
	var reports []*arrivalspb.Endpoint
	for _, s := range servers {
		reports = append(reports, s.Report)
	}
	return arrivals.CallsOf(reports...)
}
