package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/pemfile"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/spiffe/bundle"
	"github.com/federator/federator/peering/pb"
)

func (s *Server) foreign() []bundle.Foreign {
	return bundle.ForeignOf(s.TrustDomain, s.objects(), s.Known.Regions())
}

// PutTrustDomain adds or updates a foreign trust domain. It fetches the bundle first, so that a
// mistake is reported at once.
func (s *Server) PutTrustDomain(ctx context.Context, r *pb.PutTrustDomainRequest) (*pb.TrustDomainInfo, error) {
	if err := s.credentials().MayCreate(ctx); err != nil {
		return nil, err
	}
	known := bundle.ByName(s.TrustDomain, bundle.Bundle{Roots: s.Trust.Roots()}, s.foreign())
	if _, exists := known[r.GetName()]; !exists && len(known) > bundle.MaxForeign {
		return nil, unmet("TOO_MANY", "the limit of %d foreign trust domains is reached; delete one first", bundle.MaxForeign)
	}
	p, err := s.partner(r, known[r.GetName()])
	if err != nil {
		return nil, invalid("%v", err)
	}
	known[r.GetName()] = p.Bundle
	if p.Endpoint.URL != "" {
		got, err := p.Endpoint.Fetch(ctx, known)
		if err == nil {
			err = got.Follows(p.Bundle)
		}
		if err == nil {
			p.Bundle = got
		} else if !r.GetForce() {
			return nil, unmet("NOT_FETCHED", "replica %s could not fetch the bundle: %v; nothing was changed. Check the URL, and how the endpoint is verified: --endpoint-id with a current --bundle, or --web-ca. If only other regions can reach the endpoint, pass --force", s.Self.Name, err)
		}
	}
	o, err := s.write(ctx, catalog.ObjectKey{Kind: bundle.KindTrustDomain, Name: r.GetName()}, p)
	if err != nil {
		return nil, err
	}
	return trustDomainInfo(bundle.Foreign{Name: o.Name, Partner: p, Object: o}), nil
}

// partner validates a request. If the request has no bundle, the previous one is kept.
func (s *Server) partner(r *pb.PutTrustDomainRequest, before bundle.Bundle) (p bundle.Partner, err error) {
	switch name := r.GetName(); {
	case identity.ValidateTrustDomain(name) != nil || len(name) > bundle.MaxName:
		return p, fmt.Errorf("expected the name of a trust domain such as example.org, of at most %d bytes, found %.200q", bundle.MaxName, name)
	case name == s.TrustDomain:
		return p, fmt.Errorf("%s is this federation's own trust domain; to add a region to it, see federator join --help", name)
	case len(r.GetWorkloads()) > access.MaxCallers:
		return p, fmt.Errorf("expected at most %d workloads, found %d; name whole namespaces as NAMESPACE/*", access.MaxCallers, len(r.GetWorkloads()))
	}
	for _, w := range r.GetWorkloads() {
		if catalog.ValidateCaller(w) != nil || strings.Count(w, "/") != 1 {
			return p, fmt.Errorf("--for %.100q: expected NAMESPACE/ACCOUNT or NAMESPACE/*", w)
		}
	}
	p = bundle.Partner{Endpoint: bundle.Endpoint{URL: r.GetUrl(), ID: r.GetEndpointId()}, Bundle: before, Workloads: slices.Compact(slices.Sorted(slices.Values(r.GetWorkloads())))}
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
		Sequence: f.Bundle.Sequence, Roots: uint32(len(f.Bundle.Roots)), JwtKeys: uint32(len(f.Bundle.JWTKeys)), NotAfter: feature.Timestamp(f.Bundle.NotAfter()),
		Error: why, FailingSince: feature.Timestamp(since), Meta: metaOf(f.Object),
	}
}

// ListTrustDomains lists the foreign trust domains.
func (s *Server) ListTrustDomains(context.Context, *pb.ListTrustDomainsRequest) (*pb.ListTrustDomainsResponse, error) {
	out := &pb.ListTrustDomainsResponse{}
	for _, f := range s.foreign() {
		out.TrustDomains = append(out.TrustDomains, trustDomainInfo(f))
	}
	return out, nil
}

// DeleteTrustDomain removes a foreign trust domain's bundle from all workloads.
func (s *Server) DeleteTrustDomain(ctx context.Context, r *pb.DeleteTrustDomainRequest) (*pb.DeleteTrustDomainResponse, error) {
	o, err := s.object(bundle.KindTrustDomain, r.GetName())
	if err == nil {
		_, err = s.write(ctx, o.ObjectKey, nil)
	}
	return &pb.DeleteTrustDomainResponse{}, err
}
