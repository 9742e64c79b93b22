package registry

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/port"
)

// Reconcile repairs the registry (the list of member regions) after a restore, by adding the changes since the backup.
// [Registry.learnFromRegions] asks only once, and cannot ask a region that joined after the backup.
//
// Every replica of the authority region runs it, because only the replica that such a region has called knows its address.
func (a *Registry) Reconcile(ctx context.Context) error {
	if about := a.Region.About(); !about.Authority || about.Successor != "" || about.NeedsEpoch || !a.Region.IsCurrent() {
		return nil
	}
	var errs []error
	for _, region := range a.unregistered() {
		if err := a.admitByProof(ctx, region); err != nil {
			errs = append(errs, fmt.Errorf("region %s is in the trust list, but not in the registry: %w", region, err))
		}
	}
	if a.Region.IsLeader() {
		for _, region := range a.Members.Others() {
			errs = append(errs, a.repeatRemoval(ctx, region), a.updateRecord(ctx, region))
		}
	}
	return errors.Join(errs...)
}

// repeatRemoval removes a region that was removed after the backup, if only the trust list still says so. That happens when no
// other region had the new registry.
func (a *Registry) repeatRemoval(ctx context.Context, region string) error {
	record := a.Region.Record(region)
	if record == nil || record.Removed || !wasRemoved(a.Verifier.List(), record, a.Certs.Plan()) {
		return nil
	}
	a.Log.Info("removing a region again that was removed after the backup", "peer", region)
	return a.Region.Write(ctx, &state.RemoveRegion{Region: region})
}

// unregistered returns the regions of the trust list that the registry lacks.
func (a *Registry) unregistered() (regions []string) {
	for _, listed := range a.Verifier.List().Intermediates {
		record := a.Region.Record(listed.Region)
		joinedAgain := record != nil && record.Removed && record.Epoch < listed.Epoch
		if (record == nil || joinedAgain) && !slices.Contains(regions, listed.Region) {
			regions = append(regions, listed.Region)
		}
	}
	return regions
}

// admitByProof registers a region whose replica has a certificate of a CA in the trust list. The root signed
// that list, so the region was admitted before.
func (a *Registry) admitByProof(ctx context.Context, region string) error {
	replicas := a.Members.Of(region)
	if len(replicas) == 0 {
		return nil // no replica of the region has called this one
	}
	ca, err := a.certificateAuthorityOf(ctx, replicas)
	if err != nil {
		return err
	}
	seed, err := a.seedOf(ctx, region, replicas)
	if err != nil {
		return err
	}
	certified, epoch, err := identity.RegionOf(ca)
	if err != nil || certified != region || !confirmedByList(a.Verifier.List(), &catalog.Region{Name: region, Intermediate: ca.Raw}) {
		return errors.New("its replicas have no certificate of the CA in that list")
	}
	err = a.Region.Write(ctx, &state.RegisterRegion{
		Region:       region,
		Founder:      identity.SPKIKeyID(seed.PublicKey).String(),
		Clusters:     []string{seed.Cluster},
		Intermediate: ca.Raw,
		Seed:         &seed,
		Epoch:        epoch,
	})
	if err == nil {
		a.Log.Info("registered a region again that joined after the backup", "peer", region)
	}
	return err
}

// certificateAuthorityOf returns the CA that certified the first of the replicas that completes a handshake.
func (a *Registry) certificateAuthorityOf(ctx context.Context, replicas []catalog.Replica) (*x509.Certificate, error) {
	var errs []error
	for _, r := range replicas {
		conn, err := a.Peers.Dialer.Dial(ctx, port.GRPC, r.PeerAddress, identity.AllowID(identity.ReplicaID(a.Members.TrustDomain, r.Region, r.Name)))
		if err != nil {
			errs = append(errs, err)
			continue
		}
		chain := conn.Conn.(*tls.Conn).ConnectionState().PeerCertificates
		_ = conn.Close()
		return chain[1], nil // the handshake has verified the chain
	}
	return nil, errors.Join(errs...)
}

// seedOf asks a region for the record of a replica that can be reached.
func (a *Registry) seedOf(ctx context.Context, region string, replicas []catalog.Replica) (catalog.Replica, error) {
	answer, err := membership.Ask(ctx, a.Peers, replicas, 2*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.GetDirectoryResponse, error) {
		return pb.NewFederationClient(c).GetDirectory(ctx, &pb.GetDirectoryRequest{Regions: []string{region}})
	})
	if err != nil {
		return catalog.Replica{}, err
	}
	for _, wire := range answer.GetReplicas() {
		called := func(r catalog.Replica) bool { return r.Name == wire.GetName() }
		if seed, err := enroll.ReplicaFromWire(wire); err == nil && seed.Region == region && slices.ContainsFunc(replicas, called) {
			seed.PublicKey = wire.GetPublicKey()
			return seed, nil
		}
	}
	return catalog.Replica{}, errors.New("it lists none of the replicas that have called")
}

// updateRecord adds the epoch and the clusters that a member got after the backup. A member can request
// both at any time, so its own claim needs no further proof. A cluster of another region stays with that region.
func (a *Registry) updateRecord(ctx context.Context, region string) error {
	record, epoch := a.Region.Record(region), a.Members.Catalog.Version(region).Epoch
	if record == nil || record.Removed || epoch < record.Epoch {
		return nil
	}
	clusters := slices.Clone(record.Clusters)
	a.Members.Catalog.Records(region, catalog.RecordReplica, func(r *catalog.Record) bool {
		clusters = lists.AppendNew(clusters, r.Replica.Cluster)
		return true
	})
	clusters = slices.DeleteFunc(clusters, func(cluster string) bool {
		return slices.ContainsFunc(a.Members.Registry(), func(other *catalog.Region) bool {
			return other.Name != region && !other.Removed && slices.Contains(other.Clusters, cluster)
		})
	})
	if epoch == record.Epoch && len(clusters) <= len(record.Clusters) {
		return nil
	}
	return a.Region.Write(ctx, &state.RegisterRegion{
		Region:       region,
		Founder:      record.Founder,
		Clusters:     clusters,
		Intermediate: record.Intermediate,
		Seed:         record.Seed,
		Epoch:        epoch,
	})
}
