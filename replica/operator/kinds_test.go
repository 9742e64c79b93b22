package operator

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/bundle"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/replica/builtin"
)

// The methods allow the role operator, so the service must check the role of each kind by itself.
func TestChangesRequireTheRoleOfTheirKind(t *testing.T) {
	needsAdmin := map[string]bool{
		kinds.KindDrillGate:        true,
		kinds.KindDrillSchedule:    false,
		kinds.KindExportRule:       true,
		"MTLSPolicy":               true,
		kinds.KindRegionTrust:      true,
		kinds.KindResolutionPolicy: false,
		kinds.KindStaticService:    false,
		bundle.KindName:            true,
	}
	// Each operator is named after its role.
	access := &rpc.Access{
		TrustDomain: domain,
		Region:      "us-west",
		Role:        func(name string) (catalog.Role, bool) { return catalog.Role(name), true },
	}
	objects := newFixture(t).server.Objects(builtin.Kinds(), access.RequireRole)
	methods := map[string]func(context.Context, *kindspb.ChangeRequest) (*kindspb.ChangeResponse, error){
		kindspb.Objects_Apply_FullMethodName:         objects.Apply,
		kindspb.Objects_ApplyAndPrune_FullMethodName: objects.ApplyAndPrune,
		kindspb.Objects_Delete_FullMethodName:        objects.Delete,
	}
	for _, role := range []string{"viewer", "operator", "admin"} {
		ctx := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: rpc.Peer{ID: identity.OperatorID(domain, role)}})
		if err := access.Authorise(ctx, kindspb.Objects_List_FullMethodName); err != nil {
			t.Errorf("the role %s cannot list objects: %v", role, err)
		}
		for kind, onlyAdmins := range needsAdmin {
			for method, call := range methods {
				err := access.Authorise(ctx, method)
				if err == nil {
					_, err = call(ctx, &kindspb.ChangeRequest{DryRun: true, Objects: []*kindspb.Object{{Kind: kind, Name: "x"}}})
				}
				denied := status.Code(err) == codes.PermissionDenied
				wantDenied := role == "viewer" || role == "operator" && onlyAdmins
				if denied != wantDenied {
					t.Errorf("%s of a %s by the role %s: expected denied=%t, found %v", method, kind, role, wantDenied, err)
				}
			}
		}
	}
}

// The command line validates objects before it sends them, but the server must not rely on that.
func TestAgentValidatesObjectsItself(t *testing.T) {
	objects := newFixture(t).server.Objects(builtin.Kinds(), func(context.Context, catalog.Role) error { return nil })
	gate := &kindspb.Object{Kind: kinds.KindDrillGate, Name: "g", Spec: []byte(`{"operators":["a"]}`)}
	// A stored gate has the field openUntil, but apply must not accept it: that would open the gate.
	for name, given := range map[string][]*kindspb.Object{
		"no object":      nil,
		"twice":          {gate, gate},
		"unknown field":  {{Kind: gate.GetKind(), Name: "g", Spec: []byte(`{"operators":["a"],"openUntil":"2100-01-01T00:00:00Z"}`)}},
		"no spec":        {{Kind: gate.GetKind(), Name: "g"}},
		"invalid spec":   {{Kind: kinds.KindRegionTrust, Name: "us-west", Spec: []byte(`{}`)}},
		"invalid port":   {{Kind: kinds.KindStaticService, Name: "a/b", Spec: []byte(`{"ports":[{"port":0}]}`)}},
		"no namespace":   {{Kind: "MTLSPolicy", Name: "b", Spec: []byte(`{}`)}},
		"two JSON texts": {{Kind: kinds.KindResolutionPolicy, Name: "default", Spec: []byte(`{}{}`)}},
	} {
		if _, err := objects.Apply(t.Context(), &kindspb.ChangeRequest{Objects: given}); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: expected InvalidArgument, found %v", name, err)
		}
	}
	// Operators are stored as objects too, but are not a kind of this API.
	if _, err := objects.List(t.Context(), &kindspb.ListRequest{Kind: "Operator"}); rpc.Reason(err) != "UNKNOWN_KIND" {
		t.Errorf("expected UNKNOWN_KIND, found %v", err)
	}
}
