package laptop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/pod"
)

// Selector selects the pods of federator in its namespace.
const Selector = "app.kubernetes.io/name=federator"

// maxAnswer bounds a replica's answer, in bytes.
const maxAnswer = 64 << 20

// Pods returns federator's pods: first the ready ones, then the running ones, then the rest, each sorted by ordinal.
func (c *Cluster) Pods(ctx context.Context) ([]corev1.Pod, error) {
	list, err := c.Core.CoreV1().Pods(c.Namespace).List(ctx, metav1.ListOptions{LabelSelector: Selector})
	if err != nil {
		return nil, fmt.Errorf("context %s: pods in %s: %w", c.Context, c.Namespace, err)
	}
	pods := slices.DeleteFunc(list.Items, func(p corev1.Pod) bool { return Ordinal(p.Name) < 0 })
	slices.SortFunc(pods, func(a, b corev1.Pod) int {
		return cmp.Or(cmp.Compare(rank(&a), rank(&b)), cmp.Compare(Ordinal(a.Name), Ordinal(b.Name)))
	})
	return pods, nil
}

// Ordinal returns the ordinal of a pod of federator's StatefulSet, or -1 for any other name.
func Ordinal(name string) int {
	set, n, err := pod.Self{Name: name}.Ordinal()
	if err != nil || set != "federator" {
		return -1
	}
	return n
}

const (
	rankReady = iota
	rankRunning
	rankNotRunning
)

func rank(p *corev1.Pod) int {
	switch {
	case p.DeletionTimestamp != nil || p.Status.Phase != corev1.PodRunning:
		return rankNotRunning
	case Ready(p):
		return rankReady
	}
	return rankRunning
}

// Ready reports whether a pod is ready.
func Ready(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// Agent is a connection to a replica.
type Agent struct {
	*grpc.ClientConn
	firstTunnel net.Conn // closed separately, because gRPC takes it over only at the first call
}

// Close ends the connection and its tunnel.
func (a *Agent) Close() error { return errors.Join(a.ClientConn.Close(), a.firstTunnel.Close()) }

// Agent connects to a replica of the cluster. If a ready pod does not respond, it tries the
// next one, because a pod stays ready for a while after its node has failed. It prefers a voter,
// because a standby cannot sign certificates. ctx limits only the connection setup. The caller must close the Agent.
func (c *Cluster) Agent(ctx context.Context) (*Agent, error) {
	pods, err := c.Pods(ctx)
	if err != nil {
		return nil, err
	}
	if len(pods) == 0 || rank(&pods[0]) == rankNotRunning {
		return nil, fmt.Errorf("context %s: no pod of federator runs in namespace %s; see federator check --context %s", c.Context, c.Namespace, c.Context)
	}
	candidates := 1 // the first pod is tried even if it is not ready
	for candidates < len(pods) && rank(&pods[candidates]) == rankReady {
		candidates++
	}
	var errs []error
	standby := ""
	for n, p := range pods[:candidates] {
		agent, err := c.agentOf(ctx, p.Name, candidates-n)
		switch {
		case err != nil:
			errs = append(errs, err)
		case n == candidates-1 || !agent.isStandby(ctx):
			return agent, nil
		default:
			standby = p.Name
			_ = agent.Close()
		}
	}
	if standby != "" {
		return c.AgentIn(ctx, standby)
	}
	return nil, errors.Join(errs...)
}

// roleTimeout limits the wait for a replica's role, which only selects the better pod.
const roleTimeout = 2 * time.Second

func (a *Agent) isStandby(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, roleTimeout)
	defer cancel()
	answer, _ := pb.NewOperatorClient(a).Members(ctx, &pb.MembersRequest{}) // the command's own call reports an error
	return slices.ContainsFunc(answer.GetMembers(), func(m *pb.Member) bool { return m.GetSelf() && m.GetRole() == "standby" })
}

// AgentIn connects to the replica in one pod.
func (c *Cluster) AgentIn(ctx context.Context, pod string) (*Agent, error) {
	return c.agentOf(ctx, pod, 1)
}

// agentOf connects to the replica in one pod. It uses at most 1/podsLeft of the remaining time, to
// leave time for the other pods.
func (c *Cluster) agentOf(ctx context.Context, name string, podsLeft int) (*Agent, error) {
	opening := ctx
	if end, ok := ctx.Deadline(); ok && podsLeft > 1 {
		var cancel context.CancelFunc
		opening, cancel = context.WithTimeout(ctx, time.Until(end)/time.Duration(podsLeft))
		defer cancel()
	}
	firstTunnel, err := c.Dial(opening, name)
	if err != nil {
		return nil, err
	}
	var once sync.Once // gRPC dials lazily; give it the open tunnel first
	conn, err := grpc.NewClient("passthrough:///"+c.Context+"/"+name, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswer)),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			var opened net.Conn
			once.Do(func() { opened = firstTunnel })
			if opened != nil {
				return opened, nil
			}
			return c.Dial(ctx, name)
		}))
	if err != nil {
		return nil, errors.Join(err, firstTunnel.Close())
	}
	return &Agent{conn, firstTunnel}, nil
}
