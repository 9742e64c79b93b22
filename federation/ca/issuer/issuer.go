// Package issuer signs the certificates of the region's replicas and workloads, renews this replica's own
// certificate, and keeps its trust list up to date.
package issuer

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/federation/authorship"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/ca/superseded"
	"github.com/federator/federator/federation/clock"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/membership"
)

// Issuer signs the region's certificates, renews this replica's certificate and follows the trust list.
type Issuer struct {
	Members  *membership.Members
	Region   *consensus.Region
	Peers    *membership.Peers
	Keystore *keystore.Store
	Source   *identity.Source
	Verifier *identity.Verifier
	Dir      datadir.Dir
	Clock    *clock.Clock
	Founded  <-chan struct{} // closed when the region's first commands are written
	Log      *slog.Logger
	// LeafLifetime and WorkloadLifetime apply to the certificates that this replica signs for replicas and for workloads.
	LeafLifetime, WorkloadLifetime time.Duration
	// SidecarLifetime replaces WorkloadLifetime for the sidecars of machines, and for the gateways' account in GatewayNamespace.
	SidecarLifetime  time.Duration
	GatewayNamespace string
	// WebhookName is the name that the API server dials to reach any replica, or "" without sidecars.
	WebhookName string
	// SharedName is the name that xDS clients dial to reach any replica, or "" if this replica does not serve xDS.
	SharedName string
	// XDSAddress is where xDS clients reach the replica, if that is not the host of its peer address.
	XDSAddress netip.Addr
	Renewer    *identity.Renewer
	Ledger     *Ledger
	Superseded *superseded.Store

	learning sync.Mutex // held from when the verifier accepts a trust list until the list is on disk
	plan     atomic.Pointer[rotation.Plan]
	signers  atomic.Pointer[authorship.Verifier]
	rivalled atomic.Uint64 // the last sequence of which two trust lists were seen
	rekeyed  atomic.Uint64 // the number of the last rotation request that this replica has carried out
}

// Open creates the renewer. A voter whose certificate has expired signs a new one now, before any port opens.
// If that fails, because the clock is not set or the CA has expired too, the replica still starts. Other
// replicas reject it until it has renewed, but lookups need no certificate.
func (c *Issuer) Open(metrics prometheus.Registerer) {
	self := c.Members.Self
	names, ips := c.names()
	c.Renewer = &identity.Renewer{
		Source: c.Source, Verifier: c.Verifier,
		ID:       identity.ReplicaID(c.Members.TrustDomain, self.Region, self.Name),
		DNSNames: names, IPs: ips, Renew: c.renew,
		Now: c.Clock.Now, Jitter: rand.Float64, Logger: c.Log, Metrics: identity.NewRenewerMetrics(metrics),
	}
	c.Ledger = OpenLedger(c.Dir.HoldersFile(), c.Clock.Now, c.Log)
	c.readPlan()
	c.publishSigners()
	c.Superseded = &superseded.Store{Path: c.Dir.SupersededLists(), Verifier: c.Verifier, Plan: c.Plan, Removed: c.Members.Removed}
	if err := c.Superseded.Load(); err != nil {
		c.Log.Error("revocations of a former authority region may not be enforced here", "error", err)
	}
	if err := c.chooseSigner(); err != nil {
		c.Log.Warn("the region's CA could not be renewed", "error", err)
	}
	if _, holdsCA := c.Signer(); c.Source.Valid(c.Clock.Now()) || !holdsCA {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := c.Renewer.RenewNow(ctx); err != nil {
		c.Log.Error("the replica's certificate is not valid now and could not be renewed: it still answers lookups, but other replicas reject it until renewal succeeds; check this machine's clock", "notAfter", c.Source.NotAfter(), "error", err)
		return
	}
	c.Log.Info("issued a new certificate, because the old one was not valid")
}

// names returns the names that the replica's certificate should have.
func (c *Issuer) names() ([]string, []net.IP) {
	names, ips := identity.NamesAt(c.Members.Self.PeerAddress)
	if c.XDSAddress.IsValid() {
		ips = withAddress(ips, c.XDSAddress.AsSlice())
	}
	return withWebhookName(withSharedName(names, c.SharedName), c.WebhookName), ips
}

func withAddress(ips []net.IP, ip net.IP) []net.IP {
	if slices.ContainsFunc(ips, ip.Equal) {
		return ips
	}
	return append(ips, ip)
}

// withSharedName adds the first requested name that is meant for xDS clients. The replica chooses that name,
// because it depends on its DNS zone or namespace.
func withSharedName(names []string, requested ...string) []string {
	for _, name := range requested {
		if (strings.HasPrefix(name, "xds.") || strings.HasPrefix(name, "federator-peers.")) && !slices.Contains(names, name) {
			return append(names, name)
		}
	}
	return names
}

// withWebhookName adds the first requested name that is meant for the sidecar webhook.
func withWebhookName(names []string, requested ...string) []string {
	for _, name := range requested {
		if strings.HasPrefix(name, "federator-sidecars.") && strings.HasSuffix(name, ".svc") && !slices.Contains(names, name) {
			return append(names, name)
		}
	}
	return names
}

// renew gets a request signed. It uses the region's CA if that is unsealed here, and otherwise asks another
// replica over mTLS. If the current certificate is no longer valid, it authenticates with the enrolled key instead.
func (c *Issuer) renew(ctx context.Context, request []byte) ([][]byte, error) {
	if ca, ok := c.Signer(); ok {
		return c.Sign(ca, c.Members.Self, request)
	}
	return c.renewElsewhere(ctx, c.Source.Signer(), request)
}

func (c *Issuer) renewElsewhere(ctx context.Context, key crypto.Signer, request []byte) ([][]byte, error) {
	if _, err := c.Verifier.VerifyChain(c.Source.Chain(), time.Now()); err != nil { // expired or no longer trusted, so mTLS would fail
		return c.renewExpired(ctx, key)
	}
	return c.certifyElsewhere(ctx, request)
}

func (c *Issuer) renewExpired(ctx context.Context, key crypto.Signer) ([][]byte, error) {
	var addresses []string
	for _, s := range c.Members.Siblings() {
		if inner := c.Members.InnerAddress(s.Region, s.Name); inner != "" {
			addresses = append(addresses, inner)
		}
		addresses = append(addresses, s.PeerAddress)
	}
	if len(addresses) == 0 {
		return nil, errors.New("this replica cannot sign a valid certificate, and its region has no other replica; see federator check")
	}
	names, ips := c.names()
	joiner := &enroll.Joiner{Now: time.Now}
	renewed, err := joiner.Renew(ctx, enroll.RenewRequest{
		ID:  identity.ReplicaID(c.Members.TrustDomain, c.Members.Self.Region, c.Members.Self.Name),
		Key: key, Pins: identity.KeyIDs(c.Verifier.Roots()), DNSNames: names, IPs: ips, Addresses: addresses,
	})
	if err != nil {
		return nil, err
	}
	c.LearnTrust(renewed.TrustList)
	return renewed.Chain, nil
}

// ApplyLeafLifetime renews a certificate whose lifetime is longer than configured, such as the first
// certificate of a region. It gives up if the new one is not shorter, because the voters' configuration decides.
func (c *Issuer) ApplyLeafLifetime(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-c.Founded:
	}
	lifetime := c.Plan().Policy.Leaf(c.LeafLifetime)
	current := validFor(c.Source.Leaf())
	for current > lifetime+identity.Backdate && wait.For(ctx, time.Second) {
		if err := c.Renewer.RenewNow(ctx); err != nil {
			c.Log.Debug("could not renew the certificate with the shorter lifetime", "error", err)
			continue
		}
		renewed := validFor(c.Source.Leaf())
		if renewed >= current {
			c.Log.Info("the region's voters issue certificates with a longer lifetime than this replica's leafLifetime", "configured", lifetime, "signed", renewed)
			return nil
		}
		current = renewed
	}
	return nil
}

func validFor(leaf *x509.Certificate) time.Duration {
	if leaf == nil {
		return 0
	}
	return leaf.NotAfter.Sub(leaf.NotBefore)
}

// Recertify renews a certificate whose names are outdated. The signer takes the address from the replica's
// record, so the record must be updated first.
func (c *Issuer) Recertify(ctx context.Context) error {
	for pause := time.Second; !c.hasCurrentNames() && wait.For(ctx, pause); {
		record := c.Region.Self()
		if record == nil || record.PeerAddress != c.Members.Self.PeerAddress {
			continue
		}
		if err := c.Renewer.RenewNow(ctx); err != nil {
			c.Log.Debug("could not renew the certificate for its new names", "error", err)
		} else { // back off: a voter of an older build omits SharedName, so renewals may succeed without fixing the names
			pause = wait.Backoff(pause, time.Second, time.Minute)
		}
	}
	return nil
}

func (c *Issuer) hasCurrentNames() bool {
	leaf := c.Source.Leaf()
	if leaf == nil {
		return true // the renewer gets one anyway
	}
	names, ips := c.names()
	return slices.Equal(leaf.DNSNames, names) && slices.EqualFunc(leaf.IPAddresses, ips, net.IP.Equal)
}

// UntaintedSigner is like [Issuer.Signer], but returns false for a CA that is tainted (declared stolen).
func (c *Issuer) UntaintedSigner() (*identity.Intermediate, bool) {
	ca, ok := c.Signer()
	return ca, ok && !c.Plan().IsTainted(ca.KeyID())
}
