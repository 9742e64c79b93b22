// Package objects reconciles the objects that any region can write and that every region stores, such as
// policies, operators, drills and latencies. A region's leader signs the region's own objects, copies those
// of other regions, publishes its latencies, and deletes objects whose owner was removed.
package objects

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/authorship"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/membership"
)

// Reconciler has the leader's tasks for replicated objects.
type Reconciler struct {
	Members   *membership.Members
	Region    *consensus.Region
	Synced    func(region string) bool        // reports whether everything that a region has announced has arrived
	Distances func() map[string]time.Duration // returns the measured round-trip times to the other regions
	// Signer returns the region's CA, if it is unsealed here and not tainted.
	Signer func() (*identity.Intermediate, bool)
	// Signers returns the keys that may sign objects.
	Signers func() *authorship.Verifier
	// Now is the clock that dates Raft commands.
	Now func() time.Time
	Log *slog.Logger
	// Copied has the kinds of objects that are copied from Kubernetes clusters. Their names begin with the cluster.
	Copied map[catalog.ObjectKind]string

	// These are the revisions up to which [Reconciler.Adopt] and [Reconciler.RetirePolicies] have found nothing left to do.
	protocolChecked, retired catalog.ObjectRevision
}

// hasSignedVersions reports whether the region may store signatures and drop expired tombstones. Either ends downgrades, so it waits
// until every region has been upgraded.
func (d *Reconciler) hasSignedVersions() bool {
	return d.Members.MayUse(raftprotocol.SignedVersions, d.Region.About().Protocol)
}

// RetirePolicies deletes this region's policies, routes and grants of removed clusters. In the authority
// region it also deletes those of removed regions.
func (d *Reconciler) RetirePolicies(ctx context.Context) error {
	about := d.Region.About()
	if !feature.MayWrite(about) {
		return nil
	}
	changes := d.Members.Catalog.ObjectsSince(d.retired)
	if !changes.Conditions && !changes.MayAffect(func(kind catalog.ObjectKind) bool { return d.Copied[kind] != "" }) {
		d.retired = changes.Revision
		return nil
	}
	members := d.Members.Regions()
	candidates := d.Members.Catalog.ForeignClusterObjects() // their writer does not own their cluster
	// The registry keeps a deleted cluster's name for its region. So its objects are not foreign, and would remain in force.
	for _, o := range d.Members.Catalog.Objects() {
		if !o.Deleted && d.Copied[o.Kind] != "" && o.Version.Region == d.Members.Self.Region {
			candidates = append(candidates, o)
		}
	}
	clusters := map[string]bool{} // read after the objects, so that it has the cluster of each new one
	d.Region.Read(func(s *state.State) {
		for _, c := range s.Clusters() {
			clusters[c.Name] = true
		}
	})
	for _, o := range candidates {
		cluster, _, _ := strings.Cut(o.Name, "/")
		region := o.Version.Region // the writer
		clusterRemoved := region == d.Members.Self.Region && !clusters[cluster]
		regionRemoved := about.Authority && !slices.Contains(members, region)
		if !clusterRemoved && !regionRemoved {
			continue
		}
		err := d.Region.Write(ctx, &state.PutObject{ObjectKey: o.ObjectKey, Deleted: true})
		// The catalog follows the Raft state, so an object of this region that is missing there was deleted meanwhile. An object
		// of another region may not have been adopted yet, and the error makes the task run again.
		if clusterRemoved && errors.Is(err, state.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		d.Log.Info("deleted an object of a removed cluster", "object", o.ObjectKey)
	}
	d.retired = changes.Revision
	return nil
}

// AllowAnyTime raises the region's protocol if an object is in effect that the region could otherwise neither change nor delete.
func (d *Reconciler) AllowAnyTime(ctx context.Context) error {
	if d.Region.About().Protocol >= raftprotocol.Handover {
		return nil
	}
	inEffect, now := d.Members.Catalog.Objects(), d.Now()
	needed := false
	d.Region.Read(func(s *state.State) { needed = s.NeedsAnyTime(inEffect, now) })
	if !needed {
		return nil
	}
	return d.Region.Write(ctx, &state.RaiseProtocol{Protocol: raftprotocol.Handover})
}
