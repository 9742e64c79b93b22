package rpc

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/port"
)

// ReasonNotAllowed is the [Reason] of every refusal by [Access].
const ReasonNotAllowed = "NOT_ALLOWED"

// Access authorizes the gRPC calls to a replica, by comparing the caller with what the table in methods.go requires.
type Access struct {
	TrustDomain string
	// Region is the local region.
	Region string
	// Role returns an operator's current role, or false if it has none.
	Role func(name string) (catalog.Role, bool)
	// Trusts reports whether operator certificates from a region's CA are accepted. If it is
	// nil, all are.
	Trusts func(region string) bool
	// Revoked returns why a caller with a valid certificate may no longer call a method, or nil if
	// it may. The function may be nil.
	Revoked func(p Peer, method string) error
	// Refused is called for each request for a certificate that is refused. It must not block, and may be nil.
	Refused func(actor, origin, call, reason string)
	Log     *slog.Logger

	oldReplicaLogs sync.Map // limits the log of refusals, with a *rate.Sometimes for each identity.ID
}

// roles lists the roles in ascending order. Each includes the permissions of the previous ones.
var roles = []catalog.Role{catalog.RoleViewer, catalog.RoleOperator, catalog.RoleAdmin}

// Authorise decides whether the caller of ctx may call the method, written
// "/package.Service/Method". The error says who would be allowed.
func (a *Access) Authorise(ctx context.Context, method string) error {
	need, ok := methods[method]
	if !ok {
		return Error(codes.Unimplemented, ReasonNotAllowed, "unknown method "+method)
	}
	p, ok := PeerOf(ctx)
	if !ok {
		return denied("the caller is not authenticated")
	}
	if (p.Protocol == port.Enroll) != (need == anonymous) { // that protocol serves all anonymous methods, and no others
		return denied(fmt.Sprintf("%s is not served on this kind of connection (%s)", method, cmp.Or(p.Protocol, "socket")))
	}
	var err error
	switch need {
	case anonymous:
		return nil
	case sibling:
		err = allow(identity.AllowRegion(a.TrustDomain, a.Region), p)
	case replica:
		err = allow(identity.AllowReplica(a.TrustDomain), p)
	default:
		err = a.operator(p, catalog.Role(need))
	}
	if err == nil && (need == sibling || need == replica) {
		err = a.checkRelease(ctx, p.ID, method)
	}
	if err != nil || p.Local != nil || a.Revoked == nil {
		return err
	}
	if err := a.Revoked(p, method); err != nil {
		return denied(err.Error())
	}
	return nil
}

func allow(authorise identity.Authoriser, p Peer) error {
	if p.Local != nil {
		return denied("only replicas can make this call; it is not available on the local socket")
	}
	if err := authorise(p.ID); err != nil {
		return denied(err.Error())
	}
	return nil
}

func (a *Access) operator(p Peer, need catalog.Role) error {
	if p.Local != nil {
		return localAdmin(p.Local.UID)
	}
	if err := identity.AllowOperator(a.TrustDomain)(p.ID); err != nil {
		return denied(err.Error())
	}
	// Any region's CA can sign any operator's name, so the name is accepted only if this region trusts the issuer.
	if a.Trusts != nil && !a.Trusts(p.Issuer) {
		return denied(fmt.Sprintf("region %s does not trust region %s, which certified operator %q; ask an admin of this region to run `federator operator create NAME --role ROLE`", a.Region, p.Issuer, p.ID.Name))
	}
	role, ok := a.Role(p.ID.Name)
	if !ok {
		return denied(fmt.Sprintf("operator %q has no role in this region; ask an admin to run `federator operator create NAME --role ROLE`", p.ID.Name))
	}
	if slices.Index(roles, role) < slices.Index(roles, need) {
		return denied(fmt.Sprintf("this command requires the role %s, but operator %q is %s", need, p.ID.Name, role))
	}
	if p.Role != "" && slices.Index(roles, p.Role) < slices.Index(roles, need) {
		return denied(fmt.Sprintf("this command requires the role %s, but the certificate was issued for the role %.20s", need, p.Role))
	}
	return nil
}

// localAdmin admits root and the user that the agent runs as.
func localAdmin(uid int) error {
	if agentUID := os.Geteuid(); uid != 0 && uid != agentUID {
		return denied(fmt.Sprintf("the socket accepts only root and the agent's user (uid %d), but the caller has uid %d; run the command as one of them, or use an operator certificate", agentUID, uid))
	}
	return nil
}

func denied(message string) error {
	return Error(codes.PermissionDenied, ReasonNotAllowed, message)
}
