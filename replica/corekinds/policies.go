package corekinds

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/replica/policycheck"
)

// maxShown limits the JSON of one cluster policy in a list, and maxListed all of them together, in
// bytes. Cluster users write these policies, and must not be able to make the response too large.
const (
	maxShown  = 4 << 10
	maxListed = 4 << 20
)

// Policies answers the calls for resolution policies.
type Policies struct{ *objectapi.Store }

func applyPolicyObject(ctx context.Context, s *objectapi.Store, c *objectapi.Change, _ *kindspb.ChangeRequest) error {
	response, err := Policies{s}.Apply(ctx, &pb.ApplyPolicyRequest{Name: c.Name, Spec: c.Spec})
	c.Warnings = response.GetWarnings()
	return err
}

// List lists the policies by name.
func (s Policies) List(ctx context.Context, r *pb.ListPoliciesRequest) (*pb.ListPoliciesResponse, error) {
	objects, err := s.AllAs(ctx, r.GetConsistent())
	if err != nil {
		return nil, err
	}
	policies := objectapi.Living(objects, catalog.KindPolicy)
	standings := s.Catalog.ClusterPolicies()
	if r.GetPage() != nil {
		return policyPage(r.GetPage(), policies, standings)
	}
	out := &pb.ListPoliciesResponse{}
	if out.Policies, _, err = objectapi.Page(nil, policies, objectapi.NameOf, policyInfo); err != nil {
		return nil, err
	}
	size := 0
	for i := range standings {
		info, err := clusterPolicyInfo(&standings[i])
		if err != nil {
			return nil, apierror.Refused(err)
		}
		if size += proto.Size(info); size > maxListed {
			out.ClusterPoliciesLeftOut = uint32(len(standings) - i)
			break
		}
		out.ClusterPolicies = append(out.ClusterPolicies, info)
	}
	return out, nil
}

// policyPage returns a page of the operators' policies, followed by the clusters' policies.
func policyPage(page *pb.Page, policies []*catalog.Object, standings []catalog.PolicyStanding) (*pb.ListPoliciesResponse, error) {
	type policy struct {
		object   *catalog.Object
		standing *catalog.PolicyStanding
	}
	var all []policy
	for _, o := range policies {
		all = append(all, policy{object: o})
	}
	for i := range standings {
		all = append(all, policy{standing: &standings[i]})
	}
	var failed error
	part, next, err := objectapi.Page(page, all, func(p policy) string {
		if p.object != nil {
			return p.object.Name
		}
		return "of cluster " + p.standing.String()
	}, func(p policy) proto.Message {
		if p.object != nil {
			return policyInfo(p.object)
		}
		info, err := clusterPolicyInfo(p.standing)
		failed = errors.Join(failed, err)
		return info
	})
	if err == nil {
		err = apierror.Refused(failed)
	}
	if err != nil {
		return nil, err
	}
	out := &pb.ListPoliciesResponse{NextPage: next}
	for _, one := range part {
		switch one := one.(type) {
		case *pb.PolicyInfo:
			out.Policies = append(out.Policies, one)
		case *pb.ClusterPolicyInfo:
			out.ClusterPolicies = append(out.ClusterPolicies, one)
		}
	}
	return out, nil
}

func clusterPolicyInfo(p *catalog.PolicyStanding) (*pb.ClusterPolicyInfo, error) {
	spec, err := json.Marshal(p.Policy)
	info := &pb.ClusterPolicyInfo{
		Cluster: p.Cluster, Namespace: p.Namespace, Name: p.Name, Service: p.About().String(), Spec: spec,
		Created: timestamppb.New(p.CreatedAt), Region: p.Region, Standing: string(p.Standing), Rules: p.Rules,
	}
	if len(spec) > maxShown {
		info.Spec = nil
	}
	if p.Winner != (catalog.PolicyOrigin{}) {
		info.Winner = p.Winner.String()
	}
	return info, err
}

// Describe returns one policy.
func (s Policies) Describe(ctx context.Context, r *pb.GetPolicyRequest) (*pb.PolicyInfo, error) {
	objects, err := s.AllAs(ctx, r.GetConsistent())
	if err != nil {
		return nil, err
	}
	o, err := objectapi.Find(objects, catalog.KindPolicy, r.GetName())
	if err != nil {
		return nil, err
	}
	return policyInfo(o), nil
}

func policyInfo(o *catalog.Object) *pb.PolicyInfo {
	return &pb.PolicyInfo{Name: o.Name, Spec: o.Spec, Meta: objectapi.MetaOf(o)}
}

// Apply writes a policy, unless it is unchanged.
func (s Policies) Apply(ctx context.Context, r *pb.ApplyPolicyRequest) (*pb.ApplyPolicyResponse, error) {
	policy, err := parsePolicy(r.GetName(), r.GetSpec())
	if err != nil {
		return nil, err
	}
	spec, err := json.Marshal(policy)
	if err != nil {
		return nil, apierror.Refused(err)
	}
	if protocol := catalog.KindPolicy.ProtocolFor(spec); protocol > 0 {
		if err := s.Known.RequireProtocol(protocol); err != nil {
			return nil, apierror.Unmet("OLD_REPLICAS", "policy %s: %v", r.GetName(), err)
		}
	}
	out := &pb.ApplyPolicyResponse{Warnings: s.policyWarnings(r.GetName(), policy)}
	out.Policy = &pb.PolicyInfo{Name: r.GetName(), Spec: spec}
	key := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: r.GetName()}
	compare := func() {
		var old *catalog.Object
		out.Policy.Meta = nil
		if out.Action, old = objectapi.ActionOf(s.Store, key, policy); old != nil {
			out.Policy.Meta = objectapi.MetaOf(old)
		}
	}
	compare()
	if out.Action == "unchanged" && !r.GetDryRun() {
		// "Unchanged" acknowledges the write, so it must not rely on a replica that may lag.
		if err := s.Settle(ctx, key); err != nil {
			return nil, err
		}
		compare()
	}
	if r.GetDryRun() || out.Action == "unchanged" {
		return out, nil
	}
	written, err := s.Write(ctx, key, policy)
	if err != nil {
		return nil, err
	}
	out.Policy = policyInfo(written)
	return out, nil
}

// Remove deletes a policy. Its services then follow the default policy, or the built-in rules.
func (s Policies) Remove(ctx context.Context, r *pb.DeletePolicyRequest) (*pb.DeletePolicyResponse, error) {
	key := catalog.ObjectKey{Kind: catalog.KindPolicy, Name: r.GetName()}
	if _, err := s.Get(catalog.KindPolicy, r.GetName()); err != nil {
		if err := s.Settle(ctx, key); err != nil { // this replica may lag
			return nil, err
		}
		if _, err := s.Get(catalog.KindPolicy, r.GetName()); err != nil {
			return nil, err
		}
	}
	if _, err := s.Write(ctx, key, nil); err != nil {
		return nil, err
	}
	return &pb.DeletePolicyResponse{}, nil
}

// parsePolicy parses and validates a policy, and reports all errors.
func parsePolicy(name string, spec []byte) (p catalog.Policy, err error) {
	if err := objectapi.StrictJSON("policy "+name, spec, &p); err != nil {
		return p, err
	}
	if errs := locality.ValidatePolicy(name, p); len(errs) > 0 {
		return p, apierror.Invalid("policy %s: %v", name, errors.Join(errs...))
	}
	return p, nil
}

// policyWarnings warns about unknown regions and services in a policy.
func (s Policies) policyWarnings(name string, p catalog.Policy) []string {
	var out []string
	if strays := policycheck.UnknownRegions(p, s.Known.Regions()); len(strays) > 0 {
		out = append(out, fmt.Sprintf("not a region of the federation: %s; the policy applies to it once it joins", strings.Join(strays, ", ")))
	}
	isKnown := func(region string) bool { return slices.Contains(s.Known.Regions(), region) }
	if len(p.FailoverRegions) > 0 && !slices.ContainsFunc(p.FailoverRegions, isKnown) {
		out = append(out, "failoverRegions has no region of the federation, so clients get no endpoint from now on")
	}
	if p.Safety != nil {
		out = append(out, s.safetyWarnings(*p.Safety)...)
	}
	if name == catalog.DefaultPolicy {
		return out
	}
	if service, err := catalog.ParseServiceName(name); err == nil && s.Catalog.Service(service) == nil {
		out = append(out, fmt.Sprintf("service %s is not exported by any cluster; %s",
			name, apierror.Suggestion("service", name, apierror.ServiceNames(s.Catalog))))
	}
	return out
}

// safetyWarnings warns about safety rules that cannot currently be met.
func (s Policies) safetyWarnings(rule catalog.Safety) []string {
	var out []string
	if n := len(s.Known.Regions()); int(rule.MinRegions) >= n {
		out = append(out, fmt.Sprintf("safety.minRegions is %d and the federation has %d region(s): no region can be evacuated or drilled, "+
			"unless forced", rule.MinRegions, n))
	}
	for _, gate := range rule.Gates {
		if _, err := s.Get(catalog.KindGate, gate); err != nil {
			out = append(out, fmt.Sprintf("gate %s does not exist; drills cannot affect the services of this policy until the gate is created "+
				"and opened", gate))
		}
	}
	return out
}
