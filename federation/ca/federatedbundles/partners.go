package federatedbundles

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/pemfile"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/bundle"
)

// Partners implements "federator trust-domain". A partner is another SPIFFE trust domain whose bundle workloads trust.
type Partners struct {
	*objectapi.Store
	// Roots returns the root certificates of the local trust domain.
	Roots func() []*x509.Certificate
	// MayCreate returns an error unless the caller may create credentials.
	MayCreate func(context.Context) error
}

// Objects returns the handler of the kind TrustDomain.
func (s Partners) Objects() objectapi.Feature {
	apply := func(ctx context.Context, store *objectapi.Store, c *objectapi.Change, t bundle.TrustDomain, r *kindspb.ChangeRequest) error {
		_, err := Partners{store, s.Roots, s.MayCreate}.PutTrustDomain(ctx, &pb.PutTrustDomainRequest{
			Name:       c.Name,
			Url:        t.URL,
			EndpointId: t.EndpointID,
			WebRoots:   []byte(t.WebCA),
			Bundle:     []byte(t.Bundle),
			Workloads:  t.Workloads,
			Force:      r.GetForce(),
		})
		return err
	}
	handler := objectapi.Handler{Apply: objectapi.WithSpec(apply), List: listTrustDomainObjects}
	return objectapi.Feature{Handlers: map[string]objectapi.Handler{bundle.KindName: handler}}
}

// listTrustDomainObjects shows the newest bundle that any region has fetched.
func listTrustDomainObjects(s *objectapi.Store, _ *kinds.Kind, from objectapi.Stored) (out []objectapi.Listed) {
	for _, f := range bundle.ForeignOf(s.TrustDomain, from.Objects, s.Known.Regions()) {
		spec := bundle.TrustDomain{URL: f.Endpoint.URL, EndpointID: f.Endpoint.ID, Workloads: f.Workloads,
			WebCA: string(identity.PEM(f.Endpoint.WebRoots...))}
		if len(spec.Workloads) == 0 {
			spec.Workloads = []string{bundle.AllWorkloads}
		}
		notFetchedYet := spec.URL != "" && len(f.Bundle.Roots)+len(f.Bundle.JWTKeys) == 0
		if text, err := json.MarshalIndent(f.Bundle, "", "  "); err == nil && !notFetchedYet {
			spec.Bundle = string(text) + "\n"
		}
		out = append(out, objectapi.Listed{
			ID:      objectapi.ID{Name: f.Name},
			Spec:    objectapi.EncodeSpec(spec),
			Derived: objectapi.EncodeSpec(f.AllByChoice),
			Stored:  f.Object,
		})
	}
	return out
}

func (s Partners) foreign() []bundle.Foreign {
	return bundle.ForeignOf(s.TrustDomain, s.All(bundle.KindTrustDomain, bundle.KindFetched), s.Known.Regions())
}

// PutTrustDomain adds or updates a foreign trust domain. It fetches the bundle first, so that a wrong configuration is reported at once.
func (s Partners) PutTrustDomain(ctx context.Context, r *pb.PutTrustDomainRequest) (*pb.TrustDomainInfo, error) {
	if err := s.MayCreate(ctx); err != nil {
		return nil, err
	}
	known := bundle.ByName(s.TrustDomain, bundle.Bundle{Roots: s.Roots()}, s.foreign())
	if _, exists := known[r.GetName()]; !exists && len(known) > bundle.MaxForeign { // known includes the local domain
		return nil, apierror.Unmet("TOO_MANY", "the limit of %d foreign trust domains is reached; delete one first", bundle.MaxForeign)
	}
	p, err := s.partner(r, known[r.GetName()])
	if err != nil {
		return nil, apierror.Invalid("%v", err)
	}
	known[r.GetName()] = p.Bundle // Fetch verifies an https_spiffe endpoint with one of these bundles
	if p.Endpoint.URL != "" {
		got, err := p.Endpoint.Fetch(ctx, known)
		if err == nil {
			err = got.Follows(p.Bundle) // refuses a bundle that is older than the known one, or too large
		}
		if err == nil {
			p.Bundle = got
		} else if !r.GetForce() {
			return nil, apierror.Unmet("NOT_FETCHED", "replica %s could not fetch the bundle: %v; "+
				"nothing was changed. Check the URL, and how the endpoint is verified: --endpoint-id with a current --bundle, or --web-ca. If "+
				"only other regions can reach the endpoint, pass --force", s.Self.Name, err)
		}
	}
	o, err := s.Write(ctx, catalog.ObjectKey{Kind: bundle.KindTrustDomain, Name: r.GetName()}, p)
	if err != nil {
		return nil, err
	}
	return trustDomainInfo(bundle.Foreign{Name: o.Name, Partner: p, Object: o}), nil
}

// partner validates a request. If the request has no bundle, the previous one is kept.
func (s Partners) partner(r *pb.PutTrustDomainRequest, before bundle.Bundle) (p bundle.Partner, err error) {
	switch name := r.GetName(); {
	case identity.ValidateTrustDomain(name) != nil || len(name) > bundle.MaxName:
		return p, fmt.Errorf("expected the name of a trust domain such as example.org, of at most %d bytes, found %.200q", bundle.MaxName, name)
	case name == s.TrustDomain:
		return p, fmt.Errorf("%s is this federation's own trust domain; to add a region to it, see federator join --help", name)
	case len(r.GetWorkloads()) > access.MaxCallers:
		return p, fmt.Errorf("expected at most %d workloads, found %d; name whole namespaces as NAMESPACE/*",
			access.MaxCallers, len(r.GetWorkloads()))
	}
	if err := bundle.ValidateWorkloads(r.GetWorkloads()); err != nil {
		return p, fmt.Errorf("--for: %w", err)
	}
	p = bundle.Partner{Endpoint: bundle.Endpoint{URL: r.GetUrl(), ID: r.GetEndpointId()}, Bundle: before}
	p.AllByChoice = r.GetWorkloads()[0] == bundle.AllWorkloads
	if !p.AllByChoice {
		p.Workloads = slices.Compact(slices.Sorted(slices.Values(r.GetWorkloads())))
	}
	if len(r.GetWebRoots()) > 0 {
		roots, err := pemfile.Certificates(r.GetWebRoots())
		if err != nil {
			return p, fmt.Errorf("--web-ca: %w", err)
		}
		p.Endpoint.WebRoots = identity.DER(roots)
	}
	if len(r.GetBundle()) > 0 {
		if p.Bundle, err = bundle.Parse(r.GetBundle()); err != nil {
			return p, fmt.Errorf("--bundle: %w", err)
		}
	}
	if p.Endpoint.URL == "" && len(r.GetBundle()) == 0 {
		return p, fmt.Errorf("expected --url or --bundle of %s, found neither", r.GetName())
	}
	return p, p.Endpoint.Validate()
}

func trustDomainInfo(f bundle.Foreign) *pb.TrustDomainInfo {
	why, since := f.Fault()
	return &pb.TrustDomainInfo{
		Name: f.Name, Url: f.Endpoint.URL, Profile: f.Endpoint.Profile(), EndpointId: f.Endpoint.ID, Workloads: f.Workloads,
		Sequence: f.Bundle.Sequence, Roots: uint32(len(f.Bundle.Roots)), JwtKeys: uint32(len(f.Bundle.JWTKeys)),
		NotAfter: feature.Timestamp(f.Bundle.NotAfter()),
		Error:    why, FailingSince: feature.Timestamp(since), Meta: objectapi.MetaOf(f.Object),
	}
}

// ListTrustDomains lists the foreign trust domains.
func (s Partners) ListTrustDomains(context.Context, *pb.ListTrustDomainsRequest) (*pb.ListTrustDomainsResponse, error) {
	out := &pb.ListTrustDomainsResponse{}
	for _, f := range s.foreign() {
		out.TrustDomains = append(out.TrustDomains, trustDomainInfo(f))
	}
	return out, nil
}
