package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/connect"
	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/install"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/signals/health"
)

func (a *app) checkCmd() *cobra.Command {
	var verbose, upgrade bool
	var patience time.Duration
	var probing probeFlags
	cmd := &cobra.Command{
		Use: "check", Short: "Diagnose problems and suggest fixes",
		Args: usage.Args(cobra.NoArgs),
		Long: `Diagnose problems and suggest a fix for each. The exit code is 3 if there is a warning
or an error. Any replica will do, because it also asks the others in its region.

With --context, the command also checks the Kubernetes side: the installation, the pods,
the cluster's DNS and your permissions. Repeat --context to check several clusters.

With --probe, a replica of each region also queries the replicas' DNS addresses, and connects
to the ports that its clients use now or after a failover: at most 500 ports, 50 a second,
and each once in 10 seconds. It sends no data. This requires the role operator. A service
opts out with skipProbes in its ResolutionPolicy. With --probe-resolver, this machine also
sends the queries of a client to a resolver.

With --probe and --context, pods try real calls instead. In a temporary namespace of each
cluster, a pod resolves a clusterset name and calls a service in every given cluster. Where
sidecars are enabled, an injected pod does the same over mTLS. The first step that fails is
reported.

With --upgrade, it lists instead what you must change before you upgrade the replicas to
the release of this program.`,
		Example: "  federator check --wait 2m\n  federator check --probe --probe-resolver system\n  federator check --context us-west --context eu-central --probe",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := probing.validate(cmd.Flags(), a.Connection.Contexts); err != nil {
				return err
			}
			if patience < 0 {
				return usage.Errorf("--wait %s: expected a time such as 2m", patience)
			}
			if upgrade && probing.enabled {
				return usage.Errorf("--upgrade and --probe exclude each other")
			}
			found, err := untilClean(cmd.Context(), patience, func() (*pb.CheckResponse, error) {
				if upgrade {
					return a.checkUpgrade(cmd)
				}
				if len(a.Connection.Contexts) > 0 {
					return a.checkClusters(cmd, probing)
				}
				found, err := a.checkReplica(cmd.Context())
				if err == nil && probing.enabled {
					err = a.probeFromReplicas(cmd.Context(), probing, found)
				}
				return found, err
			})
			if err != nil {
				return err
			}
			return a.printProblems(found, verbose)
		},
	}
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false,
		"show effects in full, and list each topic: passed (✓), a warning (!), an error (✗) or skipped (-)")
	cmd.Flags().DurationVar(&patience, "wait", 0, "check again for up to this long, until there is no warning or error, and print the last result")
	cmd.Flags().BoolVar(&upgrade, "upgrade", false, "list what must change before the replicas are upgraded to this program's release")
	probing.register(cmd.Flags())
	return cmd
}

// untilClean repeats a check while it finds problems or reaches no agent, until patience has passed. It returns the last result.
func untilClean(ctx context.Context, patience time.Duration, check func() (*pb.CheckResponse, error)) (*pb.CheckResponse, error) {
	for end := time.Now().Add(patience); ; {
		found, err := check()
		mayImprove := errors.Is(err, connect.ErrUnreachable) || err == nil && !isClean(found)
		if !mayImprove || !time.Now().Before(end) || !wait.For(ctx, min(time.Second, time.Until(end))) {
			return found, err
		}
	}
}

func isClean(found *pb.CheckResponse) bool {
	return !slices.ContainsFunc(found.GetProblems(), func(p *pb.Problem) bool { return p.GetSeverity() != "info" })
}

func (a *app) checkReplica(ctx context.Context) (found *pb.CheckResponse, err error) {
	err = a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) (err error) {
		found, err = agent.Check(ctx, &pb.CheckRequest{})
		return err
	})
	return found, err
}

// printProblems prints the findings. It returns an error if there is a warning or an error.
func (a *app) printProblems(found *pb.CheckResponse, verbose bool) error {
	if err := a.Print(found, func(p *output.Printer) { showProblems(p, found, verbose) }); err != nil {
		return err
	}
	if !isClean(found) {
		return cli.ErrProblems
	}
	return nil
}

// checkClusters checks each cluster of --context, and adds the findings of a replica there.
func (a *app) checkClusters(cmd *cobra.Command, probing probeFlags) (*pb.CheckResponse, error) {
	all := &pb.CheckResponse{Checked: problem.OfClusters()}
	var clusters []*laptop.Cluster
	for _, name := range a.Connection.Contexts {
		cluster, err := kubecontext.Open(&a.Connection, name)
		if err != nil {
			return nil, err
		}
		clusters = append(clusters, cluster)
		found := a.checkCluster(cmd.Context(), cluster)
		for _, p := range found.GetProblems() {
			AddContext(cmd.Root(), name, a.Connection.Namespace, p)
		}
		all.Problems = append(all.Problems, found.GetProblems()...)
		addHealth(all, found)
		for _, c := range found.GetChecked() {
			all.Checked = lists.AppendNew(all.Checked, c)
		}
	}
	if probing.enabled {
		if err := a.runProbe(cmd.Context(), clusters, probing.Options, all); err != nil {
			return nil, err
		}
	}
	sortProblems(all)
	return all, nil
}

func sortProblems(all *pb.CheckResponse) {
	slices.SortStableFunc(all.Problems, health.CompareProblems)
	all.Problems = health.CausesFirst(all.Problems)
}

// checkCluster checks one cluster. If no replica answers, that is reported as a finding.
func (a *app) checkCluster(ctx context.Context, cluster *laptop.Cluster) *pb.CheckResponse {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	facts := install.Look(ctx, cluster, install.ToAsk)
	var fromReplica *pb.CheckResponse
	if facts.Agent != nil { // a replica has answered; otherwise facts.NoAnswer says why none has
		var err error
		if fromReplica, err = checkAtReplica(ctx, cluster); err != nil { // the replica stopped meanwhile
			facts.Agent, facts.NoAnswer = nil, a.Connection.Explain(err).Error()
		}
	}
	facts.AdaptAdvice(fromReplica.GetProblems())
	ofCluster := health.FindCauses(install.Examine(&facts), health.Circumstances{})
	return &pb.CheckResponse{
		Problems: append(ofCluster, fromReplica.GetProblems()...), Checked: fromReplica.GetChecked(),
		Health: fromReplica.GetHealth(), HealthReasons: fromReplica.GetHealthReasons(),
	}
}

func checkAtReplica(ctx context.Context, cluster *laptop.Cluster) (*pb.CheckResponse, error) {
	agent, err := cluster.Agent(ctx)
	if err != nil {
		return nil, err
	}
	defer agent.Close()
	return pb.NewOperatorClient(agent).Check(ctx, &pb.CheckRequest{})
}

// showProblems lists the findings, then with verbose the checks and their status marks, and last a summary.
func showProblems(p *output.Printer, found *pb.CheckResponse, verbose bool) {
	count := map[string]int{}
	for _, problem := range found.GetProblems() {
		count[problem.GetSeverity()]++
	}
	for _, group := range health.ByCause(found.GetProblems()) {
		showProblem(p, "", group.Cause)
		showEffects(p, group.Effects, verbose)
		p.Gap()
	}
	if verbose {
		for _, check := range found.GetChecked() {
			p.Line("%s %s", markOf(check, found.GetProblems()), check)
		}
		p.Gap()
	}
	var counts []string
	for _, severity := range []string{feature.Error, feature.Warning, feature.Info} {
		n := count[severity]
		if n > 1 && severity != "info" {
			severity += "s"
		}
		if n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, severity))
		}
	}
	noProblemsText := showHealth(p, found)
	p.Line("%s", cmp.Or(strings.Join(counts, ", "), noProblemsText))
}

func showProblem(p *output.Printer, indent string, problem *pb.Problem) {
	p.Line("%s%s: %s", indent, strings.ToUpper(problem.GetSeverity()), health.Label(problem))
	for _, part := range []struct{ name, text string }{
		{"expected", problem.GetExpected()}, {"found", problem.GetFound()},
		{"seen by", seenBy(problem.GetReplicas())},
		{"since", output.Time(problem.GetSince())}, {"do", problem.GetAction()},
	} {
		if part.text != "" {
			p.Line("%s  %s:\t%s", indent, part.name, strings.ReplaceAll(part.text, "\n", "\n  \t"))
		}
	}
}

// showEffects lists the effects of a problem. The fix belongs at the cause, so only verbose shows their own advice.
func showEffects(p *output.Printer, effects []*pb.Problem, verbose bool) {
	if len(effects) > 0 {
		p.Line("  this has probably caused:")
	}
	for _, effect := range effects {
		if verbose {
			showProblem(p, "    ", effect)
		} else {
			p.Line("    %s: %s: %s", strings.ToUpper(effect.GetSeverity()), health.Label(effect), strings.Join(strings.Fields(effect.GetFound()), " "))
		}
	}
}

// showHealth prints the health, with those of its reasons that are not listed as problems.
// It returns the last line of the output for the case that no problem was found.
func showHealth(p *output.Printer, found *pb.CheckResponse) (noProblemsText string) {
	if found.GetHealth() == "" || found.GetHealth() == "healthy" {
		return "all is well"
	}
	p.Line("health: %s", found.GetHealth())
	for _, reason := range found.GetHealthReasons() {
		isListed := func(problem *pb.Problem) bool { return strings.HasSuffix(reason, ": "+problem.GetFound()) }
		if !slices.ContainsFunc(found.GetProblems(), isListed) {
			p.Line("  %s", reason)
		}
	}
	if found.GetHealth() == "unknown" {
		return "no problems"
	}
	// Bad health without a problem means that an endpoint failed after the checks ran.
	return "to see which endpoints fail, run: federator endpoints NAMESPACE/NAME"
}

// addHealth merges the health and the problems of one cluster into all. The worst health wins.
func addHealth(all, found *pb.CheckResponse) {
	healthBySeverity := map[string]string{"error": "unhealthy", "warning": "degraded"}
	levels := []string{all.GetHealth(), found.GetHealth()}
	for _, p := range found.GetProblems() {
		levels = append(levels, healthBySeverity[p.GetSeverity()])
	}
	order := []string{"", "healthy", "unknown", "degraded", "unhealthy"}
	all.Health = slices.MaxFunc(levels, func(a, b string) int { return cmp.Compare(slices.Index(order, a), slices.Index(order, b)) })
	for _, reason := range found.GetHealthReasons() {
		all.HealthReasons = lists.AppendNew(all.HealthReasons, reason)
	}
}

// seenBy formats the replicas that found a problem. The agent names none if all replicas found it.
func seenBy(replicas []string) string {
	switch len(replicas) {
	case 0:
		return ""
	case 1:
		return "replica " + replicas[0]
	}
	return "replicas " + strings.Join(replicas, ", ")
}

// markOf returns the status mark of a topic, from its most severe finding.
func markOf(topic string, problems []*pb.Problem) string {
	has := func(severity string) bool {
		return slices.ContainsFunc(problems, func(p *pb.Problem) bool { return p.GetCheck() == topic && p.GetSeverity() == severity })
	}
	// The other topics of a cluster are skipped if its API server is unreachable or federator is not installed.
	endsChecks := func(p *pb.Problem) bool {
		return slices.Contains([]string{"api-unreachable", "not-installed", "other-namespace"}, p.GetCode())
	}
	switch {
	case has(feature.Error):
		return output.MarkBad
	case has(feature.Warning):
		return output.MarkWarn
	case slices.Contains(problem.OfClusters(), topic) && slices.ContainsFunc(problems, endsChecks):
		return output.MarkSkipped
	}
	return output.MarkGood
}
