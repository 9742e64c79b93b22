//go:build e2e && linux

package clusters

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/encoding/protojson"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/replica"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/requests"
)

// What federator is called in a cluster.
const (
	namespace   = "federator-system"
	statefulSet = "federator"
	firstPod    = "federator-0"
	// replicas are those of deploy/clusters.
	replicas    = 3
	trustDomain = "acme.example"
	zone        = "clusterset.local"
)

const envoyImage = controlplane.EnvoyImage

// federation is clusters in which federator runs.
type federation struct {
	// clusters are us-west, which founds the trust domain, eu-central and asia-east.
	clusters []*cluster
	// world is what the clusters are made of; nil if they are somebody else's.
	world *controlplane.World
	// kubeconfig has a context for each of them.
	kubeconfig string
	// dir is a directory of the tests' own. binary is federator, as operators have it, which
	// may be somebody else's, and image the tar of its image, if the clusters are not.
	dir, binary, image string
}

// open starts the clusters or connects to existing ones. The caller closes them. Nodes and DNS are always on, and pod
// certificates where Kubernetes has them.
func open(ctx context.Context, t *testing.T, options controlplane.Options) *federation {
	t.Helper()
	options.Nodes, options.DNS, options.Progress = true, true, os.Stderr
	options.PodCertificates = controlplane.HasPodCertificates()
	f := &federation{binary: fleet.Program(t)}
	var err error
	if *existingClusters != "" {
		err = f.connect(*existingClusters, options.Clusters)
	} else {
		err = f.start(ctx, options, envoy.Program(t))
	}
	if err == nil {
		f.dir, err = os.MkdirTemp("", "federator-clusters-")
	}
	if err != nil {
		t.Fatal(errors.Join(err, f.close()))
	}
	return f
}

// start starts the clusters, and loads the images. envoy is the path of that program.
func (f *federation) start(ctx context.Context, options controlplane.Options, envoy string) error {
	logStep := stopwatch()
	var tars []string
	var work errgroup.Group
	work.Go(func() (err error) {
		defer logStep("the images are built")
		tars, err = buildImages(ctx, f.binary, envoy)
		return err
	})
	work.Go(func() (err error) {
		defer logStep("the clusters have started")
		f.world, err = controlplane.Start(ctx, options)
		return err
	})
	if err := work.Wait(); err != nil {
		return err
	}
	f.image = tars[0]
	f.kubeconfig = f.world.Kubeconfig
	for _, c := range f.world.Clusters {
		f.clusters = append(f.clusters, &cluster{
			name: c.Name, context: c.Name, config: c.Config, Cluster: c.Clients, dynamic: c.Dynamic, real: c,
		})
	}
	defer logStep("the images are loaded")
	return f.each(ctx, func(ctx context.Context, c *cluster) error {
		for _, tar := range tars {
			if err := c.real.Load(ctx, tar); err != nil {
				return err
			}
		}
		return nil
	})
}

// stopwatch returns a function that prints a step of the set-up with the time since now.
func stopwatch() func(what string) {
	began := time.Now()
	return func(what string) {
		fmt.Fprintf(os.Stderr, "%s after %s\n", what, time.Since(began).Round(100*time.Millisecond))
	}
}

func (f *federation) close() error {
	err := os.RemoveAll(f.dir)
	if f.world != nil {
		err = errors.Join(err, f.world.Close())
	}
	return err
}

// federator runs the command of an operator, and returns what it printed.
func (f *federation) federator(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, f.binary, append(args, "--kubeconfig", f.kubeconfig)...)
	var errOut bytes.Buffer
	cmd.Stderr = &errOut
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("federator %s: %w\n%s%s", strings.Join(args, " "), err, out, errOut.String())
	}
	return string(out), err
}

// cluster is the one of that name.
func (f *federation) cluster(name string) *cluster {
	for _, c := range f.clusters {
		if c.name == name {
			return c
		}
	}
	panic("there is no cluster " + name)
}

// each does something in all clusters at once.
func (f *federation) each(ctx context.Context, do func(context.Context, *cluster) error) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, c := range f.clusters {
		g.Go(func() error {
			if err := do(ctx, c); err != nil {
				return fmt.Errorf("cluster %s: %w", c.name, err)
			}
			return nil
		})
	}
	return g.Wait()
}

// certificates is how long the workload certificates of a federation last.
type certificates int

const (
	usualCertificates certificates = iota
	shortCertificates
)

// form installs federator, founds a trust domain, joins the clusters, and waits until
// all replicas are ready and check finds nothing that needs doing.
func (f *federation) form(ctx context.Context, lifetime certificates) error {
	logStep := stopwatch()
	var later []string
	if lifetime == shortCertificates {
		later = []string{"federator-ingress"}
	}
	if err := f.each(ctx, func(ctx context.Context, c *cluster) error { return f.install(ctx, c, later...) }); err != nil {
		return err
	}
	logStep("federator is installed")
	if err := f.found(ctx); err != nil {
		return err
	}
	logStep("the trust domain is founded")
	if err := f.each(ctx, f.join); err != nil {
		return err
	}
	logStep("all clusters have a member")
	err := f.each(ctx, func(ctx context.Context, c *cluster) error {
		err := controlplane.Until(ctx, 3*time.Minute, "all replicas to be ready", func(ctx context.Context) error { return c.areReady(ctx, replicas) })
		if err != nil {
			return err
		}
		return f.equip(ctx, c)
	})
	if err != nil {
		return err
	}
	logStep("all replicas are ready")
	if lifetime == shortCertificates {
		if err := f.startIngressWithShortCertificates(ctx); err != nil {
			return err
		}
	}
	// Returning capacity takes its share back in a second, for the tests do not look at
	// how.
	policy := filepath.Join(f.dir, "policy.yaml")
	if err := os.WriteFile(policy, []byte(requests.PolicyDocument("default", "{ramp: 1s}")), 0o600); err != nil {
		return err
	}
	if _, err := f.federator(ctx, "apply", "-f", policy, "--context", f.clusters[0].context); err != nil {
		return err
	}
	if err := f.quiet(ctx); err != nil {
		return err
	}
	logStep("check finds nothing")
	return nil
}

// found has the first pod of the first cluster found the trust domain. The recovery
// key is nobody's: only its public half goes to the cluster.
func (f *federation) found(ctx context.Context) error {
	_, recipient, err := replica.NewRecoveryKey()
	if err != nil {
		return err
	}
	first := f.clusters[0]
	_, err = first.Core.CoreV1().ConfigMaps(namespace).Create(ctx, &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: pod.InitName},
		Data:       map[string]string{"createBefore": "2999-01-01", pod.TrustDomainKey: trustDomain, pod.RecipientKey: recipient},
	}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	return first.podReady(ctx, firstPod)
}

// join has a cluster join the first one, which takes the one command. By hand it is done
// in test/kube.
func (f *federation) join(ctx context.Context, c *cluster) error {
	first := f.clusters[0]
	if c == first {
		return nil
	}
	_, err := f.federator(ctx, "join", "--context", c.context, "--to", first.context)
	return err
}

// equip makes what the tests need in a cluster in which federator runs.
func (f *federation) equip(ctx context.Context, c *cluster) error {
	if _, err := f.federator(ctx, "dns", "install", "--context", c.context, "--yes"); err != nil {
		return err
	}
	return c.startCaller(ctx)
}

// quiet waits until check, asked in every cluster, finds nothing but hints.
func (f *federation) quiet(ctx context.Context) error {
	return f.each(ctx, func(ctx context.Context, c *cluster) error {
		return controlplane.Until(ctx, 90*time.Second, "check to find nothing", func(ctx context.Context) error {
			found, err := c.check(ctx)
			if err != nil {
				return err
			}
			for _, p := range found.GetProblems() {
				if p.GetSeverity() != "info" {
					err = errors.Join(err, fmt.Errorf("%s %s: %s: expected %s, found %s", p.GetSeverity(), p.GetCode(), p.GetSubject(), p.GetExpected(), p.GetFound()))
				}
			}
			return err
		})
	})
}

// check is what the command of the name says in a cluster.
func (c *cluster) check(ctx context.Context) (*pb.CheckResponse, error) {
	out, err := c.exec(ctx, firstPod, "/federator", "check", "-o", "json")
	found := &pb.CheckResponse{}
	if parseErr := protojson.Unmarshal([]byte(out), found); parseErr != nil {
		return nil, errors.Join(err, fmt.Errorf("check said %q: %w", out, parseErr))
	}
	return found, nil // its exit code says that there are problems
}

// members are the replicas of a region, as those of a cluster know them.
func (c *cluster) members(ctx context.Context, region string) ([]*pb.Member, error) {
	out, err := c.exec(ctx, firstPod, "/federator", "members", "-o", "json")
	if err != nil {
		return nil, err
	}
	all := &pb.MembersResponse{}
	if err := protojson.Unmarshal([]byte(out), all); err != nil {
		return nil, fmt.Errorf("members said %q: %w", out, err)
	}
	var of []*pb.Member
	for _, m := range all.GetMembers() {
		if m.GetReplica().GetRegion() == region {
			of = append(of, m)
		}
	}
	return of, nil
}

// logs are what the replicas and, where that can be seen, the programs of the clusters
// said last.
func (f *federation) logs(lines int64) string {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	var out strings.Builder
	for _, c := range f.clusters {
		out.WriteString(c.logs(ctx, lines))
	}
	if f.world != nil {
		for _, c := range f.clusters {
			text, err := f.world.Kubectl(ctx, c.name, "logs", "-n", metav1.NamespaceSystem, "-l", "k8s-app=kube-dns")
			fmt.Fprintf(&out, "--- %s CoreDNS\n%s\n", c.name, cmp.Or(text, fmt.Sprint(err)))
		}
		out.WriteString(f.world.Tails(5))
	}
	return out.String()
}
