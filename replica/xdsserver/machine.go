package xdsserver

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/api/meshpb"
	"github.com/federator/federator/mesh/sidecarxds"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// machineTranslator returns the translator for the sidecar of a program on a machine. Its namespace is that of its identity.
func (c *client) machineTranslator(node *sidecar.Node) translate.Translator {
	s := c.server
	workload, namespace := ir.WorkloadName(c.Identity)
	account := strings.TrimSuffix(workload, "."+namespace)
	// The cluster selects the routes and policies that a cluster has declared for itself. A machine could ignore those anyway.
	cond := s.Catalog.Conditions()
	cluster := cmp.Or(node.Machine.Cluster, cond.ClusterOf(c.Address, s.Self.Cluster), s.Self.Cluster)
	if region, known := cond.ClusterRegion[cluster]; known && region != s.Self.Region {
		cluster = s.Self.Cluster
	}
	return sidecarxds.NewMachine(node, namespace, cluster, s.machines.Machine(node.Machine, namespace, account))
}

// resolveRate limits the names that all machines together resolve in a second, because each one scans all services.
const resolveRate = 5000

// nameService answers the machines' questions about the federation's names.
type nameService struct {
	meshpb.UnimplementedNamesServer
	server *Server
	pace   *rate.Limiter
}

func newNameService(s *Server) nameService {
	return nameService{server: s, pace: rate.NewLimiter(resolveRate, resolveRate)}
}

func (n nameService) Describe(context.Context, *meshpb.DescribeRequest) (*meshpb.DescribeResponse, error) {
	return &meshpb.DescribeResponse{Zone: n.server.Zone, DnsAddress: n.server.Self.DNSAddress}, nil
}

func (n nameService) Resolve(ctx context.Context, r *meshpb.ResolveRequest) (*meshpb.ResolveResponse, error) {
	name, err := catalog.ParseServiceName(r.GetService())
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "%.300s", err)
	}
	if err := n.pace.Wait(ctx); err != nil {
		return nil, status.Errorf(codes.ResourceExhausted, "replica %s resolves at most %d names a second", n.server.Self.Name, resolveRate)
	}
	address, exists := n.server.machines.Resolve(name, r.GetKey())
	out := &meshpb.ResolveResponse{Exists: exists}
	if address.IsValid() {
		out.Address = address.String()
	}
	return out, nil
}

// maxUnknownNames limits one report.
const maxUnknownNames = 32

func (n nameService) ReportUnknown(ctx context.Context, r *meshpb.ReportUnknownRequest) (*meshpb.ReportUnknownResponse, error) {
	s, sender, now := n.server, authOf(ctx), time.Now()
	if len(r.GetNames()) > maxUnknownNames {
		return nil, status.Errorf(codes.InvalidArgument, "expected at most %d names, found %d", maxUnknownNames, len(r.GetNames()))
	}
	if !sender.signals.AllowN(now, minSignalsCost) || !n.pace.AllowN(now, len(r.GetNames())) {
		return nil, status.Errorf(codes.ResourceExhausted, "replica %s gets too many reports", s.Self.Name)
	}
	var lookups []envoystats.Lookup
	for _, name := range r.GetNames() {
		l := envoystats.Lookup{Count: name.GetLookups(), Existed: name.GetExisted()}
		if name.GetName() != "" {
			l.Name = name.GetName() + "." + s.Zone
		}
		if strings.Count(name.GetName(), ".") == 2 && strings.HasSuffix(name.GetName(), ".svc") {
			l.Service = ir.ServiceOfTarget(name.GetName())
		}
		// With the search domain svc.ZONE, a lookup of example.com that fails everywhere asks for a service in the namespace com.
		inNamespace := func(other *catalog.Service) bool { return other.Name.Namespace == l.Service.Namespace }
		if !name.GetSearched() || slices.ContainsFunc(s.Catalog.Services(), inNamespace) {
			lookups = append(lookups, l)
		}
	}
	s.Signals(s.signals.ReadLookups(lookups, CallerOf(ctx).String(), s.regionOfSender(ctx, sender.conn), now))
	return &meshpb.ReportUnknownResponse{}, nil
}
