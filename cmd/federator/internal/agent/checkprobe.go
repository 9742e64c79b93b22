package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	mdns "github.com/miekg/dns"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/connprobe"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/install"
	"github.com/federator/federator/install/probe"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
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
	f.StringVar(&p.resolver, "probe-resolver", "", "also test the clients' resolver at IP[:PORT] from this machine, or with \"system\" those of /etc/resolv.conf")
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
	if _, err := netip.ParseAddrPort(p.resolver); p.resolver != "" && p.resolver != systemResolvers && err != nil {
		return usage.Errorf("--probe-resolver %q: expected IP, IP:PORT or system", p.resolver)
	}
	return nil
}

// probeFromReplicas adds the findings of real connections to all.
func (a *app) probeFromReplicas(ctx context.Context, flags probeFlags, all *pb.CheckResponse) error {
	found, err := a.ProbeConnections(ctx, flags.service, flags.StepTimeout)
	if err != nil {
		return err
	}
	problems := found.Examine(nil)
	if flags.resolver != "" {
		ofResolvers, err := a.probeResolvers(ctx, flags.resolver, found.LacksNameServers())
		if err != nil {
			return err
		}
		problems = append(problems, ofResolvers...)
	}
	a.Progress(found.Tried())
	all.Checked = append(all.Checked, string(problem.Connections))
	added := &pb.CheckResponse{Problems: lists.Map(problems, feature.Problem.Proto)}
	all.Problems = append(all.Problems, added.Problems...)
	addHealth(all, added)
	sortProblems(all)
	return nil
}

// systemResolvers is the value of --probe-resolver that stands for the name servers of this machine.
const systemResolvers = "system"

func (a *app) probeResolvers(ctx context.Context, which string, mayLackReplicas bool) (problems []feature.Problem, err error) {
	servers, err := a.NameServers(ctx)
	if err != nil {
		return nil, err
	}
	addresses := []string{which}
	if which == systemResolvers {
		config, err := mdns.ClientConfigFromFile("/etc/resolv.conf")
		if err != nil {
			return nil, fmt.Errorf("--probe-resolver system: %w", err)
		}
		if len(config.Servers) == 0 {
			return nil, errors.New("--probe-resolver system: /etc/resolv.conf lists no name server")
		}
		addresses = nil
		for _, server := range config.Servers {
			addresses = append(addresses, net.JoinHostPort(server, config.Port))
		}
	}
	for _, address := range addresses {
		resolver := connprobe.Resolver{
			Address:    address,
			Region:     servers.GetRegion(),
			Zone:       servers.GetZone(),
			TTL:        servers.GetTtl(),
			IsOfSystem: which == systemResolvers,

			MayLackReplicas: mayLackReplicas,
		}
		problems = append(problems, resolver.Try(ctx).Examine(nil)...)
		a.Progress("tested the resolver " + address)
	}
	return problems, nil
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
	all.Checked = append(all.Checked, string(problem.Probe))
	all.Problems = append(all.Problems, problems...)
	addHealth(all, &pb.CheckResponse{Problems: problems})
	return nil
}
