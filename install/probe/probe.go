// Package probe tries in a user's clusters what federator is for, on behalf of "federator check --probe".
//
// It creates one namespace, with the same name in every cluster. Each cluster gets a pod without a sidecar, and where
// sidecars are enabled an injected one. Each pod has an exported Service of its own, so that a call of that name can
// only be answered by that cluster. The pods then resolve and call each other's names. The steps run in all clusters at
// once, and the probe ends with the first step that fails in any.
//
// The command deletes the namespace, also when it is interrupted. If it is killed, the pod without a sidecar deletes
// the namespace at the end of its lifetime. If that pod has never started, the next probe does.
package probe

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

var (
	codeProbe = problem.Probe.Declare("probe", problem.Error, "Test call failed",
		problem.See("../install/kubernetes.md#try-real-calls"))
	codeProbeLeftover = problem.Probe.Declare("probe-leftover", problem.Warning, "Test namespace was not deleted")
)

// Options configure a probe.
type Options struct {
	// Zone is the federation's DNS zone.
	Zone string
	// Namespace is the name of the namespace to create. The default is a random one.
	Namespace string
	// StepTimeout limits each step.
	StepTimeout time.Duration
	// Progress gets a line for each step that has passed.
	Progress func(string)
}

// run is one probe.
type run struct {
	Options
	// id marks the objects of this run, and the answers of its pods.
	id       string
	lifetime time.Duration
	clusters []*cluster
}

// step is something that is tried in each cluster.
type step struct {
	// name completes "expected", and says what has passed.
	name string
	// needsSidecars skips the clusters without sidecars.
	needsSidecars bool
	try           func(*cluster, context.Context) error
}

func steps() []step {
	return []step{
		{name: "a pod starts", try: (*cluster).startPlainPod},
		{name: "its Service is exported, and imported by every cluster", try: (*cluster).exportPlainPod},
		{name: "the cluster's DNS resolves each name to its clusterset IP", try: (*cluster).resolveAll},
		{name: "the pod calls the Service of every cluster", try: (*cluster).callAll},
		{name: "an injected pod starts", needsSidecars: true, try: (*cluster).startInjectedPod},
		{name: "the injected pod calls every cluster", needsSidecars: true, try: (*cluster).callAllThroughSidecar},
		{name: "calls between injected pods use mTLS", needsSidecars: true, try: (*cluster).verifyEncryption},
	}
}

// failure is an error with advice.
type failure struct {
	error
	action string
}

func (f failure) Unwrap() error { return f.error }

// advise adds advice to an error that has none yet.
func advise(err error, action string) error {
	if _, has := errors.AsType[failure](err); has || err == nil {
		return err
	}
	return failure{err, action}
}

// CheckNamespace returns an error if one of the clusters has a namespace of that name which no probe has created.
func CheckNamespace(ctx context.Context, clusters []*laptop.Cluster, name string) error {
	for _, c := range clusters {
		// The first step reports any other error.
		if found, err := c.Core.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{}); err == nil && found.Labels[runLabel] == "" {
			return fmt.Errorf("the namespace %s exists in %s; choose a name that is not in use, because the probe deletes its namespace", name, c.Context)
		}
	}
	return nil
}

// Run probes the clusters, and removes what it has created. The error is not nil only if ctx has ended.
func Run(ctx context.Context, clusters []*laptop.Cluster, o Options) ([]*pb.Problem, error) {
	r := &run{Options: o, id: strings.ToLower(rand.Text()[:8]), lifetime: time.Duration(len(steps())+1) * o.StepTimeout}
	r.Namespace = cmp.Or(r.Namespace, "federator-probe-"+r.id)
	for i, c := range clusters {
		r.clusters = append(r.clusters, &cluster{Cluster: c, run: r, at: installed.TargetOf(c), index: i})
	}
	r.Progress("probe: starting pods in the namespace " + r.Namespace)
	r.trySteps(ctx)
	r.Progress("probe: deleting the namespace " + r.Namespace)
	inEach(r.clusters, func(c *cluster) {
		if err := c.remove(ctx); err != nil {
			c.found.Note(feature.Warning, codeProbeLeftover, "the namespace "+r.Namespace+" to be deleted", printable(err),
				"run "+c.at.Kubectl("delete namespace "+r.Namespace))
		}
	})
	var problems []*pb.Problem
	for _, c := range r.clusters {
		for _, p := range c.found {
			p.Subject = "context " + c.Context
			problems = append(problems, p.Proto())
		}
	}
	return problems, ctx.Err()
}

func (r *run) trySteps(ctx context.Context) {
	for _, s := range steps() {
		clusters := slices.DeleteFunc(slices.Clone(r.clusters), func(c *cluster) bool { return s.needsSidecars && !c.sidecars.Enabled })
		limited, cancel := context.WithTimeout(ctx, r.StepTimeout)
		inEach(clusters, func(c *cluster) {
			if err := s.try(c, limited); err != nil && ctx.Err() == nil {
				failed, _ := errors.AsType[failure](advise(err, "see the other problems of "+c.at.Federator("check", "")))
				c.found.Note(feature.Error, codeProbe, s.name, printable(err), failed.action)
			}
		})
		cancel()
		if ctx.Err() != nil || slices.ContainsFunc(clusters, func(c *cluster) bool { return len(c.found) > 0 }) {
			return
		}
		if len(clusters) > 0 {
			r.Progress(fmt.Sprintf("probe: ok in %s: %s", contexts(clusters), s.name))
		}
	}
}

func inEach(clusters []*cluster, do func(*cluster)) {
	var all sync.WaitGroup
	for _, c := range clusters {
		all.Go(func() { do(c) })
	}
	all.Wait()
}

func contexts(clusters []*cluster) string {
	names := lists.Map(clusters, func(c *cluster) string { return c.Context })
	return strings.Join(names, ", ")
}

// printable returns an error as one line without control characters, because it may quote a pod's output.
func printable(err error) string {
	line := strings.Join(strings.Fields(err.Error()), " ")
	return brief.Clip(brief.ASCII(line), 1000, "...")
}

const retryInterval = 500 * time.Millisecond

// permanent is an error that another attempt would not change.
type permanent struct{ error }

func (p permanent) Unwrap() error { return p.error }

// retry calls try until it succeeds, fails permanently, or ctx ends. It returns the error of the last attempt that was
// not cut short.
func retry(ctx context.Context, try func() error) (last error) {
	for {
		err := try()
		if _, final := errors.AsType[permanent](err); err == nil || final {
			return err
		}
		if last == nil || ctx.Err() == nil && !isNearDeadline(ctx) {
			last = err
		}
		if !wait.For(ctx, retryInterval) {
			return last
		}
	}
}

// isNearDeadline is true when client-go's rate limiter may refuse a request because it could not finish in time.
func isNearDeadline(ctx context.Context) bool {
	deadline, has := ctx.Deadline()
	return has && time.Until(deadline) < retryInterval
}
