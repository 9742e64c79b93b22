package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/install/components"
	"github.com/federator/federator/install/keeping"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pages"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/podsigner"
)

// Unlink removes a cluster from its federation. Its region goes with it, unless From is another cluster of that region.
type Unlink struct {
	// Cluster is the cluster that leaves. If it no longer exists, Cluster is nil, and either Region names its region, or
	// ClusterName names it in the region of From.
	Cluster     *laptop.Cluster
	Region      string
	ClusterName string
	// From is a cluster that remains.
	From *laptop.Cluster
	// Uninstall deletes what was installed, its disks included.
	Uninstall bool
	// Force skips the drain, and removes the region even if From can still reach its replicas.
	Force bool
	// Drain is how long clients have to go elsewhere. 0 means 30 s.
	Drain time.Duration
	// Within is the time limit of Run. 0 means 10 minutes.
	Within   time.Duration
	Progress func(string)
	Now      func() time.Time

	preparedToLeave bool
}

// Plan returns the problems of both clusters, and the steps that Run would take. It changes nothing.
func (u *Unlink) Plan(ctx context.Context) (problems []*pb.Problem, steps []string, err error) {
	state, err := u.look(ctx, true)
	if err != nil {
		return nil, nil, err
	}
	return state.problems(), state.steps(), nil
}

// look collects the state of both clusters. forPlan adds the checks that only Plan needs.
func (u *Unlink) look(ctx context.Context, forPlan bool) (*unlinkState, error) {
	factsOf := func(c *laptop.Cluster, p Purpose) Facts {
		if forPlan {
			return Look(ctx, c, p)
		}
		return Again(ctx, c) // a cheaper Look, for polling
	}
	from := factsOf(u.From, ToAsk)
	state := &unlinkState{region: u.Region, from: &from, drain: cmp.Or(u.Drain, 30*time.Second), uninstall: u.Uninstall, force: u.Force, now: from.now(u.Now())}
	state.clusterName = u.ClusterName
	state.preparedToLeave = u.preparedToLeave
	if u.Cluster != nil {
		purpose := ToUnlink
		if u.Uninstall {
			purpose = ToUninstall
		}
		c := factsOf(u.Cluster, purpose)
		state.cluster = &c
		state.region = cmp.Or(c.Region, u.Region)
		state.clusterName = cmp.Or(c.Cluster, u.ClusterName)
		if u.Region != "" && c.Region != "" && c.Region != u.Region {
			return nil, fmt.Errorf("context %s is region %s, but --region is %s; pass only one of --context and --region", c.Context, c.Region, u.Region)
		}
		if u.Uninstall && c.Unreachable == "" {
			state.remainingObjects = installedObjects(ctx, u.Cluster, &c)
		} else if c.Unreachable == "" && c.Installed && c.Replicas == 0 {
			state.remainingNames = keeping.Remaining(ctx, u.Cluster)
		}
	}
	if state.region == "" && u.ClusterName != "" {
		if err := state.findRegionOfCluster(); err != nil || from.Agent == nil {
			return state, err
		}
	}
	// The region is unknown if the cluster has no installation, or if its API server does not answer, which the state reports.
	if state.region == "" || !forPlan {
		return state, nil
	}
	return state, u.queryRegion(ctx, state)
}

// queryRegion asks a remaining replica for the services and members that depend on the region.
func (u *Unlink) queryRegion(ctx context.Context, state *unlinkState) error {
	if state.from.Agent == nil || state.from.region(state.region) == nil {
		return nil
	}
	onlyCluster := ""
	if state.keepsRegion() {
		onlyCluster = state.clusterName
	}
	return u.withAgent(ctx, func(agent grpc.ClientConnInterface) error {
		if state.clusterName != "" && state.from != state.cluster { // nothing remains after the last cluster
			request := &regionpb.DeleteClusterRequest{Cluster: state.clusterName, DryRun: true, Describe: true}
			answer, err := regionpb.NewClustersClient(agent).Delete(ctx, request)
			if err != nil {
				return err
			}
			state.heldOnlyHere = answer.GetLostObjects()
		}
		client := pb.NewOperatorClient(agent)
		err := pages.Each(ctx, &pb.ServicesRequest{Page: &pb.Page{}}, client.Services, func(part *pb.ServicesResponse, _ bool) error {
			state.servedOnlyHere = append(state.servedOnlyHere, servedOnlyIn(state.region, onlyCluster, part.GetServices())...)
			return nil
		})
		if err != nil {
			return err
		}
		members, err := client.Members(ctx, &pb.MembersRequest{Region: state.region})
		for _, m := range members.GetMembers() {
			if r := m.GetReplica(); state.cluster != nil && state.cluster.Cluster != "" && r.GetCluster() != state.cluster.Cluster {
				state.replicasElsewhere = append(state.replicasElsewhere, r.GetName()+" of cluster "+r.GetCluster())
			}
		}
		return err
	})
}

func (u *Unlink) withAgent(ctx context.Context, use func(grpc.ClientConnInterface) error) error {
	agent, err := u.From.Agent(ctx)
	if err != nil {
		return err
	}
	return errors.Join(use(agent), agent.Close())
}

// Run removes the region, skipping finished steps. Each poll returns what it waits for, or "" when the removal is complete.
func (u *Unlink) Run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(u.Within, 10*time.Minute))
	defer cancel()
	return poll(ctx, func(ctx context.Context) (string, error) {
		state, err := u.look(ctx, false)
		if err != nil {
			return "", err
		}
		u.Region = cmp.Or(u.Region, state.region) // remember the region, which cannot be read after the uninstallation
		u.ClusterName = cmp.Or(u.ClusterName, state.clusterName)
		step, awaited := state.next()
		switch step {
		case unlinkDone:
			return "", nil
		case unlinkWait:
			return awaited, nil
		}
		err = u.do(ctx, step, state)
		// The removal is refused until the other regions have noticed that the replicas have stopped.
		if reason := reasonOf(err); reason == "STILL_ANSWERS" || reason == "NOT_AGREED" {
			return "the other regions to agree: " + status.Convert(err).Message(), nil
		}
		// The region needs a moment to replace each voter that leaves.
		if reason := reasonOf(err); step == unlinkLeave && (reason == "NEEDS_FORCE" || reason == "STILL_NEEDED") {
			return "the region to do without the replica: " + status.Convert(err).Message(), nil
		}
		return pollAgain, err
	}, u.Progress)
}

func (u *Unlink) do(ctx context.Context, step unlinkStep, state *unlinkState) error {
	switch step {
	case unlinkDrain:
		u.Progress("evacuating region " + state.region)
		return u.withAgent(ctx, func(agent grpc.ClientConnInterface) error {
			duration := state.drain + time.Hour // must outlast the remaining steps; unlinkEndEvacuation ends it
			e, err := evacuationpb.NewEvacuationsClient(agent).Start(ctx, &evacuationpb.StartRequest{
				Scope: &evacuationpb.Scope{Region: state.region}, Percent: 100, Duration: durationpb.New(duration), Reason: unlinkReason,
			})
			if e.GetIgnored() != "" {
				u.Progress("some services keep using the region until it is removed: " + e.GetIgnored())
			}
			return err
		})
	case unlinkStop:
		if u.Uninstall { // the sidecar webhook must go before the replicas that serve it
			if err := uninstallOptional(ctx, u.Cluster, u.Progress); err != nil {
				return err
			}
		}
		stopGateways(ctx, u.Cluster, u.Progress)
		u.Progress("stopping the pods of " + u.Cluster.Context)
		_, err := u.Cluster.Core.AppsV1().StatefulSets(u.Cluster.Namespace).Patch(ctx, "federator", types.MergePatchType,
			[]byte(`{"spec":{"replicas":0}}`), metav1.PatchOptions{FieldManager: fieldManager})
		return err
	case unlinkRemove:
		u.Progress("removing region " + state.region)
		return u.withAgent(ctx, func(agent grpc.ClientConnInterface) error {
			request := &pb.RemoveRegionRequest{Region: state.region, Epoch: state.from.region(state.region).GetEpoch(), Force: u.Force}
			_, err := pb.NewOperatorClient(agent).RemoveRegion(ctx, request)
			return err
		})
	case unlinkEndEvacuation:
		return u.withAgent(ctx, func(agent grpc.ClientConnInterface) error {
			request := &evacuationpb.StopRequest{Scope: &evacuationpb.Scope{Region: state.region}}
			_, err := evacuationpb.NewEvacuationsClient(agent).Stop(ctx, request)
			return err
		})
	case unlinkGiveBack:
		return keeping.GiveBack(ctx, u.Cluster)
	case unlinkUninstall:
		return u.uninstall(ctx)
	}
	return u.doForCluster(ctx, step, state)
}

func reasonOf(err error) string {
	for _, d := range status.Convert(err).Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok {
			return info.GetReason()
		}
	}
	return ""
}

// installedObjects describes the installed objects that still exist in a cluster.
func installedObjects(ctx context.Context, c *laptop.Cluster, f *Facts) []string {
	var out []string
	if objects, err := components.SidecarObjects(ctx, c.Core, c.Namespace); err == nil && len(objects) > 0 {
		out = append(out, "the webhook and the other objects for sidecars")
	}
	if objects, err := components.NodeObjects(ctx, c.Core, c.Namespace); err == nil && len(objects) > 0 {
		out = append(out, "the DaemonSet in kube-system and its roles")
	}
	if objects, err := components.IngressObjects(ctx, c.Core, c.Namespace); err == nil && len(objects) > 0 {
		out = append(out, "the ingress controller and its roles")
	}
	if f.HasNamespace && !f.Ending { // Ending means that the namespace is already being deleted
		out = append(out, "the namespace "+c.Namespace+" with its disks")
	}
	if _, err := c.Core.RbacV1().ClusterRoles().Get(ctx, "federator", metav1.GetOptions{}); err == nil {
		out = append(out, "the ClusterRole federator, its binding, and the roles for users")
	}
	list, err := c.MCS.MulticlusterV1beta1().ServiceImports("").List(ctx, metav1.ListOptions{LabelSelector: imports.LabelImport})
	if err == nil && len(list.Items) > 0 {
		out = append(out, fmt.Sprintf("%d ServiceImports of federator with their Services and EndpointSlices", len(list.Items)))
	}
	out = append(out, keeping.Remaining(ctx, c)...)
	if list, err := writtenStatuses(ctx, c); err == nil && len(list) > 0 {
		out = append(out, fmt.Sprintf("the status of %d ServiceExports, routes and policies", len(list)))
	}
	if change, err := PlanNoDNS(LookDNS(ctx, c)); err == nil && !change.None() {
		out = append(out, "the zone in the cluster's DNS")
	}
	return out
}

// uninstall deletes the objects for sidecars and ingress, the DNS forwarding rule, the imports, and then the
// installation. It keeps the CRDs, which other software may use.
func (u *Unlink) uninstall(ctx context.Context) error {
	c := u.Cluster
	if err := uninstallOptional(ctx, c, u.Progress); err != nil {
		return err
	}
	switch change, err := PlanNoDNS(LookDNS(ctx, c)); {
	case err != nil:
		u.Progress("the DNS of " + c.Context + " is left unchanged: " + err.Error())
	case !change.None():
		u.Progress("removing the forwarding rule from the DNS of " + c.Context)
		if err := ChangeDNS(ctx, c, change); err != nil {
			return err
		}
	}
	list, err := c.MCS.MulticlusterV1beta1().ServiceImports("").List(ctx, metav1.ListOptions{LabelSelector: imports.LabelImport})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("imports in %s: %w", c.Context, err)
	}
	for i := range list.Items {
		o := &list.Items[i]
		err := c.MCS.MulticlusterV1beta1().ServiceImports(o.Namespace).Delete(ctx, o.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &o.UID}})
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("ServiceImport %s/%s in %s: %w", o.Namespace, o.Name, c.Context, err)
		}
	}
	if err := keeping.GiveBack(ctx, c); err != nil {
		return err
	}
	statuses, err := writtenStatuses(ctx, c)
	if err != nil {
		return err
	}
	for _, written := range statuses {
		if err := written.withdraw(ctx, c); err != nil {
			return err
		}
	}
	if api, err := podsigner.Discover(ctx, c.Core); err == nil {
		err := c.Dynamic.Resource(api.Bundles).Delete(ctx, podsigner.BundleName, metav1.DeleteOptions{})
		if err := deleteError("ClusterTrustBundle "+podsigner.BundleName, err); err != nil {
			u.Progress("the ClusterTrustBundle, which has only public certificates, remains in " + c.Context + ": " + err.Error())
		}
	}
	u.Progress("deleting the namespace " + c.Namespace + " of " + c.Context)
	roles := c.Core.RbacV1().ClusterRoles()
	return errors.Join(
		deleteError("namespace "+c.Namespace, c.Core.CoreV1().Namespaces().Delete(ctx, c.Namespace, metav1.DeleteOptions{})),
		deleteError("ClusterRoleBinding federator", c.Core.RbacV1().ClusterRoleBindings().Delete(ctx, "federator", metav1.DeleteOptions{})),
		deleteError("ClusterRole federator-exports", roles.Delete(ctx, "federator-exports", metav1.DeleteOptions{})),
		deleteError("ClusterRole federator-policies", roles.Delete(ctx, "federator-policies", metav1.DeleteOptions{})),
		deleteError("ClusterRole federator", roles.Delete(ctx, "federator", metav1.DeleteOptions{})),
	)
}

// deleteError wraps the error of a deletion. It returns nil if the object is already gone or being deleted.
func deleteError(what string, err error) error {
	if err == nil || apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return fmt.Errorf("delete %s: %w", what, err)
}
