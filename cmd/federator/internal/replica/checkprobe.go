package replica

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/wiring/probe"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/link"
	"github.com/federator/federator/peering/pb"
)

// probeFlags are the flags of "federator check --probe", which tests real calls between clusters from temporary pods.
type probeFlags struct {
	enabled bool
	probe.Options
}

func (p *probeFlags) register(f *pflag.FlagSet) {
	f.BoolVar(&p.enabled, "probe", false, "with --context: start short-lived pods that resolve and call a service in each of the clusters")
	f.DurationVar(&p.StepTimeout, "probe-timeout", time.Minute, "how long each step of --probe may take")
	f.StringVar(&p.Namespace, "probe-namespace", "", "the namespace that --probe creates and deletes (default: federator-probe- and a random suffix)")
}

func (p *probeFlags) validate(f *pflag.FlagSet, contexts []string) error {
	switch {
	case !p.enabled && (f.Changed("probe-timeout") || f.Changed("probe-namespace")):
		return usage.Errorf("--probe-timeout and --probe-namespace require --probe")
	case p.enabled && len(contexts) == 0:
		return usage.Errorf("--probe starts pods, so it requires --context")
	case p.enabled && len(slices.Compact(slices.Sorted(slices.Values(contexts)))) < len(contexts):
		return usage.Errorf("--probe requires each --context only once")
	case p.StepTimeout < time.Second || p.StepTimeout > time.Hour:
		return usage.Errorf("--probe-timeout %s: expected 1s to 1h", p.StepTimeout)
	}
	if problems := validation.IsDNS1123Label(p.Namespace); p.Namespace != "" && len(problems) > 0 {
		return usage.Errorf("--probe-namespace %q: %s", p.Namespace, strings.Join(problems, "; "))
	}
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
	options.Zone = link.ZoneOf(limited, clusters[0])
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
