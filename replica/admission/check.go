package admission

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/membership"
)

// Check is a dry run of a join: it returns the error with which Admit would refuse the replica, or nil. A join to another region
// needs that region's approval, and a join that creates ("founds") a region needs the authority region's.
func (a *Admission) Check(ctx context.Context, j enroll.Admission) error {
	if err := issuer.CheckNames(j.Request); err != nil {
		return err
	}
	if err := a.clusterFree(j.Replica.Region, j.Replica.Cluster); err != nil {
		return err
	}
	if err := a.addressFree(j.Replica); err != nil {
		return err
	}
	if _, err := a.Authority.NetworkFor(j.Replica); err != nil {
		return err
	}
	if j.Replica.Region == a.Members.Self.Region {
		return cmp.Or(a.nameFree(j.Replica.Cluster, j.Replica.Name, j.Replica.PublicKey), a.withinLimits(j.Replica.Region, j.Replica.Cluster, j.Replica.Name))
	}
	founding := a.createsRegion(j.Replica)
	approver := j.Replica.Region
	if founding {
		approver = a.Members.Authority()
		if approver == a.Members.Self.Region {
			return cmp.Or(a.regionFree(j.Replica.Region, j.Replica.PublicKey), a.withinLimits(j.Replica.Region, j.Replica.Cluster, j.Replica.Name))
		}
	}
	answer, err := membership.Ask(ctx, a.Peers, a.Members.Of(approver), 5*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.CheckAdmissionResponse, error) {
		return pb.NewFederationClient(c).CheckAdmission(ctx, &pb.CheckAdmissionRequest{
			Region: j.Replica.Region, Cluster: j.Replica.Cluster, Name: j.Replica.Name, PublicKey: j.Replica.PublicKey, Founding: founding,
		})
	})
	if err != nil && !founding {
		err = fmt.Errorf("%w. Only if that region is permanently lost, restore its backup, or first run: federator region delete %s", err, approver)
	}
	if err != nil {
		return fmt.Errorf("%w: region %s must approve the join, and did not answer: %w", enroll.ErrUnavailable, approver, err)
	}
	if answer.GetCode() == "" {
		return nil
	}
	return enroll.FromCode(answer.GetCode(), answer.GetMessage())
}

// addressFree rejects an address at which another replica answers, as happens with a copied command line. A
// machine may take the address of a dead replica.
func (a *Admission) addressFree(joiner catalog.Replica) error {
	alive := map[string]bool{a.Members.Self.Region + "/" + a.Members.Self.Name: true}
	for _, m := range a.Gossip.Members() {
		alive[m.Region+"/"+m.Name] = m.State == gossip.MemberAlive
	}
	for _, known := range a.Members.All() {
		same := known.Region == joiner.Region && known.Name == joiner.Name
		sameUDPSocket := known.GossipAddress == joiner.GossipAddress && !gossip.TCPOnly(joiner.GossipAddress)
		taken := known.PeerAddress == joiner.PeerAddress || sameUDPSocket
		if taken && !same && alive[known.Region+"/"+known.Name] {
			return fmt.Errorf("%w: replica %s of region %s answers at peer address %s and gossip address %s; pass the addresses of this machine with --peer-address and --gossip-address", enroll.ErrInvalid, known.Name, known.Region, known.PeerAddress, known.GossipAddress)
		}
	}
	return nil
}

// nameFree refuses a replica name that another key holds in the local region. It also refuses a second replica of one pod,
// under its other name, because two Kubernetes clusters with one cluster name would overwrite each other's services.
func (a *Admission) nameFree(cluster, name string, key []byte) error {
	for _, r := range a.Region.Replicas() {
		samePod := r.Cluster == cluster && kubenames.PodOf(cluster, r.Name) == kubenames.PodOf(cluster, name)
		if (r.Name == name || samePod) && !bytes.Equal(r.PublicKey, key) {
			return fmt.Errorf("%w: %q is a replica of region %s since %s",
				enroll.ErrNameTaken, r.Name, a.Members.Self.Region, r.JoinedAt.UTC().Format(time.RFC3339))
		}
	}
	return nil
}

// clusterFree refuses a cluster name that another region owns.
func (a *Admission) clusterFree(region, cluster string) error {
	for _, rec := range a.Members.Registry() {
		if !rec.Removed && rec.Name != region && slices.Contains(rec.Clusters, cluster) {
			return fmt.Errorf("%w: %q belongs to region %s", enroll.ErrClusterOwned, cluster, rec.Name)
		}
	}
	return nil
}

// regionFree refuses to create a region that another replica has created.
func (a *Admission) regionFree(region string, key []byte) error {
	for _, rec := range a.Members.Registry() {
		if rec.Name == region && !rec.Removed && rec.Founder != identity.SPKIKeyID(key).String() {
			return fmt.Errorf("%w: region %s was created by key %.16s", enroll.ErrRegionFounded, region, rec.Founder)
		}
	}
	return nil
}

// createsRegion reports whether r's join creates its region: the region is not a member yet, or r created it and is retrying.
func (a *Admission) createsRegion(r catalog.Replica) bool {
	for _, rec := range a.Members.Registry() {
		if rec.Name == r.Region && !rec.Removed {
			return rec.Founder == identity.SPKIKeyID(r.PublicKey).String()
		}
	}
	return !slices.Contains(a.Members.Others(), r.Region)
}

// CheckFor answers another region's request to approve a join; see [Admission.Check].
func (a *Admission) CheckFor(req *pb.CheckAdmissionRequest) *pb.CheckAdmissionResponse {
	err := a.clusterFree(req.GetRegion(), req.GetCluster())
	switch {
	case err != nil:
	case req.GetFounding():
		err = a.regionFree(req.GetRegion(), req.GetPublicKey())
	case req.GetRegion() == a.Members.Self.Region:
		err = a.nameFree(req.GetCluster(), req.GetName(), req.GetPublicKey())
	}
	if err == nil {
		err = a.withinLimits(req.GetRegion(), req.GetCluster(), req.GetName())
	}
	if err != nil {
		return &pb.CheckAdmissionResponse{Code: enroll.Code(err), Message: err.Error()}
	}
	return &pb.CheckAdmissionResponse{}
}
