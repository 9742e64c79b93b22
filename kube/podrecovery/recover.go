package podrecovery

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

// Flag is the hidden flag of "federator region recover" whose value a pod passes to [Submit].
const Flag = "pod-request"

const (
	askTimeout   = 15 * time.Second
	pollInterval = time.Second
)

// Recovery recovers a region from the replicas of one cluster.
type Recovery struct {
	Cluster  *laptop.Cluster
	Progress func(string)
}

// Plan asks every pod for its state. It changes nothing.
func (r *Recovery) Plan(ctx context.Context) (Plan, error) {
	pods, err := r.Cluster.Pods(ctx)
	if err != nil {
		return Plan{}, err
	}
	var replicas []*replica
	for _, p := range pods {
		answer, err := r.ask(ctx, p.Name)
		if err != nil {
			r.Progress(fmt.Sprintf("pod %s does not answer: %v; if it starts later, repeat this command", p.Name, err))
			continue
		}
		replicas = append(replicas, answer)
	}
	if len(replicas) == 0 {
		return Plan{}, fmt.Errorf("no replica answers in %s; see %s", r.Cluster.Context, installed.TargetOf(r.Cluster).Federator("check", ""))
	}
	return plan(replicas)
}

func (r *Recovery) ask(ctx context.Context, pod string) (*replica, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	agent, err := r.Cluster.AgentIn(ctx, pod)
	if err != nil {
		return nil, err
	}
	defer agent.Close()
	client := pb.NewOperatorClient(agent)
	status, err := client.Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return nil, err
	}
	members, err := client.Members(ctx, &pb.MembersRequest{Region: status.GetSelf().GetRegion()})
	return &replica{pod: pod, status: status, members: members.GetMembers()}, err
}

// Run carries out a plan, and waits until the pods that it has changed are members.
func (r *Recovery) Run(ctx context.Context, p Plan) error {
	id := rand.Text()
	if s := p.survivor; s != nil {
		if err := r.recover(ctx, s, id); err != nil {
			return err
		}
		if err := r.await(ctx, s.pod+" to lead the region", func() error { return r.isMember(ctx, s.pod, "") }); err != nil {
			return err
		}
		// It must answer the cluster's lookups before the others stop.
		if err := r.await(ctx, s.pod+" to be ready", func() error { return r.isReady(ctx, s.pod) }); err != nil {
			return err
		}
	}
	for _, d := range p.discarded {
		err := r.await(ctx, d.pod+" to empty its disk", func() error {
			_, err := r.submit(ctx, d, Request{ID: id, Action: Discard})
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, d := range p.discarded {
		if err := r.await(ctx, d.pod+" to join", func() error { return r.isMember(ctx, d.pod, d.self().GetDiskId()) }); err != nil {
			return err
		}
	}
	return nil
}

func (r *Recovery) recover(ctx context.Context, survivor *replica, id string) error {
	request := Request{ID: id, Action: Survive}
	state, err := r.submit(ctx, survivor, request)
	if err != nil {
		return err
	}
	err = r.await(ctx, survivor.pod+" to restart", func() (err error) {
		if state, err = r.submit(ctx, survivor, request); err == nil && !state.Done {
			return errors.New("it has not restarted yet")
		}
		return err
	})
	if err == nil && state.Error != "" {
		return fmt.Errorf("pod %s has not recovered the region, and nothing was changed: %s", survivor.pod, state.Error)
	}
	return err
}

// submit stores a request in a pod, and returns its state.
func (r *Recovery) submit(ctx context.Context, to *replica, request Request) (state Request, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	request.DiskID = to.self().GetDiskId()
	text, err := json.Marshal(request)
	if err != nil {
		return state, err
	}
	var stdout, stderr bytes.Buffer
	argv := []string{"/federator", "region", "recover", "--" + Flag, string(text)}
	if err := r.Cluster.Exec(ctx, to.pod, argv, laptop.Stdio{Out: &stdout, Err: &stderr}); err != nil {
		return state, fmt.Errorf("pod %s: %w: %.300s", to.pod, err, strings.TrimSpace(stderr.String()))
	}
	return state, json.Unmarshal(stdout.Bytes(), &state)
}

// isMember returns an error unless a pod follows a leader, and no longer has its old disk.
func (r *Recovery) isMember(ctx context.Context, name, oldDiskID string) error {
	answer, err := r.ask(ctx, name)
	switch {
	case err != nil:
		return err
	case answer.self().GetDiskId() == oldDiskID:
		return errors.New("it still has its old disk")
	case answer.status.GetRaft().GetLeader() == "":
		return errors.New("it has no leader")
	}
	return nil
}

func (r *Recovery) isReady(ctx context.Context, name string) error {
	pods, err := r.Cluster.Pods(ctx)
	if err == nil && !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.Name == name && laptop.Ready(&p) }) {
		return errors.New("its pod is not ready")
	}
	return err
}

// await calls try until it succeeds or ctx ends.
func (r *Recovery) await(ctx context.Context, what string, try func() error) error {
	r.Progress("waiting for " + what)
	for {
		err := try()
		if err == nil {
			return nil
		}
		if !wait.For(ctx, pollInterval) {
			return fmt.Errorf("stopped waiting for %s: %w; run the same command again to continue", what, err)
		}
	}
}
