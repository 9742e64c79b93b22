package workloadapi

import (
	"context"
	"fmt"

	"github.com/spiffe/go-spiffe/v2/bundle/jwtbundle"
	"github.com/spiffe/go-spiffe/v2/proto/spiffe/workload"
	"github.com/spiffe/go-spiffe/v2/spiffeid"
	validator "github.com/spiffe/go-spiffe/v2/svid/jwtsvid"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/identity/jwtsvid"
	"github.com/federator/federator/kinds/bundle"
)

// maxToken limits a token that is validated, in bytes.
const maxToken = 32 << 10

func (s service) FetchJWTSVID(ctx context.Context, r *workload.JWTSVIDRequest) (*workload.JWTSVIDResponse, error) {
	if err := jwtsvid.ValidateAudience(r.GetAudience()); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if _, err := spiffeid.FromString(r.GetSpiffeId()); r.GetSpiffeId() != "" && err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "expected a SPIFFE ID or none, found %.200q", r.GetSpiffeId())
	}
	g, _, err := s.server.grantOf(callerOf(ctx))
	if err != nil {
		return nil, err
	}
	response := &workload.JWTSVIDResponse{}
	for _, c := range g.certificates {
		if r.GetSpiffeId() != "" && r.GetSpiffeId() != c.id.String() {
			continue
		}
		token, err := s.server.token(ctx, c, r.GetAudience())
		if err != nil {
			return nil, status.Errorf(codes.Unavailable, "no token for %s: %v", c.id, err)
		}
		response.Svids = append(response.Svids, &workload.JWTSVID{SpiffeId: c.id.String(), Svid: token})
	}
	if len(response.GetSvids()) == 0 {
		return nil, status.Errorf(codes.PermissionDenied, "%s is not an identity of %s", r.GetSpiffeId(), callerOf(ctx))
	}
	return response, nil
}

func (s service) FetchJWTBundles(_ *workload.JWTBundlesRequest, stream workload.SpiffeWorkloadAPI_FetchJWTBundlesServer) error {
	return s.push(stream, func(g grant) (_ proto.Message, err error) {
		response := &workload.JWTBundlesResponse{Bundles: map[string][]byte{}}
		for id, b := range s.jwtBundles(g) {
			if response.Bundles[id], err = b.JWKS(); err != nil {
				return nil, err
			}
		}
		return response, nil
	})
}

func (s service) ValidateJWTSVID(ctx context.Context, r *workload.ValidateJWTSVIDRequest) (*workload.ValidateJWTSVIDResponse, error) {
	if r.GetAudience() == "" || r.GetSvid() == "" || len(r.GetSvid()) > maxToken {
		return nil, status.Errorf(codes.InvalidArgument, "expected an audience, and a token of at most %d bytes", maxToken)
	}
	g, _, err := s.server.grantOf(callerOf(ctx))
	if err != nil {
		return nil, err
	}
	valid, err := validator.ParseAndValidate(r.GetSvid(), s.jwtBundles(g), []string{r.GetAudience()})
	if err != nil && s.server.refreshOnDemand(ctx) {
		g.bundles = s.server.currentBundles()
		valid, err = validator.ParseAndValidate(r.GetSvid(), s.jwtBundles(g), []string{r.GetAudience()})
	}
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "%.500s", err)
	}
	claims, err := structpb.NewStruct(valid.Claims)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "the claims: %.500s", err)
	}
	return &workload.ValidateJWTSVIDResponse{SpiffeId: valid.ID.String(), Claims: claims}, nil
}

// byDomain has bundles by the SPIFFE ID of their trust domain.
type byDomain map[string]bundle.Bundle

func (s service) jwtBundles(g grant) byDomain {
	all := g.foreign()
	all[s.server.domainID()] = g.bundles.own
	return all
}

func (all byDomain) GetJWTBundleForTrustDomain(td spiffeid.TrustDomain) (*jwtbundle.Bundle, error) {
	b, ok := all[td.IDString()]
	if !ok {
		return nil, fmt.Errorf("no bundle of %s", td)
	}
	keys := jwtbundle.New(td)
	for _, k := range b.JWTKeys {
		if err := keys.AddJWTAuthority(k.ID, k.Public); err != nil {
			return nil, err
		}
	}
	return keys, nil
}
