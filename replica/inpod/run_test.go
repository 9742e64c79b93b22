package inpod_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/replica"
	"github.com/federator/federator/replica/inpod"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/parallel"
	"github.com/federator/federator/test/support/suite"
)

func TestMain(m *testing.M) {
	parallel.Limit(8)
	leaks.Main(m)
}

const namespace = "federator-system"

// patience is shorter than the default of one minute.
const patience = 5 * time.Second

// cluster is a Kubernetes cluster whose API server is client-go's fake; its pods are
// real replicas, each on a loopback address of its own.
type cluster struct {
	*testing.T
	core        *fake.Clientset
	dir         string
	ipPrefix    string // "127.X.Y.", the loopback addresses of this test
	podsStarted int
	lock        net.Listener
	log         *slog.Logger
}

func newCluster(t *testing.T, replicas int32) *cluster {
	t.Helper()
	level := slog.LevelError
	if testing.Verbose() {
		level = slog.LevelInfo
	}
	dir, err := os.MkdirTemp("", "pods-") // socket paths must be short
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{T: t, dir: dir, core: fake.NewSimpleClientset(
		&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node-1", Labels: map[string]string{corev1.LabelTopologyZone: "west-a"}}},
		&appsv1.StatefulSet{
			ObjectMeta: metav1.ObjectMeta{Name: "federator", Namespace: namespace},
			Spec:       appsv1.StatefulSetSpec{Replicas: &replicas},
		},
	), log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level}))}
	for c.lock == nil {
		c.ipPrefix = fmt.Sprintf("127.%d.%d.", 192+rand.IntN(60), rand.IntN(256))
		c.lock, _ = net.Listen("tcp", c.ipPrefix+"254:7400") // reserves the address block for this test
	}
	t.Cleanup(func() {
		_ = c.lock.Close()
		_ = os.RemoveAll(dir)
	})
	return c
}

// scale sets the replica count of the StatefulSet.
func (c *cluster) scale(replicas int32) {
	c.Helper()
	s, err := c.core.AppsV1().StatefulSets(namespace).Get(c.Context(), "federator", metav1.GetOptions{})
	if err == nil {
		s.Spec.Replicas = &replicas
		_, err = c.core.AppsV1().StatefulSets(namespace).Update(c.Context(), s, metav1.UpdateOptions{})
	}
	if err != nil {
		c.Fatal(err)
	}
}

// runningPod is a pod that the test has started.
type runningPod struct {
	*cluster
	name, ip, disk string
	stop           context.CancelFunc
	done           chan error
}

// start starts the pod with the given ordinal on a volume, at a new address. The functions in with change its options.
func (c *cluster) start(ordinal int, disk string, with ...func(*inpod.Options)) *runningPod {
	c.Helper()
	c.podsStarted++
	name := fmt.Sprintf("federator-%d", ordinal)
	r := &runningPod{
		cluster: c,
		name:    name,
		ip:      fmt.Sprint(c.ipPrefix, c.podsStarted),
		disk:    filepath.Join(c.dir, disk),
		done:    make(chan error, 1),
	}
	config := replica.Config{DataDir: r.disk, Listen: replica.Listen{
		Peer:   r.ip + ":7443",
		Gossip: r.ip + ":7946",
		DNS:    []string{r.ip + ":8053"},
		HTTP:   r.ip + ":7480",
		Socket: filepath.Join(c.dir, name+".sock"),
	}}.WithDefaults()
	options := inpod.Options{
		Pod: pod.Pod{Core: c.core, Every: 100 * time.Millisecond, Self: pod.Self{
			Name:      name,
			Namespace: namespace,
			UID:       fmt.Sprintf("uid-%d", c.podsStarted),
			Node:      "node-1",
			IP:        netip.MustParseAddr(r.ip),
			HostIP:    netip.MustParseAddr(r.ip),
		}},
		Region: "us-west", Cluster: "west-1", Expose: pod.ByPod, Config: config, Build: "test", Log: c.log, Patience: patience,
	}
	for _, change := range with {
		change(&options)
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.stop = cancel
	go func() { r.done <- inpod.Run(ctx, options) }()
	c.Cleanup(func() {
		cancel()
		<-r.done
	})
	return r
}

// stopAndWait stops the pod as the kubelet does, and waits for it to exit.
func (r *runningPod) stopAndWait() {
	r.Helper()
	r.stop()
	select {
	case err := <-r.done:
		if err != nil {
			r.Errorf("%s ended with %v", r.name, err)
		}
		r.done <- nil
	case <-time.After(60 * time.Second):
		r.Fatalf("%s does not end", r.name)
	}
}

// probe sends an HTTP probe, as the kubelet does.
func (r *runningPod) probe(path string) (status int, waitingFor []string, err error) {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Get("http://" + r.ip + ":7480" + path)
	if err != nil {
		return 0, nil, err
	}
	defer answer.Body.Close()
	var body struct{ WaitingFor []string }
	if path == "/readyz" {
		err = json.NewDecoder(answer.Body).Decode(&body)
	}
	return answer.StatusCode, body.WaitingFor, err
}

func (r *runningPod) awaitReady() {
	r.Helper()
	await.Until(r, 60*time.Second, r.name+" to be ready", func() error {
		status, waiting, err := r.probe("/readyz")
		if err == nil && status != http.StatusOK {
			err = fmt.Errorf("status %d, waiting for %q", status, waiting)
		}
		return err
	})
}

// ask calls the replica over its Unix socket.
func (r *runningPod) ask(question func(context.Context, pb.OperatorClient) error) error {
	conn, err := grpc.NewClient("unix:"+filepath.Join(r.dir, r.name+".sock"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return question(ctx, pb.NewOperatorClient(conn))
}

// remedy is what check says to do about a problem.
func (r *runningPod) remedy(code string) (do string) {
	r.Helper()
	await.Until(r, 20*time.Second, "check to find "+code, func() error {
		return r.ask(func(ctx context.Context, client pb.OperatorClient) error {
			answer, err := client.Check(ctx, &pb.CheckRequest{})
			for _, p := range answer.GetProblems() {
				if p.GetCode() == code {
					do = p.GetAction()
				}
			}
			if err == nil && do == "" {
				err = fmt.Errorf("found %v", answer.GetProblems())
			}
			return err
		})
	})
	return do
}

// members are the replicas of the region as this one sees them, with their addresses.
func (r *runningPod) members() (map[string]string, error) {
	var answer *pb.MembersResponse
	err := r.ask(func(ctx context.Context, client pb.OperatorClient) (err error) {
		answer, err = client.Members(ctx, &pb.MembersRequest{})
		return err
	})
	out := map[string]string{}
	for _, m := range answer.GetMembers() {
		if m.GetReplica().GetZone() != "west-a" || m.GetReplica().GetCluster() != "west-1" {
			err = errors.Join(err, fmt.Errorf("%s is in %v", m.GetReplica().GetName(), m.GetReplica()))
		}
		out[m.GetReplica().GetName()] = m.GetReplica().GetPeerAddress()
	}
	return out, err
}

// awaitMembers waits until a pod sees exactly these members, at their addresses.
func (r *runningPod) awaitMembers(pods ...*runningPod) {
	r.Helper()
	await.Until(r, 90*time.Second, r.name+" to see the expected members", func() error {
		found, err := r.members()
		if err == nil && len(found) != len(pods) {
			err = fmt.Errorf("found %v", found)
		}
		for _, p := range pods {
			if err == nil && found[p.name] != p.ip+":7443" {
				err = fmt.Errorf("expected %s at %s, found %v", p.name, p.ip, found)
			}
		}
		return err
	})
}

// awaitAllVoters waits until every member votes. A region grows from one voter to three by way of
// two, and cannot lose either of those.
func (r *runningPod) awaitAllVoters() {
	r.Helper()
	await.Until(r, 90*time.Second, r.name+" to see all members vote", func() error {
		return r.ask(func(ctx context.Context, client pb.OperatorClient) error {
			answer, err := client.Members(ctx, &pb.MembersRequest{})
			for _, m := range answer.GetMembers() {
				if m.GetRole() != "leader" && m.GetRole() != "voter" {
					return fmt.Errorf("%s is %s", m.GetReplica().GetName(), m.GetRole())
				}
			}
			return err
		})
	})
}

// awaitCleanup waits until all join credentials have been deleted.
func (c *cluster) awaitCleanup() {
	c.Helper()
	await.Until(c, 60*time.Second, "nothing to be left of the joins", func() error {
		secrets, err := c.core.CoreV1().Secrets(namespace).List(c.Context(), metav1.ListOptions{})
		maps, also := c.core.CoreV1().ConfigMaps(namespace).List(c.Context(), metav1.ListOptions{LabelSelector: pod.WaitingLabel})
		if err := errors.Join(err, also); err != nil {
			return err
		}
		if len(secrets.Items)+len(maps.Items) > 0 {
			return fmt.Errorf("found %d Secrets and %d ConfigMaps", len(secrets.Items), len(maps.Items))
		}
		return nil
	})
}

// allowTrustDomainCreation allows the first pod to create the trust domain.
func (c *cluster) allowTrustDomainCreation() {
	c.Helper()
	_, recipient, err := replica.NewRecoveryKey()
	if err != nil {
		c.Fatal(err)
	}
	_, err = c.core.CoreV1().ConfigMaps(namespace).Create(c.Context(), &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: pod.InitName, Namespace: namespace},
		Data:       map[string]string{"createBefore": "2999-01-01", pod.TrustDomainKey: "pods.example", pod.RecipientKey: recipient},
	}, metav1.CreateOptions{})
	if err != nil {
		c.Fatal(err)
	}
}

// Three pods wait, alive but not ready, until one may create the trust domain. The region's members then follow the pods through
// restarts, a lost volume, and scaling down and up.
func TestMembershipFollowsStatefulSetScale(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	c := newCluster(t, 3)
	pods := []*runningPod{c.start(0, "disk-0"), c.start(1, "disk-1"), c.start(2, "disk-2")}
	for _, p := range pods {
		await.Until(c, 10*time.Second, p.name+" to say what it waits for", func() error {
			status, waiting, err := p.probe("/readyz")
			waitsForToken := len(waiting) == 1 && strings.Contains(waiting[0], "Secret federator-join-"+p.name)
			if err == nil && (status != http.StatusServiceUnavailable || !waitsForToken) {
				err = fmt.Errorf("status %d, waiting for %q", status, waiting)
			}
			return err
		})
		if status, _, err := p.probe("/healthz"); status != http.StatusOK || err != nil {
			t.Errorf("%s: a pod that waits must not be killed for it: %d, %v", p.name, status, err)
		}
	}
	c.allowTrustDomainCreation()
	for _, p := range pods {
		p.awaitReady()
	}
	pods[0].awaitMembers(pods...)
	c.awaitCleanup()

	for i := range pods { // restart each pod at a new address
		pods[i].stopAndWait()
		pods[i] = c.start(i, fmt.Sprintf("disk-%d", i))
		pods[i].awaitReady()
		for _, p := range pods {
			p.awaitMembers(pods...)
		}
	}

	for _, p := range pods {
		p.awaitAllVoters()
	}
	pods[1].stopAndWait() // the pod loses its volume, and rejoins the trust domain under the same name
	pods[1] = c.start(1, "disk-1-new")
	pods[1].awaitReady()
	pods[1].awaitMembers(pods...)
	c.awaitCleanup()

	c.scale(1) // two pods leave at once
	pods[1].stop()
	pods[2].stop()
	pods[1].stopAndWait()
	pods[2].stopAndWait()
	pods[0].awaitMembers(pods[0])

	c.scale(2) // the pod reuses the volume of a replica that has left
	pods[1] = c.start(1, "disk-1-new")
	pods[1].awaitReady()
	pods[0].awaitMembers(pods[0], pods[1])
	c.awaitCleanup()
}

// One voter is down, and another restarts at a new address. Storing that address needs its own vote. These pods have no DNS names,
// as when the cluster's DNS is down.
func TestPodThatTheQuorumNeedsIsFoundAtItsNewAddress(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	c := newCluster(t, 3)
	c.allowTrustDomainCreation()
	pods := []*runningPod{c.start(0, "disk-0"), c.start(1, "disk-1"), c.start(2, "disk-2")}
	for _, p := range pods {
		p.awaitMembers(pods...)
		p.awaitAllVoters()
	}
	pods[1].stopAndWait()
	pods[2].stopAndWait()
	pods[2] = c.start(2, "disk-2") // its new address is an entry that the second pod lacks, which therefore cannot be elected
	pods[0].awaitMembers(pods...)
	pods[2].stopAndWait()
	await.Until(c, 30*time.Second, "the quorum to be lost", func() error {
		return pods[0].ask(func(ctx context.Context, client pb.OperatorClient) error {
			status, err := client.Status(ctx, &pb.StatusRequest{})
			if leader := status.GetRaft().GetLeader(); leader != "" {
				return fmt.Errorf("%s leads", leader)
			}
			return err
		})
	})
	pods[1] = c.start(1, "disk-1")
	pods[0].awaitMembers(pods...)
}

// The only pod creates the trust domain, and restarts on an empty volume. It must wait for a join token, although the ConfigMap
// that asked for the trust domain still exists.
func TestLostVolumeCreatesNoSecondTrustDomain(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs real replicas; run without -short")
	}
	const replicas, ordinal = 1, 0
	c := newCluster(t, replicas)
	c.allowTrustDomainCreation()
	first := c.start(ordinal, "disk-0")
	first.awaitReady()
	if remedy := first.remedy("few-replicas"); !strings.Contains(remedy, "kubectl -n "+namespace+" scale statefulset federator --replicas=3") {
		t.Errorf("a region of one pod is told to %q, want the kubectl command that scales it to 3", remedy)
	}
	first.stopAndWait()
	again := c.start(ordinal, "disk-0-new")
	await.Until(c, 20*time.Second, "the pod to wait for a token", func() error {
		status, waiting, err := again.probe("/readyz")
		waitsForToken := slices.ContainsFunc(waiting, func(s string) bool { return strings.Contains(s, "federator-join-federator-0") })
		if err == nil && (status == http.StatusOK || !waitsForToken) {
			err = fmt.Errorf("status %d, waiting for %q", status, waiting)
		}
		return err
	})
	again.stopAndWait()
	if replica.HasReplica(again.disk) {
		t.Error("there is a second replica, of a second trust domain")
	}
}

// The test stalls a pod's startup by blocking its read of the node. Although the pod has recorded nothing that it waits for, it
// must not be ready, or Kubernetes would send it queries.
func TestPodIsNotReadyBeforeItsReplicaRuns(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs real replicas; run without -short")
	}
	const replicas, ordinal = 1, 0
	c := newCluster(t, replicas)
	c.allowTrustDomainCreation()
	unblock := make(chan struct{})
	c.core.PrependReactor("get", "nodes", func(k8stesting.Action) (bool, runtime.Object, error) {
		<-unblock
		return false, nil, nil
	})
	first := c.start(ordinal, "disk-0")
	await.Until(c, 10*time.Second, "the pod to answer", func() error {
		status, waiting, err := first.probe("/readyz")
		if err == nil && (status != http.StatusServiceUnavailable || len(waiting) != 1) {
			t.Errorf("expected it not to be ready, and to say why; found status %d, waiting for %q", status, waiting)
		}
		return err
	})
	close(unblock)
	first.awaitReady()
	if _, err := first.members(); err != nil {
		t.Errorf("a pod said that it is ready, and its replica does not run: %v", err)
	}
}
