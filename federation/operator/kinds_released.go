package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/kinds"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/policy"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/rollout"
	"github.com/federator/federator/internal/spiffe/bundle"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/rpc"
)

// releasedHandler returns the handler of a kind that has RPCs of its own, and the zero value for
// other kinds.
func releasedHandler(kind string) kindHandler {
	switch kind {
	case kinds.KindResolutionPolicy:
		return kindHandler{apply: oneByOne(applyPolicyObject), delete: deleteWith((*Server).DeletePolicy, func(c *objectChange) *pb.DeletePolicyRequest {
			return &pb.DeletePolicyRequest{Name: c.Name}
		})}
	case kinds.KindDrillSchedule:
		return kindHandler{apply: oneByOne(applyScheduleObject), delete: deleteWith((*Server).DeleteSchedule, func(c *objectChange) *pb.DeleteScheduleRequest {
			return &pb.DeleteScheduleRequest{Name: c.Name}
		})}
	case rollout.KindRollout:
		return kindHandler{apply: withSpec(applyRolloutObject), delete: oneByOne(deleteRolloutObject)}
	case kinds.KindDrillGate:
		return kindHandler{apply: withSpec(applyGateObject), list: listConverted(gateSpec), delete: deleteWith((*Server).DeleteGate, func(c *objectChange) *pb.DeleteGateRequest {
			return &pb.DeleteGateRequest{Name: c.Name}
		})}
	case string(access.MTLSPolicy):
		request := func(c *objectChange) *pb.DeleteMTLSRequest { return &pb.DeleteMTLSRequest{Service: c.Name} }
		return kindHandler{apply: withSpec(applyMTLSObject), list: listMTLSObjects, delete: deleteWith((*Server).DeleteMTLS, request)}
	case bundle.KindName:
		return kindHandler{apply: withSpec(applyTrustDomainObject), list: listTrustDomainObjects, delete: deleteWith((*Server).DeleteTrustDomain, func(c *objectChange) *pb.DeleteTrustDomainRequest {
			return &pb.DeleteTrustDomainRequest{Name: c.Name}
		})}
	case kinds.KindStaticService:
		return kindHandler{apply: applyServiceObjects, list: listServiceObjects, delete: deleteWith((*Server).DeleteService, func(c *objectChange) *pb.DeleteServiceRequest {
			return &pb.DeleteServiceRequest{Cluster: c.Cluster, Service: c.Name}
		})}
	case kinds.KindExportRule:
		return kindHandler{apply: applyExportRuleObjects, delete: deleteExportRuleObjects}
	case kinds.KindRegionTrust:
		return kindHandler{apply: withSpec(applyRegionTrustObject), list: listConverted(regionTrustSpec), delete: oneByOne(deleteRegionTrustObject)}
	}
	return kindHandler{}
}

// deleteWith deletes objects with an RPC whose response is empty.
func deleteWith[Q, A any](call func(*Server, context.Context, Q) (A, error), request func(*objectChange) Q) changeFunc {
	return oneByOne(func(ctx context.Context, s *Server, c *objectChange, _ *kindspb.ChangeRequest) error {
		_, err := call(s, ctx, request(c))
		return err
	})
}

func applyPolicyObject(ctx context.Context, s *Server, c *objectChange, _ *kindspb.ChangeRequest) error {
	response, err := s.ApplyPolicy(ctx, &pb.ApplyPolicyRequest{Name: c.Name, Spec: c.Spec})
	c.warnings = response.GetWarnings()
	return err
}

func applyScheduleObject(ctx context.Context, s *Server, c *objectChange, _ *kindspb.ChangeRequest) error {
	response, err := s.ApplySchedule(ctx, &pb.ApplyScheduleRequest{Name: c.Name, Spec: c.Spec})
	c.warnings = response.GetWarnings()
	return err
}

func applyGateObject(ctx context.Context, s *Server, c *objectChange, gate kinds.Gate, _ *kindspb.ChangeRequest) error {
	_, err := s.CreateGate(ctx, &pb.CreateGateRequest{Name: c.Name, Operators: gate.Operators})
	return err
}

// gateSpec leaves out whether the gate is open, so that applying the same file does not close it.
func gateSpec(o *catalog.Object) any {
	var gate kinds.Gate
	_ = json.Unmarshal(o.Spec, &gate) // an unreadable gate is listed without operators, so that it can be deleted
	return gate
}

func applyMTLSObject(ctx context.Context, s *Server, c *objectChange, m policy.MTLS, r *kindspb.ChangeRequest) error {
	if recorder, planning := s.Proposer.(*writeRecorder); planning { // it must also agree with the request's other policies
		if err := recorder.updatePreview(); err != nil {
			return err
		}
	}
	_, err := s.RequireMTLS(ctx, &pb.RequireMTLSRequest{
		Service: c.Name, Ports: m.Ports, Redirect: m.Redirect, Callers: m.Callers, Loosen: r.GetLoosen(), Force: r.GetForce(),
	})
	return err
}

func listMTLSObjects(s *Server, k *kinds.Kind, from storedObjects) []listedObject {
	number := func(port uint16) string { return strconv.Itoa(int(port)) }
	all := listConverted(func(o *catalog.Object) any {
		stored := catalog.ReadMTLS(o)
		spec := policy.MTLS{Callers: stored.Callers, Redirect: map[string]string{}}
		for _, port := range stored.Ports {
			spec.Ports = append(spec.Ports, number(port))
		}
		for plaintext, secure := range stored.Redirect {
			spec.Redirect[number(plaintext)] = number(secure)
		}
		return spec
	})(s, k, from)
	for i := range all {
		all[i].derived = encodeSpec(catalog.ReadMTLS(all[i].stored).Servers)
	}
	return all
}

func applyTrustDomainObject(ctx context.Context, s *Server, c *objectChange, t bundle.TrustDomain, r *kindspb.ChangeRequest) error {
	_, err := s.PutTrustDomain(ctx, &pb.PutTrustDomainRequest{
		Name: c.Name, Url: t.URL, EndpointId: t.EndpointID, WebRoots: []byte(t.WebCA), Bundle: []byte(t.Bundle), Workloads: t.Workloads, Force: r.GetForce(),
	})
	return err
}

// listTrustDomainObjects shows the newest bundle that any region has fetched.
func listTrustDomainObjects(s *Server, _ *kinds.Kind, from storedObjects) (out []listedObject) {
	for _, f := range bundle.ForeignOf(s.TrustDomain, from.objects, s.Known.Regions()) {
		spec := bundle.TrustDomain{URL: f.Endpoint.URL, EndpointID: f.Endpoint.ID, Workloads: f.Workloads, WebCA: string(identity.PEM(f.Endpoint.WebRoots...))}
		if text, err := json.MarshalIndent(f.Bundle, "", "  "); err == nil && (spec.URL == "" || len(f.Bundle.Roots)+len(f.Bundle.JWTKeys) > 0) {
			spec.Bundle = string(text) + "\n"
		}
		out = append(out, listedObject{objectID: objectID{name: f.Name}, spec: encodeSpec(spec), stored: f.Object})
	}
	return out
}

// applyServiceObjects applies one services file for each cluster.
func applyServiceObjects(ctx context.Context, s *Server, changes []*objectChange, _ *kindspb.ChangeRequest) error {
	byCluster, first := map[string][]kinds.Object{}, map[string]*objectChange{}
	for _, c := range changes {
		byCluster[c.Cluster] = append(byCluster[c.Cluster], c.Object)
		if first[c.Cluster] == nil {
			first[c.Cluster] = c
		}
	}
	for _, cluster := range slices.Sorted(maps.Keys(byCluster)) {
		document, files, err := kinds.ServicesFile(byCluster[cluster])
		if err != nil {
			return invalid("%v", err)
		}
		response, err := s.ApplyServices(ctx, &pb.ApplyServicesRequest{Cluster: cluster, Document: document, Files: files})
		if err != nil {
			return batchError(err, first[cluster], len(byCluster[cluster]))
		}
		first[cluster].warnings = response.GetWarnings() // each names its service
	}
	return nil
}

// batchError labels the error of an RPC that was given n objects at once.
func batchError(err error, first *objectChange, n int) error {
	if n == 1 {
		return reworded(err, "%s: %s", first.label())
	}
	return reworded(err, "%s: %s", first.Kind.Plural)
}

func listServiceObjects(_ *Server, _ *kinds.Kind, from storedObjects) (out []listedObject) {
	for _, set := range from.sets {
		if set.Source == sourceAPI {
			out = append(out, listedObject{objectID: objectID{set.Cluster, set.Service.String()}, spec: encodeSpec(kinds.ServiceOf(set))})
		}
	}
	slices.SortFunc(out, func(a, b listedObject) int { return a.compare(b.objectID) })
	return out
}

// applyExportRuleObjects applies all rules in one call, because they are judged together.
func applyExportRuleObjects(ctx context.Context, s *Server, changes []*objectChange, r *kindspb.ChangeRequest) error {
	request := &pb.ApplyExportRulesRequest{Force: r.GetForce()}
	for _, c := range changes {
		request.Rules = append(request.Rules, &pb.ExportRuleInfo{Name: c.Name, Spec: c.Spec})
	}
	response, err := s.ApplyExportRules(ctx, request)
	if request.Force = r.GetDryRun() && needsForce(err); request.Force {
		response, err = s.ApplyExportRules(ctx, request)
	}
	if err != nil {
		return batchError(err, changes[0], len(changes))
	}
	for i, rule := range response.GetRules() {
		changes[i].warnings = rule.GetWarnings()
	}
	last := changes[len(changes)-1]
	last.warnings = append(last.warnings, exportWarnings(response.GetTakesAway(), response.GetGivesBack(), request.Force)...)
	return nil
}

// deleteExportRuleObjects judges the rules together, because an export may need only one of them.
func deleteExportRuleObjects(ctx context.Context, s *Server, changes []*objectChange, r *kindspb.ChangeRequest) error {
	if len(changes) == 0 {
		return nil
	}
	var names []string
	for _, c := range changes {
		names = append(names, c.Name)
	}
	response, err := s.deleteExportRules(ctx, names, r.GetForce(), r.GetDryRun())
	if err != nil {
		return batchError(err, changes[0], len(changes))
	}
	taken := response.GetTakesAway()
	changes[len(changes)-1].warnings = exportWarnings(taken, response.GetGivesBack(), len(taken) > 0 && !r.GetForce())
	return nil
}

// needsForce reports whether export rules were refused for their effect. A dry run shows that
// effect instead of failing, as "federator export-rule apply --dry-run" does.
func needsForce(err error) bool {
	return rpc.Reason(err) == "TAKES_AWAY" || rpc.Reason(err) == "NO_SAFE_ORDER"
}

func exportWarnings(taken, given []*pb.RefusedExport, needsForce bool) (out []string) {
	for _, x := range taken {
		out = append(out, fmt.Sprintf("cluster %s may no longer export %s", x.GetCluster(), x.GetService()))
	}
	for _, x := range given {
		out = append(out, fmt.Sprintf("cluster %s may export %s again", x.GetCluster(), x.GetService()))
	}
	if needsForce {
		out = append(out, "this change interrupts existing exports, so it requires --force")
	}
	return out
}

func applyRegionTrustObject(ctx context.Context, s *Server, c *objectChange, t kinds.RegionTrust, r *kindspb.ChangeRequest) error {
	if c.Name == s.Self.Region {
		_, err := s.SetRegionTrust(ctx, &pb.SetRegionTrustRequest{All: t.All, Regions: t.Regions, Force: r.GetForce()})
		return err
	}
	// The output of "get" includes the other regions, and must be accepted as it is.
	regions := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(t.Regions))), func(region string) bool { return region == c.Name })
	if current, known := s.Catalog.RegionTrust(c.Name); known && current.All == t.All && slices.Equal(current.Regions, regions) {
		return nil
	}
	return unmet("OTHER_REGION", "only region %s can change which regions it trusts, and this replica is in %s; apply it to a replica of %[1]s", c.Name, s.Self.Region)
}

func deleteRegionTrustObject(context.Context, *Server, *objectChange, *kindspb.ChangeRequest) error {
	return unmet("NOT_DELETABLE", "a RegionTrust cannot be deleted; to trust every region again, run: federator region trust set --all")
}

// regionTrustSpec leaves out an object that its own region did not write, because that has no effect.
func regionTrustSpec(o *catalog.Object) any {
	if o.Version.Region != o.Name {
		return nil
	}
	var t kinds.RegionTrust
	_ = json.Unmarshal(o.Spec, &t) // an unreadable object trusts no region
	if !t.All && t.Regions == nil {
		t.Regions = []string{}
	}
	return t
}
