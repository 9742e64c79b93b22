package workloads

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
)

var errMachineRevoked = fmt.Errorf("%w: this machine was revoked", enroll.ErrMachineToken)

// MachineSVID issues a workload certificate to a machine outside Kubernetes. The machine first presents a token's secret. A
// single-use token is then bound to the machine's key. A group token gives each machine a ticket to present instead.
func (w *Workloads) MachineSVID(ctx context.Context, attempt enroll.MachineAttempt) (*pb.MachineSVIDResponse, error) {
	ca, voter := w.Certs.Signer()
	if !voter {
		return nil, fmt.Errorf("%w: this replica does not hold the region's certificate authority; try another replica", enroll.ErrUnavailable)
	}
	record, ticket, err := w.admit(ctx, attempt)
	if err != nil {
		w.noteRefusal(attempt, record, err)
		return nil, err
	}
	answer := &pb.MachineSVIDResponse{Workload: record.Workload, Addresses: w.addresses(record.Scope.Cluster), Ticket: ticket}
	if !record.Scope.IsZero() {
		if answer.Scope, err = json.Marshal(record.Scope); err != nil {
			return nil, err
		}
	}
	if attempt.Request != nil {
		namespace, account, _ := strings.Cut(record.Workload, "/")
		id := identity.WorkloadID(w.Members.TrustDomain, namespace, account)
		if err := attempt.Request.CheckWorkload(id); err != nil {
			return nil, fmt.Errorf("%w: %w", enroll.ErrInvalid, err)
		}
		var sidecarLifetime time.Duration
		if attempt.Sidecar {
			sidecarLifetime = w.Certs.SidecarLifetime
		}
		if answer.SvidChain, err = w.Certs.SignWorkload(ca, id, attempt.Request, sidecarLifetime); err != nil {
			return nil, err
		}
		w.Certs.RecordIssued(rotation.Workloads, record.Workload, answer.GetSvidChain())
		w.Log.Info("a machine got its certificate", "id", id.String(),
			"token", attempt.TokenID, "key", machinetoken.ShortKey(attempt.Key), "peer", attempt.Origin)
	}
	answer.TrustList = w.Certs.Verifier.Signed()
	return answer, nil
}

// addresses returns the replicas' peer addresses in the order in which a machine should try them. A machine that
// registers in a cluster begins with the replica that holds its leases, which saves it a redirect. Others begin with this replica.
func (w *Workloads) addresses(cluster string) []string {
	var leaseOwner string
	w.Members.Catalog.Records(w.Members.Self.Region, catalog.RecordCluster, func(r *catalog.Record) bool {
		if r.Cluster.Name == cluster {
			leaseOwner = r.Cluster.HealthOwner
		}
		return true
	})
	addresses := []string{w.Members.Self.PeerAddress}
	for _, sibling := range w.Members.Siblings() {
		if sibling.Name == leaseOwner {
			addresses = slices.Insert(addresses, 0, sibling.PeerAddress)
		} else {
			addresses = append(addresses, sibling.PeerAddress)
		}
	}
	return addresses
}

// Authenticate verifies a machine's answer to a challenge, and returns what the machine may do. It works
// on every replica, and needs a leader only to refuse. The error wraps [enroll.ErrMachineToken] or
// [enroll.ErrInvalid] for a refusal, and [enroll.ErrUnavailable] if this replica cannot decide now.
func (w *Workloads) Authenticate(ctx context.Context, proof machinetoken.Proof, challenge []byte) (machinetoken.Grant, error) {
	key, err := proof.Verify(challenge)
	if err != nil {
		return machinetoken.Grant{}, err
	}
	m, _, err := w.validToken(ctx, proof.TokenID, func(m machinetoken.Record, _ bool) bool { return m.Admits(key, proof.Ticket) })
	if m.Revokes(key) { // validToken also returns a record that it refuses, and this error is more specific
		return machinetoken.Grant{}, errMachineRevoked
	}
	if err != nil {
		return machinetoken.Grant{}, err
	}
	return m.Grant(proof.TokenID, key), nil
}

// CheckToken returns nil while a token is valid for the machines that redeemed it. The error wraps
// [enroll.ErrMachineToken] if the token was revoked, and [enroll.ErrUnavailable] if this replica cannot tell.
func (w *Workloads) CheckToken(ctx context.Context, id string) error {
	_, _, err := w.validToken(ctx, id, func(machinetoken.Record, bool) bool { return true })
	return err
}

// validToken returns a token that is not revoked, and for which accept returns true. It first tries the local copy. That may be
// outdated, so before it refuses, it catches up with the leader and calls accept again, this time with caughtUp set.
func (w *Workloads) validToken(ctx context.Context, id string, accept func(record machinetoken.Record, caughtUp bool) bool) (
	machinetoken.Record, catalog.ObjectVersion, error,
) {
	if err := w.Provenance.Check(provenance.Machine(id)); err != nil {
		return machinetoken.Record{}, catalog.ObjectVersion{}, fmt.Errorf("%w: %w", enroll.ErrMachineToken, err)
	}
	record, version := w.storedToken(id) // Workload is empty if the token is unknown or revoked
	if record.Workload != "" && accept(record, false) {
		return record, version, nil
	}
	if err := w.Region.CatchUp(ctx); err != nil {
		return record, version, fmt.Errorf("%w: %w", enroll.ErrUnavailable, err)
	}
	record, version = w.storedToken(id)
	if record.Workload != "" && accept(record, true) {
		return record, version, nil
	}
	if version == (catalog.ObjectVersion{}) && w.Region.About().ObjectsSuspect { // the token may be newer than the backup
		return record, version, fmt.Errorf("%w: region %s was restored, does not know token %s, and has not heard from all other regions yet",
			enroll.ErrUnavailable, w.Members.Self.Region, id)
	}
	return record, version, fmt.Errorf("%w: region %s has no token %s for this machine; "+
		"it may be a replica's token, and not one from \"federator svid token create\", or it may have been revoked",
		enroll.ErrMachineToken, w.Members.Self.Region, id)
}

// admit returns the token of a machine, and its ticket if it is of a group. It needs a leader only to
// redeem a single-use token, or to refuse. Renewals work without one.
func (w *Workloads) admit(ctx context.Context, attempt enroll.MachineAttempt) (record machinetoken.Record, ticket []byte, err error) {
	record, version, err := w.validToken(ctx, attempt.TokenID, func(record machinetoken.Record, caughtUp bool) bool {
		// Redeem a single-use token only after catching up, because a stale copy may not show that it is spent.
		mayRedeem := caughtUp || record.Group != nil
		return record.Admits(attempt.Key, []byte(attempt.Ticket)) || (mayRedeem && attempt.Secret.Matches(record.SecretHash))
	})
	switch {
	case record.Revokes(attempt.Key):
		return record, nil, errMachineRevoked
	case err != nil:
		return record, nil, err
	case record.Admits(attempt.Key, []byte(attempt.Ticket)):
		return record, []byte(attempt.Ticket), nil
	case !record.Key.IsZero(): // a single-use token that is bound to another machine
		return record, nil, fmt.Errorf("%w: it was used already, from %s; if that was not you, revoke it",
			enroll.ErrMachineToken, record.From)
	case record.Group != nil && len(record.Group.Revoked) > 0:
		return record, nil, fmt.Errorf("%w: it is closed to new machines, because one of its machines was revoked; create another token",
			enroll.ErrMachineToken)
	case !w.Certs.Clock.Now().Before(record.Expires):
		return record, nil, fmt.Errorf("%w: it expired at %s", enroll.ErrMachineToken, record.Expires.Format(time.RFC3339))
	case time.Unix(0, version.HLC).Before(w.Certs.Plan().TaintedAt):
		return record, nil, fmt.Errorf("%w: it was created before a CA was tainted", enroll.ErrMachineToken)
	case w.Provenance.IsFromUnconfirmedBackup(version): // running machines go on renewing, above
		return record, nil, fmt.Errorf("%w: region %s was restored, and no other region has told it yet whether the token was used or "+
			"revoked since the backup; wait, or create another token", enroll.ErrUnavailable, w.Members.Self.Region)
	case record.Group != nil:
		w.Log.Info("a machine redeemed a group token", "token", attempt.TokenID, "key", attempt.Key.String(), "peer", attempt.Origin)
		return record, record.Group.Ticket(attempt.Secret, attempt.Key), nil
	}
	return record, nil, w.bind(ctx, attempt, record, version)
}

// bind spends a single-use token on the machine's key.
func (w *Workloads) bind(ctx context.Context, attempt enroll.MachineAttempt, record machinetoken.Record, version catalog.ObjectVersion) error {
	record.Key, record.From = attempt.Key, attempt.Origin
	spec, err := json.Marshal(record)
	if err != nil {
		return err
	}
	meta := w.Region.Meta()
	meta.From = attempt.Origin
	_, err = w.Region.Propose(ctx, meta, &state.PutObject{ObjectKey: token.MachineKey(attempt.TokenID), Spec: spec, Seen: &version})
	if errors.Is(err, state.ErrConflict) {
		return fmt.Errorf("%w: the token was just used or revoked", enroll.ErrUnavailable)
	} else if err != nil {
		return fmt.Errorf("%w: %w", enroll.ErrUnavailable, err)
	}
	return nil
}

// storedToken returns the zero value unless this region wrote the newest version of a token. After a restart, or
// a revocation by another region, the catalog is more current than Raft.
func (w *Workloads) storedToken(id string) (m machinetoken.Record, version catalog.ObjectVersion) {
	key := token.MachineKey(id)
	var newest *catalog.Object
	w.Region.Read(func(s *state.State) { newest = s.Object(key) })
	if o := w.Members.Catalog.Object(key); o != nil && (newest == nil || o.Version.Compare(newest.Version) > 0) {
		newest = o
	}
	if newest == nil {
		return m, version
	}
	revoked := newest.Deleted || w.Provenance.IsRevoked(newest)
	if revoked || newest.Version.Region != w.Members.Self.Region || json.Unmarshal(newest.Spec, &m) != nil {
		return machinetoken.Record{}, newest.Version
	}
	return m, newest.Version
}
