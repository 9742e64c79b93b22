package svid

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { leaks.Main(m) }

func web() identity.ID { return identity.WorkloadID("acme.example", "shop", "web") }

// authority is a fake issuer. It signs for the identity web by default, and can fail on demand.
type authority struct {
	t            *testing.T
	ca           *identity.Intermediate
	ttl          time.Duration
	failuresLeft atomic.Int64 // the number of calls that will fail
	issued       atomic.Int64
	keys         []crypto.PublicKey
	ahead        atomic.Int64 // how far its clock is ahead
}

func (a *authority) now() time.Time { return time.Now().Add(time.Duration(a.ahead.Load())) }

var errUnavailable = errors.New("the API server is away")

func newAuthority(t *testing.T) *authority {
	t.Helper()
	root, err := identity.NewRoot("acme.example", time.Now())
	must.OK(t, err)
	key, err := identity.NewKey()
	must.OK(t, err)
	cert, err := root.SignIntermediate("us-west", 1, key.Public(), identity.IntermediateTTL, time.Now())
	must.OK(t, err)
	der, err := identity.MarshalKey(key)
	must.OK(t, err)
	ca, err := identity.OpenIntermediate(cert.Raw, root.Certificate.Raw, der)
	must.OK(t, err)
	return &authority{t: t, ca: ca, ttl: time.Hour}
}

func (a *authority) fetch(_ context.Context, key crypto.Signer) (Fetched, error) {
	if a.failuresLeft.Load() > 0 {
		a.failuresLeft.Add(-1)
		return Fetched{}, errUnavailable
	}
	chain, err := a.ca.SignWorkload(identity.WorkloadRequest{
		Namespace:      "shop",
		ServiceAccount: "web",
		PublicKey:      key.Public(),
		TTL:            a.ttl,
	}, a.now())
	if err != nil {
		return Fetched{}, err
	}
	leaf, err := identity.ParseCertificate(chain[0])
	a.issued.Add(1)
	a.keys = append(a.keys, key.Public())
	return Fetched{Chain: chain, Leaf: leaf, Roots: []*x509.Certificate{a.ca.Root}, From: "test"}, err
}

func (a *authority) keeper(dir string) *Keeper {
	return &Keeper{
		Dir:    dir,
		ID:     web(),
		Fetch:  a.fetch,
		Now:    time.Now,
		Jitter: func() float64 { return 0 },
		Log:    slog.New(slog.DiscardHandler),
	}
}
