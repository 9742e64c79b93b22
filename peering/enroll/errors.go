package enroll

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/peering/rpc"
)

// The errors that can end a join. Their texts are shown to operators, so wrap them with
// details. Those that a server returns keep their identity across the connection.
var (
	// ErrWrongPin means that the server is not of the trust domain that the token names.
	ErrWrongPin = errors.New("the server could not prove that it belongs to the token's trust domain; nothing secret was sent. Check that the address belongs to the intended federation, and create the token on a replica of that federation")
	// ErrNotOurs means that the server does not belong to the pod's federation, region or cluster.
	ErrNotOurs = errors.New("the server could not prove that it belongs to this pod's federation and cluster; the token was not sent. Check the address, the trust domain, the region, the cluster and the source of the pin")
	// ErrUnreachable means that no enrollment server responds at the address.
	ErrUnreachable = errors.New("the address cannot be reached; check that a replica runs there and that a firewall lets TCP through")
	// ErrClockSkew means that the clocks differ too much for certificates to work.
	ErrClockSkew = errors.New("the clocks of the two machines differ too much; synchronize them with NTP and try again")
	// ErrAnswer means that a verified server sent an invalid response.
	ErrAnswer = errors.New("the server's response does not verify; nothing was changed on this machine")

	// ErrUnknownToken means that the token does not exist, or that the secret is wrong.
	ErrUnknownToken = errors.New("the region does not know this token; create another with `federator token create`")
	// ErrExpired means that the token is too old.
	ErrExpired = errors.New("the token has expired; create another with `federator token create`")
	// ErrReused means that the token has already admitted another replica.
	ErrReused = errors.New("the token was used already by another replica; create another with `federator token create`")
	// ErrRestricted means that the token is for another region or cluster.
	ErrRestricted = errors.New("the token does not allow this region or cluster")
	// ErrNameTaken means that the region has a replica of that name.
	ErrNameTaken = errors.New("the name is taken in this region; choose another with --name. If this machine had that name before, see whether its old data directory is still there, and start the agent with it. Remove the old replica only if it is permanently lost, with `federator leave NAME`")
	// ErrClusterOwned means that the cluster belongs to another region.
	ErrClusterOwned = errors.New("the cluster name belongs to another region; choose another with --cluster")
	// ErrRegionRemoved means that the region was removed. Its old identity cannot be used again.
	ErrRegionRemoved = errors.New("the region was removed from the federation; join with an empty data directory and a new token")
	// ErrRegionFounded means that another replica created the region first.
	ErrRegionFounded = errors.New("another replica created this region at the same time; try again to join it")
	// ErrIncompatible means that the replica's release does not fit the region's.
	ErrIncompatible = errors.New("this release is not compatible with the region; run the same release as its replicas")
	// ErrLimit means that the federation cannot grow further.
	ErrLimit = errors.New("the join would exceed a limit")
	// ErrRevoked means that the replica's key was revoked.
	ErrRevoked = errors.New("this replica's key was revoked; join again with an empty data directory and a new token")
	// ErrUnknownReplica means that no such replica is on record with that key.
	ErrUnknownReplica = errors.New("the region does not have this replica and key on record")
	// ErrNotAttested means that the pod's service account token was not accepted.
	ErrNotAttested = errors.New("the pod could not be attested")
	// ErrUnproven means that a workload's certificate or signature is not accepted.
	ErrUnproven = errors.New("the workload has not proven itself")
	// ErrMachineToken means that the token of a machine is unknown, revoked, used or expired.
	ErrMachineToken = errors.New("the machine needs a new token; create one with `federator svid token create NAMESPACE/ACCOUNT`")
	// ErrNoCluster means that the replica has no Kubernetes API server to ask about pods.
	ErrNoCluster = errors.New("this replica does not attest pods; use a replica in the pod's own cluster that has kubernetes.enabled set")
	// ErrInvalid means that the request itself is wrong.
	ErrInvalid = errors.New("the request is not valid")
	// ErrTooMany means that the client has exceeded the rate limit.
	ErrTooMany = errors.New("too many requests from this address; wait a few seconds and try again")
	// ErrUnavailable means that the region, or the authority region, cannot decide now.
	ErrUnavailable = errors.New("the decision cannot be made now; try again with the same token")
)

// wire lists the errors that a server can send, with their gRPC codes and reasons.
var wire = []struct {
	err    error
	code   codes.Code
	reason string
}{
	{ErrUnknownToken, codes.Unauthenticated, "UNKNOWN_TOKEN"},
	{ErrExpired, codes.FailedPrecondition, "TOKEN_EXPIRED"},
	{ErrReused, codes.FailedPrecondition, "TOKEN_REUSED"},
	{ErrRestricted, codes.PermissionDenied, "TOKEN_RESTRICTED"},
	{ErrNameTaken, codes.AlreadyExists, "NAME_TAKEN"},
	{ErrClusterOwned, codes.AlreadyExists, "CLUSTER_OWNED"},
	{ErrRegionRemoved, codes.FailedPrecondition, "REGION_REMOVED"},
	{ErrRegionFounded, codes.Aborted, "REGION_FOUNDED"},
	{ErrIncompatible, codes.FailedPrecondition, rpc.ReasonIncompatible},
	{ErrLimit, codes.FailedPrecondition, "LIMIT_REACHED"},
	{ErrRevoked, codes.PermissionDenied, "REVOKED"},
	{ErrUnknownReplica, codes.NotFound, "UNKNOWN_REPLICA"},
	{ErrNotAttested, codes.PermissionDenied, "NOT_ATTESTED"},
	{ErrUnproven, codes.PermissionDenied, "UNPROVEN"},
	{ErrMachineToken, codes.PermissionDenied, "MACHINE_TOKEN"},
	{ErrNoCluster, codes.FailedPrecondition, "NO_CLUSTER"},
	{ErrInvalid, codes.InvalidArgument, "INVALID"},
	{ErrTooMany, codes.ResourceExhausted, "TOO_MANY"},
	{ErrUnavailable, codes.Unavailable, "UNAVAILABLE"},
}

// ToStatus converts an error that wraps a sentinel of this package to a gRPC status. It
// returns false for any other error.
func ToStatus(err error) (error, bool) {
	for _, w := range wire {
		if errors.Is(err, w.err) {
			return rpc.Error(w.code, w.reason, err.Error()), true
		}
	}
	return nil, false
}

// Code returns the reason code of an error of this package, such as "NAME_TAKEN", for
// responses that carry it in a field. It returns "" for any other error.
func Code(err error) string {
	for _, w := range wire {
		if errors.Is(err, w.err) {
			return w.reason
		}
	}
	return ""
}

// FromCode is the inverse of [Code]. It returns an error with the given message that wraps the code's sentinel, or
// [ErrUnavailable] if the code is unknown.
func FromCode(code, message string) error {
	for _, w := range wire {
		if w.reason == code {
			return &remoteError{sentinel: w.err, message: message}
		}
	}
	return fmt.Errorf("%w: %s", ErrUnavailable, message)
}

// FromStatus converts a gRPC error to one that wraps a sentinel. An error without a known
// reason, such as a transport error, wraps [ErrUnavailable].
func FromStatus(err error) error {
	if err == nil {
		return nil
	}
	return FromCode(rpc.Reason(err), status.Convert(err).Message())
}

// remoteError is an error that the server has sent.
type remoteError struct {
	sentinel error
	message  string
}

func (e *remoteError) Error() string { return e.message }
func (e *remoteError) Unwrap() error { return e.sentinel }
