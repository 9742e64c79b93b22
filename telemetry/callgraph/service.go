package callgraph

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/peering/exchange"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/telemetry/arrivals"
)

const (
	// Window is how far back the graph reaches.
	Window = 15 * time.Minute
	// reuseFor is how long one graph answers all readers.
	reuseFor = 3 * time.Second
	// askTimeout is how long a replica may take to answer for its region.
	askTimeout = 1500 * time.Millisecond
	// maxCalls limits the calls of one region.
	maxCalls = 10_000
	// maxCallerBytes limits a SPIFFE ID that another region sends.
	maxCallerBytes = 1024
)

// Service collects the calls of all regions, and tells the other regions about those of its own.
type Service struct {
	whatifpb.UnimplementedCallGraphServer
	TrustDomain string
	Catalog     *catalog.Catalog
	*exchange.Exchange
	Load     *loadreport.Store
	External *external.Directory
	// Arrivals returns the callers that machines have seen. It may be nil.
	Arrivals func(context.Context, *arrivalspb.Selection) *arrivalspb.ArrivalList

	mu     sync.Mutex
	latest Graph
	madeAt time.Time
}

// Feature returns the service that the other regions call, and the calls for check.
func (x *Service) Feature() feature.Feature {
	return feature.Feature{
		Register: func(r grpc.ServiceRegistrar) { whatifpb.RegisterCallGraphServer(r, x) },
		Snapshot: func() feature.Snapshot { return callSource{x} },
	}
}

// ListCalls implements [whatifpb.CallGraphServer]. The answer names callers, which only a trusted region may learn.
func (x *Service) ListCalls(ctx context.Context, _ *whatifpb.ListCallsRequest) (*whatifpb.CallList, error) {
	if peer, _ := rpc.PeerID(ctx); !x.Catalog.Trusts(peer.Region) {
		return nil, status.Errorf(codes.PermissionDenied, "it does not trust region %s", peer.Region)
	}
	return x.ownCalls(), nil
}

func (x *Service) ownCalls() *whatifpb.CallList {
	reported, _, dropped := x.Load.Calls(Window)
	list := &whatifpb.CallList{Truncated: dropped}
	seen := map[Call]bool{}
	for _, r := range reported {
		c := Call{Caller: r.Caller, Service: r.Service, Kind: KindOf(r.Kind)}
		if seen[c] {
			continue
		}
		if len(seen) == maxCalls {
			list.Truncated = true
			break
		}
		seen[c] = true
		call := &whatifpb.Call{Caller: c.Caller, Service: c.Service.String(), Kind: string(c.Kind)}
		if c.Kind == signals.External {
			call.Gateway = x.gatewayOf(c.Service)
		}
		list.Calls = append(list.Calls, call)
	}
	return list
}

// KindOf returns what the services are that a kind of client calls.
func KindOf(client loadreport.ClientKind) signals.Kind {
	switch client {
	case loadreport.Local:
		return signals.Local
	case loadreport.External:
		return signals.External
	}
	return signals.Federated
}

// gatewayOf returns the name of the egress gateway of an external service, or "".
func (x *Service) gatewayOf(name catalog.ServiceName) string {
	for _, s := range x.External.Peek(name.Namespace) {
		if s.Name == name.Name && s.Gateway != nil {
			return s.Gateway.Name
		}
	}
	return ""
}

// Graph returns the calls of the last [Window]. It asks the other regions, and so may take a few seconds.
func (x *Service) Graph(ctx context.Context) Graph {
	x.mu.Lock()
	defer x.mu.Unlock()
	if time.Since(x.madeAt) < reuseFor {
		return x.latest
	}
	var calls []Call
	var unknown []string
	var seen *arrivalspb.ArrivalList
	var asking sync.WaitGroup
	if x.Arrivals != nil {
		asking.Go(func() { seen = x.Arrivals(ctx, &arrivalspb.Selection{}) })
	}
	for _, reply := range x.askRegions(ctx) {
		calls = append(calls, decodeCalls(reply.Answer, reply.Region)...)
		switch {
		case reply.Err != nil:
			unknown = append(unknown, fmt.Sprintf("the calls of region %s are unknown, because %s", reply.Region, x.whyMissing(reply.Err)))
		case reply.Answer.GetTruncated():
			unknown = append(unknown, fmt.Sprintf("some calls of region %s are unknown, because it has too many", reply.Region))
		}
	}
	asking.Wait()
	services := x.Catalog.Services()
	g := New(x.TrustDomain, services, calls, arrivals.Dependencies(seen, services, x.Catalog.Conditions())...)
	g.Gateways = x.External.Gateways()
	g.Unknown = unknown
	g.Unexported = seen.GetUnexported()
	if ctx.Err() == nil {
		x.latest = g
		x.madeAt = time.Now()
	}
	return g
}

// askRegions returns the calls of all regions, including this one, in the order of their names.
func (x *Service) askRegions(ctx context.Context) []exchange.Reply[*whatifpb.CallList] {
	list := func(ctx context.Context, conn *grpc.ClientConn, _ exchange.Source) (*whatifpb.CallList, error) {
		return whatifpb.NewCallGraphClient(conn).ListCalls(ctx, &whatifpb.ListCallsRequest{})
	}
	own := exchange.Reply[*whatifpb.CallList]{Source: exchange.Source{Region: x.Members.Self.Region}, Answer: x.ownCalls()}
	replies := append(exchange.Ask(ctx, x.Exchange, x.Regions(x.Members.Regions()), askTimeout, list), own)
	slices.SortFunc(replies, func(a, b exchange.Reply[*whatifpb.CallList]) int { return strings.Compare(a.Region, b.Region) })
	return replies
}

func (x *Service) whyMissing(err error) string {
	switch {
	case errors.Is(err, exchange.ErrUnreachable):
		return "it is unreachable"
	case status.Code(err) == codes.PermissionDenied:
		return "it does not trust region " + x.Members.Self.Region
	}
	return "it did not answer"
}

// decodeCalls leaves out the invalid calls of a list.
func decodeCalls(list *whatifpb.CallList, region string) (calls []Call) {
	for _, c := range list.GetCalls()[:min(len(list.GetCalls()), maxCalls)] {
		service, err := catalog.ParseServiceName(c.GetService())
		kind := signals.Kind(c.GetKind())
		knownKind := kind == signals.Federated || kind == signals.Local || kind == signals.External
		validGateway := c.GetGateway() == "" || catalog.ValidateLabel("gateway", c.GetGateway()) == nil
		if err == nil && knownKind && validGateway && len(c.GetCaller()) <= maxCallerBytes {
			calls = append(calls, Call{Caller: c.GetCaller(), Region: region, Service: service, Kind: kind, Gateway: c.GetGateway()})
		}
	}
	return calls
}

// callSource lets check follow a failure to the service that causes it.
type callSource struct{ service *Service }

// Examine implements [feature.Snapshot]. It finds nothing by itself.
func (callSource) Examine(*feature.Facts) []feature.Problem { return nil }

// Calls implements [health.CallSource].
func (s callSource) Calls(ctx context.Context) health.Calls {
	g := s.service.Graph(ctx)
	callees := map[catalog.ServiceName][]health.Destination{}
	for _, e := range g.Edges {
		callees[e.From] = append(callees[e.From], health.Destination{Name: e.To, External: e.Kind == signals.External})
	}
	servicesOf := func(caller string) []catalog.ServiceName {
		id, _ := catalog.SPIFFEID(s.service.TrustDomain, caller) // an invalid one serves nothing
		return g.NamesOf(id)
	}
	return health.Calls{Callees: callees, ServicesOf: servicesOf}
}
