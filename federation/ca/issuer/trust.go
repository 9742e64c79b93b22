package issuer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/authorship"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/ca/superseded"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/kinds/bundle"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/port"
)

// LearnTrust applies a signed trust list from any source. Only its signature is checked.
func (c *Issuer) LearnTrust(list []byte) { c.Learn(&pb.SignedTrust{List: list}) }

// Learn applies and saves a trust list and a root lineage if they are validly signed and newer. Whichever list loses goes to
// c.Superseded, because after a takeover it may hold revocations that the winner lacks.
func (c *Issuer) Learn(t *pb.SignedTrust) {
	c.learning.Lock()
	defer c.learning.Unlock()
	list := t.GetList()
	oldSigned := superseded.Signed{List: c.Verifier.Signed(), Lineage: c.Verifier.SignedLineage()}
	if bytes.Equal(list, oldSigned.List) {
		list = nil
	}
	oldTrust := superseded.Trust{List: c.Verifier.List(), Plan: c.Plan()}
	changed, err := c.Verifier.Learn(list, t.GetLineage())
	if err != nil {
		c.Log.Debug("rejected a trust list or root lineage", "error", err)
	}
	if errors.Is(err, identity.ErrListConflict) {
		c.noteRival(list)
	}
	var supersededErr error
	if changed {
		c.readPlan()
		c.publishSigners()
		supersededErr = c.Superseded.Replaced(oldSigned, oldTrust)
	}
	if len(list) > 0 && !bytes.Equal(list, c.Verifier.Signed()) { // the offered list did not replace the current one
		supersededErr = errors.Join(supersededErr, c.Superseded.Offered(superseded.Signed{List: list, Lineage: t.GetLineage()}))
	}
	if supersededErr != nil {
		c.Log.Error("a superseded trust list could not be saved; a restart would lose its revocations", "error", supersededErr)
	}
	if !changed {
		return
	}
	if err := c.Verifier.SaveList(c.Dir.TrustList()); err != nil {
		c.Log.Error("the trust list could not be saved; it will be fetched again after a restart", "error", err)
	}
}

// noteRival remembers that a trusted root has signed another list with the current sequence.
func (c *Issuer) noteRival(list []byte) {
	if _, err := identity.NewVerifier(c.Members.TrustDomain, c.Verifier.Roots()...).Update(list); err == nil {
		c.rivalled.Store(c.Verifier.List().Sequence)
	}
}

// HasRival reports whether two trust lists of the current sequence exist, as after takeovers on both sides of a partition. Neither
// replaces the other, so the authority region must sign a newer one.
func (c *Issuer) HasRival() bool {
	sequence := c.rivalled.Load()
	return sequence != 0 && sequence == c.Verifier.List().Sequence
}

// ReportRival shows this replica's trust list to all replicas of the authority region, for as long as the list has a rival.
func (c *Issuer) ReportRival(ctx context.Context) error {
	if !c.HasRival() {
		return nil
	}
	for _, replica := range c.Members.Of(c.Plan().Authority) {
		isSelf := replica.Region == c.Members.Self.Region && replica.Name == c.Members.Self.Name
		if !isSelf && c.HasRival() { // an exchange may have brought the newer list
			c.ExchangeTrust(ctx, replica)
		}
	}
	return nil
}

// LearnAgreed applies the trust list in the local Raft state, which has one only in the authority region.
func (c *Issuer) LearnAgreed() {
	var t pb.SignedTrust
	c.Region.Read(func(s *state.State) {
		lineage, _ := s.Secret(keystore.SecretLineage)
		t.List, _ = s.Trust()
		t.Lineage = lineage.Blob
	})
	c.Learn(&t)
}

func (c *Issuer) readPlan() {
	lineage := c.Verifier.Lineage()
	if lineage.Version == 0 { // the authority region has signed no plan yet
		return
	}
	plan, err := rotation.Read(lineage)
	if err != nil {
		c.Log.Error("the rotation plan cannot be read; upgrade this replica", "error", err)
		return
	}
	c.plan.Store(plan)
	c.Members.SetAuthority(plan.Authority)
}

// publishSigners passes the keys that verify the signatures of objects to the catalog.
func (c *Issuer) publishSigners() {
	keys := c.Plan().Signers(c.Verifier.List())
	if old := c.Signers(); old == nil || !reflect.DeepEqual(old.Keys, keys) {
		c.signers.Store(&authorship.Verifier{Keys: keys})
		c.Members.Catalog.SetSigners(c.Signers())
	}
}

// Signers returns the verifier of the signatures of objects.
func (c *Issuer) Signers() *authorship.Verifier { return c.signers.Load() }

// Plan returns the newest known rotation plan, or an empty plan. The caller must not modify it.
func (c *Issuer) Plan() *rotation.Plan {
	if p := c.plan.Load(); p != nil {
		return p
	}
	return &rotation.Plan{}
}

// TrustFor returns this replica's versions, with the content that is newer than the other side's. For nil it
// returns only the versions.
func (c *Issuer) TrustFor(other *pb.SignedTrust) *pb.SignedTrust {
	t := &pb.SignedTrust{ListSequence: c.Verifier.List().Sequence, LineageVersion: c.Verifier.Lineage().Version}
	if other != nil && other.GetListSequence() < t.GetListSequence() {
		t.List = c.Verifier.Signed()
	}
	if other != nil && other.GetLineageVersion() < t.GetLineageVersion() {
		t.Lineage = c.Verifier.SignedLineage()
	}
	return t
}

// FollowTrust applies every trust list that the authority region publishes. The peer port then closes the
// connections of revoked peers.
func (c *Issuer) FollowTrust(ctx context.Context) error {
	watch := c.Members.Catalog.Watch()
	defer watch.Close()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-watch.Changed():
			watch.Take()
			c.Members.Catalog.Records(c.Members.Authority(), catalog.RecordTrust, func(rec *catalog.Record) bool {
				c.LearnTrust(rec.Trust.List)
				return true
			})
		}
	}
}

// AskTrust exchanges the trust list and the lineage with one of a region's replicas. Neither has to
// accept the other's certificate.
func (c *Issuer) AskTrust(ctx context.Context, region string) {
	replicas := c.Members.Of(region)
	if region == c.Members.Self.Region {
		replicas = c.Members.Siblings()
	}
	if len(replicas) > 0 {
		c.ExchangeTrust(ctx, replicas[rand.IntN(len(replicas))])
	}
}

// ExchangeTrust is like [Issuer.AskTrust], for one replica.
func (c *Issuer) ExchangeTrust(ctx context.Context, with catalog.Replica) {
	if _, err := c.Meet(ctx, with); err != nil {
		c.Log.Debug("could not exchange the trust list", "peer", with.Region, "error", err)
	}
}

// Meet exchanges the trust list and the lineage with the replica at the peer address of with, and returns which replica that is.
// The name and the region of with may be empty. If the replica has another name, as after a restore, it becomes known under that.
func (c *Issuer) Meet(ctx context.Context, with catalog.Replica) (catalog.Replica, error) {
	ctx, cancel := context.WithTimeout(sockets.With(ctx, c.Peers.Network), 3*time.Second)
	defer cancel()
	joiner := &enroll.Joiner{Now: time.Now}
	address := cmp.Or(c.Members.InnerAddress(with.Region, with.Name), with.PeerAddress)
	claims, err := joiner.Trust(ctx, address, c.Members.TrustDomain, with.Region)
	if err != nil {
		return with, err
	}
	c.Learn(&pb.SignedTrust{List: claims.List, Lineage: claims.Lineage})
	// Send the newer versions too. The other replica may be unable to ask for them, for example after this one was restored on a
	// new machine.
	if !bytes.Equal(claims.List, c.Verifier.Signed()) || !bytes.Equal(claims.Lineage, c.Verifier.SignedLineage()) {
		everything := c.TrustFor(&pb.SignedTrust{})
		_, _ = joiner.Report(ctx, address, c.Members.TrustDomain, with.Region, &pb.ReportRequest{Trust: everything})
	}
	if claims.Server.Name == with.Name || claims.Server.Region == c.Members.Self.Region {
		return catalog.Replica{Name: claims.Server.Name, Region: claims.Server.Region}, nil
	}
	conn, err := c.Peers.Dialer.Dial(ctx, port.GRPC, address, identity.AllowID(claims.Server)) // verifies the claim
	if err != nil {
		return with, err
	}
	_ = conn.Close()
	found := catalog.Replica{Name: claims.Server.Name, Region: claims.Server.Region, PeerAddress: address, GossipAddress: with.GossipAddress}
	c.Members.Heard(found)
	return found, nil
}

// IsRevoked reports whether this replica's region was removed: the trust list has a revocation for the region, and lists none of
// its CAs.
func (c *Issuer) IsRevoked() bool {
	list := c.Verifier.List()
	if !slices.ContainsFunc(list.Revoked, func(v identity.Revocation) bool { return v.Region == c.Members.Self.Region }) {
		return false // DNS asks five times a second, so the usual case parses no certificate
	}
	chain, err := identity.ParseCertificates(c.Source.Chain())
	if err != nil || len(chain) < 2 {
		return false
	}
	region, epoch, _ := identity.RegionOf(chain[1]) // the source has checked it
	return !list.ListsRegion(region, epoch)
}

// AgreedTrust returns the newest trust list that this replica knows.
func (c *Issuer) AgreedTrust() []byte {
	c.LearnAgreed()
	return c.Verifier.Signed()
}

// Bundle returns the keys that verify the trust domain's SVIDs. Its sequence rises when the trust list or the plan changes.
func (c *Issuer) Bundle() bundle.Bundle {
	c.learning.Lock()
	defer c.learning.Unlock()
	plan := c.Plan()
	return bundle.Bundle{
		Sequence: c.Verifier.List().Sequence + plan.Version, Refresh: plan.Policy.Lifetimes().Refresh, Roots: c.Verifier.Bundle(), JWTKeys: plan.JWTKeys(),
	}
}
