//go:build e2e && linux

package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/kubecluster"
	"github.com/federator/federator/replica/objectsync"
	"github.com/federator/federator/replica/v1alpha1"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// kubeFederation is a federation in which each region has a real API server. The first region has the requested number of replicas, and
// the other regions have one each.
type kubeFederation struct {
	*testing.T
	world  *controlplane.World
	agents map[string][]*agent
}

func newKubeFederation(t *testing.T, replicas int, regions ...string) *kubeFederation {
	t.Helper()
	t.Parallel()
	fed := &kubeFederation{T: t, world: controlplane.Need(t, controlplane.Options{Clusters: regions}), agents: map[string][]*agent{}}
	bed := newTestbed(t)
	for i, region := range regions {
		k := fed.world.Cluster(region)
		for _, ns := range []string{"shop", kubecluster.DefaultNamespace} {
			_, err := k.Clients.Core.CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: ns}},
				metav1.CreateOptions{})
			must.OK(fed, err)
		}
		count := 1
		if i == 0 {
			count = replicas
		}
		for n := range count {
			p := newPlace(t, region, fmt.Sprintf("%s-%d", region, n))
			p.Cluster = region + "-1"
			if i == 0 && n == 0 {
				_, err := Init(InitOptions{Place: p, TrustDomain: "test.example"})
				must.OK(fed, err)
			} else {
				ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
				_, err := Join(ctx, JoinOptions{Place: p, Token: fed.agents[regions[0]][0].joinToken(bed), Progress: func(string) {}})
				cancel()
				must.OK(fed, err)
			}
			a := startWith(bed, p, Config{
				Services:   writeServices(bed, fmt.Sprintf("127.0.%d.1", 10+i)),
				Kubernetes: Kubernetes{Enabled: true, Kubeconfig: k.Kubeconfig, Context: region},
			})
			await.True(t, waitTimeout, "the replica has its region", func() bool {
				return a.catalog.Version(region) != (catalog.Version{}) && a.keystore.Keyring().Version > 0
			})
			fed.agents[region] = append(fed.agents[region], a)
		}
	}
	for region, all := range fed.agents {
		await.True(t, waitTimeout, region+" has a writer and knows all endpoints", func() bool {
			s := all[0].catalog.Service(catalog.ServiceName{Namespace: "shop", Name: "checkout"})
			return fed.writer(region) != nil && s != nil && len(s.Backends) == len(regions)
		})
	}
	return fed
}

// writer is the replica that writes into the cluster of a region, nil if none does.
func (fed *kubeFederation) writer(region string) *agent {
	for _, a := range fed.agents[region] {
		if a.kube.Writer.Leading() {
			return a
		}
	}
	return nil
}

// installCRDs creates federator's own CustomResourceDefinitions.
func (fed *kubeFederation) installCRDs(region string) {
	fed.Helper()
	definitions := fed.world.Cluster(region).Dynamic.Resource(schema.GroupVersionResource{
		Group:    "apiextensions.k8s.io",
		Version:  "v1",
		Resource: "customresourcedefinitions",
	})
	for _, resource := range []string{v1alpha1.ResourceResolutionPolicies, v1alpha1.ResourceDrills} {
		text, err := os.ReadFile("../deploy/clusters/crds/federator.dev_" + resource + ".yaml")
		must.OK(fed, err)
		var d unstructured.Unstructured
		must.OK(fed, yaml.Unmarshal(text, &d.Object))
		_, err = definitions.Create(fed.Context(), &d, metav1.CreateOptions{})
		must.OK(fed, err)
		objects := fed.world.Cluster(region).Dynamic.Resource(v1alpha1.GroupVersion().WithResource(resource))
		await.True(fed.T, waitTimeout, resource+" are served", func() bool {
			_, err := objects.List(fed.Context(), metav1.ListOptions{})
			return err == nil
		})
	}
}

// createPolicy creates a ResolutionPolicy for shop/checkout.
func (fed *kubeFederation) createPolicy(region, name string, order ...v1alpha1.Label) {
	fed.Helper()
	p := &v1alpha1.ResolutionPolicy{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       v1alpha1.ResolutionPolicySpec{Service: "checkout", RegionOrder: order},
	}
	_, err := fed.world.Cluster(region).ResolutionPolicies("shop").Create(fed.Context(), p,
		metav1.CreateOptions{})
	must.OK(fed, err)
}

// awaitConditions waits until a ResolutionPolicy's conditions, formatted as "TYPE=STATUS REASON, ...", equal want, and the
// message of its Ready condition contains message.
func (fed *kubeFederation) awaitConditions(region, name, want, message string) {
	fed.Helper()
	found := ""
	defer func() {
		if fed.Failed() {
			fed.Logf("%s of %s: found %s", name, region, found)
		}
	}()
	// The timeout is long, because a replica polls only once a minute for a CRD that has been missing for two minutes.
	await.True(fed.T, 90*time.Second, fmt.Sprintf("policy %s of %s says %s: %s", name, region, want, message), func() bool {
		p, err := fed.world.Cluster(region).ResolutionPolicies("shop").Get(fed.Context(), name,
			metav1.GetOptions{})
		if err != nil || len(p.Status.Conditions) == 0 {
			found = fmt.Sprint(err)
			return false
		}
		var got []string
		for _, condition := range p.Status.Conditions {
			got = append(got, fmt.Sprintf("%s=%s %s", condition.Type, condition.Status, condition.Reason))
		}
		found = strings.Join(got, ", ") + ": " + p.Status.Conditions[0].Message
		return strings.Join(got, ", ") == want && strings.Contains(found, message)
	})
}

// awaitEvent waits for an Event with the given reason on an object in shop, and returns its message.
func (fed *kubeFederation) awaitEvent(region, kind, name, reason string) (message string) {
	fed.Helper()
	await.True(fed.T, waitTimeout, fmt.Sprintf("%s %s of %s has an Event %s", kind, name, region, reason), func() bool {
		events, err := fed.world.Cluster(region).Clients.Core.CoreV1().Events("shop").List(fed.Context(), metav1.ListOptions{
			FieldSelector: "involvedObject.kind=" + kind + ",involvedObject.name=" + name + ",reason=" + reason,
		})
		if err != nil || len(events.Items) == 0 {
			return false
		}
		message = events.Items[0].Type + " " + events.Items[0].Message
		return events.Items[0].InvolvedObject.UID != "" // kubectl describe shows only Events with a UID
	})
	return message
}

// expectEventPrefix waits for an Event, and checks the beginning of its message.
func (fed *kubeFederation) expectEventPrefix(region, kind, name, reason, text string) {
	fed.Helper()
	if got := fed.awaitEvent(region, kind, name, reason); !strings.HasPrefix(got, text) {
		fed.Errorf("%s of %s %s: expected %q, found %q", reason, kind, name, text, got)
	}
}

// awaitRegionOrder waits until every region resolves shop/checkout by this order.
func (fed *kubeFederation) awaitRegionOrder(order ...string) {
	fed.Helper()
	for region, all := range fed.agents {
		await.True(fed.T, waitTimeout, fmt.Sprintf("%s resolves by %v", region, order), func() bool {
			p, _ := all[0].catalog.Conditions().Policy(catalog.ServiceName{Namespace: "shop", Name: "checkout"})
			return strings.Join(p.RegionOrder, ",") == strings.Join(order, ",")
		})
	}
}

// putObject writes an object as an operator does; nil deletes it.
func (fed *kubeFederation) putObject(region string, kind catalog.ObjectKind, name string, spec any) {
	fed.Helper()
	cmd := &state.PutObject{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Deleted: spec == nil}
	if spec != nil {
		text, err := json.Marshal(spec)
		must.OK(fed, err)
		cmd.Spec = text
	}
	a := fed.agents[region][0]
	_, err := a.region.Propose(fed.Context(), a.region.Meta(), cmd)
	must.OK(fed, err)
}

const (
	stateInForce  = "Ready=True InForce, Conflict=False NoConflicts, Refused=False Allowed"
	stateOlder    = "Ready=False OlderPolicy, Conflict=True OlderPolicy, Refused=False Allowed"
	stateOperator = "Ready=False OperatorPolicy, Conflict=True OperatorPolicy, Refused=False Allowed"
	stateRefused  = "Ready=False ExportRules, Refused=True ExportRules"
)

// Two clusters each have a ResolutionPolicy for shop/checkout. The test checks which policy is in effect in all regions, and
// that the conditions and Events of both policies explain why.
func TestResolutionPolicyOnRealAPIServers(t *testing.T) {
	fed := newKubeFederation(t, 1, "us-west", "eu-central")
	west, east := "us-west", "eu-central"
	fed.installCRDs(west) // after its replica has started
	// The arguments after the policy's name are its region order, by which the test recognizes the policy in effect.
	fed.createPolicy(west, "old", "us-west", "eu-central")
	fed.awaitRegionOrder("us-west", "eu-central")
	fed.awaitConditions(west, "old", stateInForce, "in every region")
	fed.expectEventPrefix(west, v1alpha1.KindResolutionPolicy, "old", v1alpha1.ReasonInForce,
		"Normal the policy is in effect for shop/checkout")
	answer, err := fed.agents[east][0].operatorServer().Resolve(t.Context(), &pb.ResolveRequest{Service: "shop/checkout", From: east})
	must.OK(fed, err)
	if text := fmt.Sprint(answer); answer.GetPolicy() != "shop/checkout" ||
		!strings.Contains(text, "ResolutionPolicy old of cluster us-west-1") {
		t.Errorf("expected the region to say which policy it resolves by, found %s", text)
	}

	// A younger policy in the other cluster loses to the older one.
	time.Sleep(1100 * time.Millisecond) // creation timestamps have a resolution of one second
	fed.installCRDs(east)
	fed.createPolicy(east, "young", "eu-central")
	fed.awaitConditions(east, "young", stateOlder, "ResolutionPolicy shop/old of cluster us-west-1 is older")
	fed.awaitRegionOrder("us-west", "eu-central")
	fed.expectEventPrefix(east, v1alpha1.KindResolutionPolicy, "young", "Conflict",
		"Warning ResolutionPolicy shop/old of cluster us-west-1 is older")

	request := &kindspb.ListRequest{Kind: kinds.KindResolutionPolicy, FromClusters: true}
	list, err := fed.agents[east][0].objects().List(t.Context(), request)
	must.OK(fed, err)
	// The first entry is the younger policy, which names the older one as the winner.
	if all := list.GetObjects(); len(all) != 2 || all[1].GetName() != "shop/checkout" || !all[1].GetStatus().GetAccepted() ||
		!slices.Equal(all[0].GetStatus().GetProblems(), []string{"shop/young is behind an older policy: us-west-1/shop/old"}) {
		t.Errorf("expected operators to be shown both, found %v", all)
	}

	// An operator's policy overrides both, until a nil spec deletes it. "operators" is only a recognizable region name.
	fed.putObject(east, catalog.KindPolicy, "shop/checkout", catalog.Policy{RegionOrder: []string{"operators"}})
	fed.awaitRegionOrder("operators")
	fed.awaitConditions(west, "old", stateOperator, "federator get resolutionpolicy shop/checkout")
	fed.putObject(east, catalog.KindPolicy, "shop/checkout", nil)
	fed.awaitConditions(west, "old", stateInForce, "")

	// While an export rule allows only eu-central to export the service, the policy of us-west is refused.
	fed.putObject(west, catalog.KindExportRule, "shop", catalog.ExportRule{
		Services: []string{"shop/*"},
		Clusters: []string{"region:eu-central"},
	})
	fed.awaitRegionOrder("eu-central")
	fed.awaitConditions(west, "old", stateRefused, "no export rule of the federation lets cluster us-west-1 export shop/checkout")
	fed.expectEventPrefix(west, v1alpha1.KindResolutionPolicy, "old", v1alpha1.ReasonExportRules,
		"Warning no export rule of the federation lets cluster us-west-1")
	fed.awaitConditions(east, "young", stateInForce, "")
	fed.putObject(west, catalog.KindExportRule, "shop", nil)
	fed.awaitConditions(east, "young", stateOlder, "")

	// A policy stays in effect while its API server is down. Once it is deleted, the younger one takes effect.
	must.OK(fed, fed.world.Cluster(west).StopAPIServer())
	await.True(t, waitTimeout, "it is noticed that the API server is away", func() bool {
		_, err := fed.agents[west][0].kube.API.State()
		return err != nil
	})
	fed.awaitRegionOrder("us-west", "eu-central")
	must.OK(fed, fed.world.Cluster(west).StartAPIServer(t.Context()))
	must.OK(fed, fed.world.Cluster(west).ResolutionPolicies("shop").Delete(t.Context(), "old",
		metav1.DeleteOptions{}))
	fed.awaitRegionOrder("eu-central")
	fed.awaitConditions(east, "young", stateInForce, "")
}

// createDrill creates a Drill of shop/checkout in us-west that takes a region away.
func (fed *kubeFederation) createDrill(name, region string, hold v1alpha1.Duration) *v1alpha1.Drill {
	fed.Helper()
	d := &v1alpha1.Drill{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1alpha1.DrillSpec{
		RequestedAt: time.Now().UTC().Format(time.RFC3339),
		Service:     "checkout", Scope: v1alpha1.DrillScope{Region: v1alpha1.Label(region)}, Shape: v1alpha1.DrillShape{Hold: hold}, Reason: "a test",
	}}
	have, err := fed.drills().Create(fed.Context(), d, metav1.CreateOptions{})
	must.OK(fed, err)
	return have
}

func (fed *kubeFederation) drills() controlplane.Resources[v1alpha1.Drill] {
	return fed.world.Cluster("us-west").Drills("shop")
}

// awaitDrill waits until a Drill's status, formatted as "PHASE OUTCOME, TYPE=STATUS REASON, ...", equals want, and returns the
// Drill.
func (fed *kubeFederation) awaitDrill(name, want string) *v1alpha1.Drill {
	fed.Helper()
	var have *v1alpha1.Drill
	seen := []string{}
	await.True(fed.T, waitTimeout, "drill "+name+" says "+want, func() bool {
		var err error
		if have, err = fed.drills().Get(fed.Context(), name, metav1.GetOptions{}); err != nil {
			return false
		}
		got := string(have.Status.Phase) + " " + have.Status.Outcome
		for _, condition := range have.Status.Conditions {
			got += fmt.Sprintf(", %s=%s %s", condition.Type, condition.Status, condition.Reason)
		}
		if len(seen) == 0 || seen[len(seen)-1] != got {
			seen = append(seen, got)
			fed.Logf("drill %s: %s %s", name, got, have.Status.Detail)
		}
		return got == want
	})
	return have
}

// A Drill object in the cluster of us-west, which has three replicas, starts a drill in the whole federation. Its status and
// Events report the progress.
// awaitDrill matches the status as "PHASE OUTCOME, CONDITION=STATUS REASON, ...". A running drill has no outcome yet.
func TestDrillOnRealAPIServers(t *testing.T) {
	fed := newKubeFederation(t, 3, "us-west", "eu-central")
	fed.installCRDs("us-west")
	eu := fed.agents["eu-central"][0]

	// A drill of an unknown region fails.
	fed.createDrill("nowhere", "mars", "1m")
	nowhere := fed.awaitDrill("nowhere", "Over failed, Started=False Unsafe, Complete=True Over")
	if !strings.Contains(nowhere.Status.Detail, "there is no region mars; the regions are eu-central, us-west") {
		t.Errorf("the drill failed for the wrong reason: %s", nowhere.Status.Detail)
	}
	fed.expectEventPrefix("us-west", v1alpha1.KindDrill, "nowhere", v1alpha1.ReasonUnsafe,
		"Warning the drill cannot start: there is no region mars")

	// A short drill succeeds.
	short := fed.createDrill("short", "eu-central", "4s")
	await.True(t, waitTimeout, "the other region takes the traffic away, too", func() bool {
		drills := eu.catalog.Conditions().Drills
		return len(drills) == 1 && drills[0].ID == "kube-"+string(short.UID) && drills[0].Scope.Service.String() == "shop/checkout"
	})
	over := fed.awaitDrill("short", "Over succeeded, Started=True Over, Complete=False Collecting").Status
	if over.ID != "kube-"+string(short.UID) || over.Begun == nil || over.Ended == nil {
		t.Errorf("expected the drill's ID, its start and its end, found %+v", over)
	}
	if len(over.Regions) != 2 || over.Regions[0].Vote != "granted" || over.Regions[1].Vote != "granted" {
		t.Errorf("expected both regions to have voted for the drill, found %+v", over.Regions)
	}

	fed.expectEventPrefix("us-west", v1alpha1.KindDrill, "short", objectsync.DrillStarted, "Normal drill kube-")
	fed.expectEventPrefix("us-west", v1alpha1.KindDrill, "short", objectsync.DrillEnded, "Normal the drill has ended: succeeded")

	// While a long drill holds, a drill that overlaps it is refused.
	long := fed.createDrill("long", "eu-central", "1h")
	fed.awaitDrill("long", "Hold , Started=True Hold, Complete=False Hold")
	fed.createDrill("beside", "us-west", "1m")
	if d := fed.awaitDrill("beside", "Over failed, Started=False Unsafe, Complete=True Over"); !strings.Contains(d.Status.Detail, "overlaps") {
		t.Errorf("the drill failed for the wrong reason: %s", d.Status.Detail)
	}

	// The long drill survives the loss of the replica that writes to the cluster, and stops when its object is deleted.
	writer := fed.writer("us-west")
	must.OK(fed, writer.stop())
	fed.agents["us-west"] = slices.DeleteFunc(fed.agents["us-west"], func(a *agent) bool { return a == writer })
	await.True(t, waitTimeout, "another replica writes", func() bool { return fed.writer("us-west") != nil })
	time.Sleep(2 * resyncWait) // wait for a full reconciliation
	if d, _ := eu.catalog.Drill("kube-" + string(long.UID)); d.State != catalog.DrillRunning {
		t.Errorf("expected the drill to go on when the writer changes, found %+v", d)
	}
	must.OK(fed, fed.drills().Delete(t.Context(), "long", metav1.DeleteOptions{}))
	await.True(t, waitTimeout, "the drill ends with its object, everywhere", func() bool {
		d, _ := eu.catalog.Drill("kube-" + string(long.UID))
		return d.Recorded == catalog.DrillEnded && d.Outcome == catalog.OutcomeStopped &&
			strings.Contains(d.Detail, "Drill us-west-1/shop/long was deleted")
	})
	// Only short and long have reached the federation.
	if n := len(eu.catalog.Drills()); n != 2 {
		t.Errorf("expected two drills that began, found %d: %v", n, eu.catalog.Drills())
	}
}

// resyncWait is longer than a full reconciliation takes.
const resyncWait = 2500 * time.Millisecond
