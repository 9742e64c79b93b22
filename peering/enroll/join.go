package enroll

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/token"
)

// Joiner is the client of the enrollment protocol. It needs no certificate.
type Joiner struct {
	// Now is the clock.
	Now func() time.Time
	// Timeout bounds the attempt at one address; 0 means 20 s.
	Timeout time.Duration
	// Pause is the delay before all addresses are tried again after a temporary failure. 0 means 1 s.
	Pause time.Duration
	// Progress, if set, is called with a description of each step.
	Progress func(step string)
}

// Request is a replica's request to join. Use the same keys for a retry.
type Request struct {
	// Replica describes the joining replica. PublicKey and JoinedAt are not used. Its Network is empty to accept that of the
	// region, and "default" to insist on the default network.
	Replica catalog.Replica
	// Key becomes the replica's TLS key. IntermediateKey becomes the region's CA key if the
	// replica creates the region.
	Key, IntermediateKey crypto.Signer
	// DNSNames and IPs are additional names to request for the certificate.
	DNSNames []string
	IPs      []net.IP
	// Trial, if set, lets the admitting replica test this replica's addresses.
	Trial *Trial
}

// Result is a verified admission.
type Result struct {
	TrustDomain, Region, AuthorityRegion string
	Epoch                                uint64
	// Founding is true if the replica is the first of its region. Chain is then empty, and the replica signs its own
	// certificate with the CA in Intermediate.
	Founding     bool
	Intermediate []byte
	// Chain is the replica's certificate in DER, leaf first.
	Chain [][]byte
	// Roots are the roots that the trust list names, TrustList the list itself.
	Roots     [][]byte
	TrustList []byte
	// Lineage is the signed lineage. It is empty if the server has none.
	Lineage []byte
	// Directory has every replica that the issuer knows.
	Directory []catalog.Replica
	// SealedKeyring is the gossip keyring, sealed to the replica's recipient.
	SealedKeyring []byte
	// SealedSpares are the keys of the spare roots, sealed to the recovery key, if Founding is set. They are not verified yet.
	SealedSpares [][]byte
	// Network is the region's network. It is empty for the default network.
	Network string
	// Neighbors are some clusters of other regions in that network, if Founding is set.
	Neighbors []Neighbor
	// Address is that of the replica that admitted the joiner.
	Address  string
	Warnings []string
}

// MaxSkew is how far apart two clocks may be for a join.
const MaxSkew = 5 * time.Minute

// rounds is how often all addresses are tried while the failures are temporary.
const rounds = 4

// Join redeems the token. It tries the token's addresses in turn until a server accepts or
// rejects the request. The error describes the failure at each address, and wraps the matching
// sentinels of this package.
func (j *Joiner) Join(ctx context.Context, t token.Token, r Request) (*Result, error) {
	req, err := enrollRequest(t, r)
	if err != nil {
		return nil, err
	}
	var result *Result
	err = j.tryAddresses(ctx, t.Addresses, func(ctx context.Context, address string) (err error) {
		result, err = j.joinAt(ctx, address, t, req, r)
		return err
	})
	return result, err
}

func enrollRequest(t token.Token, r Request) (*pb.EnrollRequest, error) {
	if err := validateReplica(&r.Replica); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	id := identity.ReplicaID(t.TrustDomain, r.Replica.Region, r.Replica.Name)
	csr, err := identity.NewRequest(r.Key, id, r.DNSNames, r.IPs)
	if err != nil {
		return nil, err
	}
	req := &pb.EnrollRequest{TokenId: t.ID, Secret: t.Secret[:], Csr: csr, Replica: ReplicaToWire(&r.Replica)}
	if r.Trial != nil {
		req.Trial = r.Trial.nonce[:]
	}
	if r.IntermediateKey != nil {
		if req.IntermediateCsr, err = identity.NewRequest(r.IntermediateKey, identity.ID{}, nil, nil); err != nil {
			return nil, err
		}
	}
	return req, nil
}

// tryAddresses calls try for the addresses in turn until one succeeds or fails permanently. It starts
// over while any failure is temporary.
func (j *Joiner) tryAddresses(ctx context.Context, addresses []string, try func(context.Context, string) error) error {
	for round := 1; ; round++ {
		var errs []error
		for _, a := range addresses {
			err := j.attempt(ctx, a, try)
			if err == nil {
				return nil
			}
			errs = append(errs, fmt.Errorf("%s: %w", a, err))
			if !mayRetryElsewhere(err) {
				return errs[len(errs)-1]
			}
			j.reportProgress(a + " did not work")
		}
		err := combineErrors(errs)
		if round == rounds || !isTemporary(err) {
			return err
		}
		j.reportProgress("the region cannot process the request now; trying again")
		if !wait.For(ctx, j.pause()) {
			return err
		}
	}
}

func (j *Joiner) attempt(ctx context.Context, address string, try func(context.Context, string) error) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(j.Timeout, 20*time.Second))
	defer cancel()
	return try(ctx, address)
}

// mayRetryElsewhere reports whether the request may succeed at another address.
func mayRetryElsewhere(err error) bool {
	for _, e := range []error{ErrUnreachable, ErrWrongPin, ErrNotOurs, ErrClockSkew, ErrNoCluster, ErrUnavailable, ErrTooMany} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

func isTemporary(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrTooMany)
}

func combineErrors(errs []error) error {
	if len(errs) == 1 {
		return errs[0]
	}
	return &manyErrors{errs}
}

// manyErrors lists the error of each address on its own line.
type manyErrors struct{ errs []error }

func (m *manyErrors) Unwrap() []error { return m.errs }

func (m *manyErrors) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "all %d addresses failed:", len(m.errs))
	for _, err := range m.errs {
		b.WriteString("\n  " + err.Error())
	}
	return b.String()
}

func (j *Joiner) pause() time.Duration {
	if j.Pause > 0 {
		return j.Pause
	}
	return time.Second
}

func (j *Joiner) reportProgress(step string) {
	if j.Progress != nil {
		j.Progress(step)
	}
}
