package agent

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/connprobe"
	"github.com/federator/federator/install"
	"github.com/federator/federator/install/probe"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/laptop"
)

// probeFlags are the flags of "federator check --probe", which tries real connections: with --context from temporary pods, and
// otherwise from the replicas.
type probeFlags struct {
	enabled           bool
	service, resolver string
	probe.Options
}

func (p *probeFlags) register(f *pflag.FlagSet) {
	f.BoolVar(&p.enabled, "probe", false, "also try real connections: from the replicas, or with --context from short-lived pods")
	f.StringVar(&p.service, "probe-service", "", "connect only to this service, as NAMESPACE/NAME")
	f.StringVar(&p.resolver, "probe-resolver", "", "also test, from this machine, that the clients' resolver at IP[:PORT] forwards the zone")
	f.DurationVar(&p.StepTimeout, "probe-timeout", time.Minute, "how long each step of --probe may take")
	f.StringVar(&p.Namespace, "probe-namespace", "", "the namespace that --probe creates and deletes (default: federator-probe- and a random suffix)")
}

func (p *probeFlags) validate(f *pflag.FlagSet, contexts []string) error {
	switch {
	case !p.enabled && (f.Changed("probe-timeout") || f.Changed("probe-namespace")):
		return usage.Errorf("--probe-timeout and --probe-namespace require --probe")
	case p.service+p.resolver != "" && (!p.enabled || len(contexts) > 0):
		return usage.Errorf("--probe-service and --probe-resolver require --probe, without --context")
	case p.Namespace != "" && len(contexts) == 0:
		return usage.Errorf("--probe-namespace is for the pods of --probe, so it requires --context")
	case p.enabled && len(slices.Compact(slices.Sorted(slices.Values(contexts)))) < len(contexts):
		return usage.Errorf("--probe requires each --context only once")
	case p.StepTimeout < time.Second || p.StepTimeout > time.Hour:
		return usage.Errorf("--probe-timeout %s: expected 1s to 1h", p.StepTimeout)
	}
	if problems := validation.IsDNS1123Label(p.Namespace); p.Namespace != "" && len(problems) > 0 {
		return usage.Errorf("--probe-namespace %q: %s", p.Namespace, strings.Join(problems, "; "))
	}
	if ip, err := netip.ParseAddr(p.resolver); err == nil {
		p.resolver = netip.AddrPortFrom(ip, 53).String()
	}
	if _, err := netip.ParseAddrPort(p.resolver); p.resolver != "" && err != nil {
		return usage.Errorf("--probe-resolver %q: expected IP or IP:PORT", p.resolver)
	}
	return nil
}

// probeFromReplicas adds the findings of real connections to all.
func (a *app) probeFromReplicas(ctx context.Context, flags probeFlags, all *pb.CheckResponse) error {
	found, err := a.ProbeConnections(ctx, flags.service, flags.StepTimeout)
	if err != nil {
		return err
	}
	problems := found.Examine(nil)[0].Problems
	if flags.resolver != "" {
		if failure := connprobe.Query(ctx, flags.resolver, found.GetZone()); failure != "" {
			problems = append(problems, connprobe.ResolverProblem(flags.resolver, found.GetZone(), failure))
		}
	}
	a.Progress(found.Tried())
	all.Checked = append(all.Checked, connprobe.Check)
	added := &pb.CheckResponse{}
	for _, p := range problems {
		added.Problems = append(added.Problems, p.Proto(connprobe.Check))
	}
	all.Problems = append(all.Problems, added.Problems...)
	addHealth(all, added)
	sortProblems(all)
	return nil
}

// runProbe probes the clusters, and adds the findings to all.
func (a *app) runProbe(ctx context.Context, clusters []*laptop.Cluster, options probe.Options, all *pb.CheckResponse) error {
	limited, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	if options.Namespace != "" {
		if err := probe.CheckNamespace(limited, clusters, options.Namespace); err != nil {
			return usage.Errorf("--probe-namespace: %v", err)
		}
	}
	options.Zone = install.ZoneOf(limited, clusters[0])
	options.Progress = a.Progress
	problems, err := probe.Run(ctx, clusters, options)
	if err != nil {
		for _, p := range problems {
			a.Progress(p.GetSubject() + ": expected " + p.GetExpected() + ", but " + p.GetFound() + "; " + p.GetAction())
		}
		return errors.New("the probe was interrupted")
	}
	all.Checked = append(all.Checked, probe.Check)
	all.Problems = append(all.Problems, problems...)
	addHealth(all, &pb.CheckResponse{Problems: problems})
	return nil
}
