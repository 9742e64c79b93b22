package strictmtls

import (
	"context"
	"strconv"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/policykinds"
)

// Objects returns the handler of the kind MTLSPolicy. A policy must also agree with the others of its request.
func (p *Policies) Objects() objectapi.Feature {
	through := func(s *objectapi.Store) *Policies {
		planning := *p
		planning.Store = s
		return &planning
	}
	apply := func(ctx context.Context, s *objectapi.Store, c *objectapi.Change, m policykinds.MTLS, r *kindspb.ChangeRequest) error {
		_, err := through(s).RequireMTLS(ctx, &pb.RequireMTLSRequest{
			Service: c.Name, Ports: m.Ports, Redirect: m.Redirect, Callers: m.Callers, Loosen: r.GetLoosen(), Force: r.GetForce(),
		})
		return err
	}
	remove := func(ctx context.Context, s *objectapi.Store, c *objectapi.Change, _ *kindspb.ChangeRequest) error {
		_, err := through(s).DeleteMTLS(ctx, &pb.DeleteMTLSRequest{Service: c.Name})
		return err
	}
	handler := objectapi.Handler{Apply: objectapi.WithSpec(apply), Delete: objectapi.OneByOne(remove), List: listMTLSObjects, InTurn: true}
	return objectapi.Feature{Handlers: map[string]objectapi.Handler{string(access.MTLSPolicy): handler}}
}

func listMTLSObjects(s *objectapi.Store, k *kinds.Kind, from objectapi.Stored) []objectapi.Listed {
	number := func(port uint16) string { return strconv.Itoa(int(port)) }
	all := objectapi.ListConverted(func(o *catalog.Object) any {
		stored := catalog.ReadMTLS(o)
		spec := policykinds.MTLS{Callers: stored.Callers, Redirect: map[string]string{}}
		spec.Ports = lists.Map(stored.Ports, number)
		for plaintext, secure := range stored.Redirect {
			spec.Redirect[number(plaintext)] = number(secure)
		}
		return spec
	})(s, k, from)
	for i := range all {
		all[i].Derived = objectapi.EncodeSpec(catalog.ReadMTLS(all[i].Stored).Servers)
	}
	return all
}
