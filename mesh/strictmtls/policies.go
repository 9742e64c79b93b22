package strictmtls

import (
	"context"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/peering/rpc"
)

// maxSuggested is how many names a message lists.
const maxSuggested = 5

// ErrPodsNotListed is the answer to a command that needs a [Cluster] which is not ready.
var ErrPodsNotListed = rpc.Error(codes.Unavailable, "UNAVAILABLE",
	"this replica has not listed the Services and pods of its cluster yet; try again, or see why with: federator check")

// Policies answers "federator mtls".
type Policies struct {
	*objectapi.Store
	// Sidecars may be nil.
	Sidecars *Surveyor
	// XDSClients asks all replicas of the region for their clients.
	XDSClients func(context.Context) []*pb.XDSServer
}

// mtlsFromClusters returns the Kubernetes clusters' policies that require mTLS, by service.
func mtlsFromClusters(cond *catalog.Conditions) map[string][]*pb.MTLSSource {
	sources := map[string][]*pb.MTLSSource{}
	for _, o := range cond.Access.All() {
		if o.MTLS == nil || !o.MTLS.Required {
			continue
		}
		source := &pb.MTLSSource{Cluster: o.Cluster, Removed: o.MTLS.Removed}
		source.Callers = lists.Map(o.MTLS.Callers, func(caller access.Caller) string { return string(caller) })
		service := o.Namespace + "/" + o.Name
		sources[service] = append(sources[service], source)
	}
	return sources
}

// addMTLSSources makes a policy show the combined requirement of all sources. info has the admin's
// policy, if there is one.
func (s *Policies) addMTLSSources(info *pb.MTLSInfo, cond *catalog.Conditions, sources []*pb.MTLSSource) *pb.MTLSInfo {
	if len(sources) == 0 {
		return info
	}
	merged := s.describeMTLS(info.GetService(), cond.MTLS[info.GetService()])
	merged.Callers = info.GetCallers()
	merged.Meta = info.GetMeta()
	merged.Clusters = sources
	return merged
}

// ListMTLS lists the services that require mTLS.
func (s *Policies) ListMTLS(_ context.Context, r *pb.ListMTLSRequest) (*pb.ListMTLSResponse, error) {
	cond := s.Catalog.Conditions()
	all := map[string]*pb.MTLSInfo{}
	sources := mtlsFromClusters(cond)
	for service := range sources {
		all[service] = &pb.MTLSInfo{Service: service}
	}
	for _, o := range s.Living(catalog.KindMTLS) {
		all[o.Name] = s.mtlsInfo(o)
	}
	name := func(service string) string { return service }
	describe := func(service string) *pb.MTLSInfo { return s.addMTLSSources(all[service], cond, sources[service]) }
	part, next, err := objectapi.Page(r.GetPage(), slices.Sorted(maps.Keys(all)), name, describe)
	out := &pb.ListMTLSResponse{Policies: part, NextPage: next}
	if next == "" {
		out.Defaults = describeDefaults(cond)
	}
	return out, err
}

// DeleteMTLS deletes an admin's mTLS policy for a service, and the requirements that remain from
// deleted Kubernetes objects. Nothing else turns mTLS off. It reports the clusters that still require it.
func (s *Policies) DeleteMTLS(ctx context.Context, r *pb.DeleteMTLSRequest) (*pb.DeleteMTLSResponse, error) {
	var keys []catalog.ObjectKey
	o, notFound := s.Get(catalog.KindMTLS, r.GetService())
	if notFound == nil {
		keys = append(keys, o.ObjectKey)
	}
	out := &pb.DeleteMTLSResponse{Defaults: requiringDefaults(s.Catalog, r.GetService(), s.Self.Cluster)}
	for _, source := range mtlsFromClusters(s.Catalog.Conditions())[r.GetService()] {
		if source.GetRemoved() {
			keys = append(keys, catalog.ObjectKey{Kind: catalog.KindClusterMTLS, Name: source.GetCluster() + "/" + r.GetService()})
		} else {
			out.RequiredBy = append(out.RequiredBy, source.GetCluster())
		}
	}
	switch {
	case len(keys) > 0:
	case len(out.GetRequiredBy()) > 0:
		return nil, apierror.Unmet("REQUIRED_BY_CLUSTER", "%s requires mTLS because of the %s objects in these Kubernetes clusters: %s; "+
			"delete them there, and then repeat this command",
			r.GetService(), access.MTLSPolicy, strings.Join(brief.Most(out.GetRequiredBy(), maxSuggested), ", "))
	case len(out.GetDefaults()) > 0:
		return nil, apierror.Unmet("REQUIRED_BY_DEFAULT", "%s has no mTLS policy of its own, and requires mTLS because of %s; "+
			"list it in mtls.exempt there, or in a NamespacePolicy", r.GetService(), brief.List(out.GetDefaults(), maxSuggested))
	default:
		return nil, notFound
	}
	for _, key := range keys {
		if _, err := s.Write(ctx, key, nil); err != nil {
			return nil, err
		}
	}
	return out, nil
}
