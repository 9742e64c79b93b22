package inpod

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/pod"
)

// agent calls the replica of this process over its Unix socket, so that the calls are authorized and audited
// like an operator's. [pod.Inviter] uses it to create join tokens for new pods, and to remove members.
type agent struct {
	*grpc.ClientConn
	cluster          string
	inClusterAddress string // where invited pods reach this replica first; "" for its advertised address
}

const (
	callTimeout  = 20 * time.Second
	joinTokenTTL = time.Hour
)

// dial creates the client. It does not connect yet.
func dial(socket, cluster string) (*agent, error) {
	path, err := filepath.Abs(socket)
	if err != nil {
		return nil, err
	}
	conn, err := grpc.NewClient("unix:"+path, grpc.WithTransportCredentials(insecure.NewCredentials()))
	return &agent{ClientConn: conn, cluster: cluster}, err
}

// Members implements [pod.Membership].
func (a *agent) Members(ctx context.Context) ([]pod.Member, error) {
	members, err := a.replicas(ctx)
	for i := range members {
		members[i].Name = kubenames.PodOf(a.cluster, members[i].Name)
	}
	return members, err
}

// replicas returns the members of the local cluster, under the names of their replicas.
func (a *agent) replicas(ctx context.Context) ([]pod.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answer, err := pb.NewOperatorClient(a).Members(ctx, &pb.MembersRequest{})
	if err != nil {
		return nil, err
	}
	all := answer.GetMembers()
	selfIndex := slices.IndexFunc(all, (*pb.Member).GetSelf)
	if selfIndex < 0 {
		return nil, nil // not a member yet
	}
	var out []pod.Member
	for _, m := range all {
		if r := m.GetReplica(); r.GetRegion() == all[selfIndex].GetReplica().GetRegion() && r.GetCluster() == a.cluster {
			alive := m.GetSelf() || m.GetState() == "alive" || m.GetState() == "suspect"
			out = append(out, pod.Member{Name: r.GetName(), Alive: alive, DiskID: r.GetDiskId()})
		}
	}
	return out, nil
}

// Invite implements [pod.Membership].
func (a *agent) Invite(ctx context.Context, name string) (string, time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	client := pb.NewOperatorClient(a)
	status, err := client.Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return "", time.Time{}, err
	}
	answer, err := client.CreateToken(ctx, &pb.CreateTokenRequest{
		Ttl: durationpb.New(joinTokenTTL), Region: status.GetSelf().GetRegion(), Cluster: a.cluster, Description: "for pod " + name,
	})
	if err != nil {
		return "", time.Time{}, err
	}
	text, err := withFirstAddress(answer.GetToken(), a.inClusterAddress)
	return text, answer.GetInfo().GetExpires().AsTime(), err
}

// Remove implements [pod.Membership]. A pod of another cluster may have a replica of the same name, which must stay.
func (a *agent) Remove(ctx context.Context, podName string) error {
	members, err := a.replicas(ctx)
	for _, m := range members {
		if kubenames.PodOf(a.cluster, m.Name) == podName {
			return a.leave(ctx, m.Name)
		}
	}
	return err
}

// leave removes a replica, or this one if name is empty. It is never forced.
func (a *agent) leave(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, err := pb.NewOperatorClient(a).Leave(ctx, &pb.LeaveRequest{Name: name})
	return err
}
