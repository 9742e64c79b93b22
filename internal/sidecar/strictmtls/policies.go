package operator

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/peering/pb"
)

// mtlsFromClusters returns the Kubernetes clusters' policies that require mTLS, by service.
func mtlsFromClusters(cond *catalog.Conditions) map[string][]*pb.MTLSSource {
	sources := map[string][]*pb.MTLSSource{}
	for _, o := range cond.Access.All() {
		if o.MTLS == nil || !o.MTLS.Required {
			continue
		}
		source := &pb.MTLSSource{Cluster: o.Cluster, Removed: o.MTLS.Removed}
		for _, caller := range o.MTLS.Callers {
			source.Callers = append(source.Callers, string(caller))
		}
		service := o.Namespace + "/" + o.Name
		sources[service] = append(sources[service], source)
	}
	return sources
}

// addMTLSSources makes a policy show the combined requirement of all sources. info has the admin's
// policy, if there is one.
func (s *Server) addMTLSSources(info *pb.MTLSInfo, cond *catalog.Conditions, sources []*pb.MTLSSource) *pb.MTLSInfo {
	if len(sources) == 0 {
		return info
	}
	merged := s.describeMTLS(info.GetService(), cond.MTLS[info.GetService()])
	merged.Callers, merged.Meta, merged.Clusters = info.GetCallers(), info.GetMeta(), sources
	return merged
}

// ListMTLS lists the services that require mTLS.
func (s *Server) ListMTLS(_ context.Context, r *pb.ListMTLSRequest) (*pb.ListMTLSResponse, error) {
	cond, all := s.Catalog.Conditions(), map[string]*pb.MTLSInfo{}
	sources := mtlsFromClusters(cond)
	for service := range sources {
		all[service] = &pb.MTLSInfo{Service: service}
	}
	for _, o := range living(s.objects(), catalog.KindMTLS) {
		all[o.Name] = s.mtlsInfo(o)
	}
	part, next, err := list(r.GetPage(), slices.Sorted(maps.Keys(all)), func(service string) string { return service }, func(service string) *pb.MTLSInfo {
		return s.addMTLSSources(all[service], cond, sources[service])
	})
	return &pb.ListMTLSResponse{Policies: part, NextPage: next}, err
}

// DeleteMTLS deletes an admin's mTLS policy for a service, and the requirements that remain from
// deleted Kubernetes objects. Nothing else turns mTLS off. It reports the clusters that still require it.
func (s *Server) DeleteMTLS(ctx context.Context, r *pb.DeleteMTLSRequest) (*pb.DeleteMTLSResponse, error) {
	var keys []catalog.ObjectKey
	o, notFound := s.object(catalog.KindMTLS, r.GetService())
	if notFound == nil {
		keys = append(keys, o.ObjectKey)
	}
	out := &pb.DeleteMTLSResponse{}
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
		return nil, unmet("REQUIRED_BY_CLUSTER", "%s requires mTLS because of the %s objects in these Kubernetes clusters: %s; delete them there, and then repeat this command",
			r.GetService(), access.MTLSPolicy, strings.Join(most(out.GetRequiredBy(), maxSuggested), ", "))
	default:
		return nil, notFound
	}
	for _, key := range keys {
		if _, err := s.write(ctx, key, nil); err != nil {
			return nil, err
		}
	}
	return out, nil
}
