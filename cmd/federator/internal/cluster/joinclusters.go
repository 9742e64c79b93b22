package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/deploy"
	"github.com/federator/federator/install"
	"github.com/federator/federator/install/components"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
)

// joinFlags are the flags of join that apply only to Kubernetes clusters.
type joinFlags struct {
	to      string
	install bool
	dryRun  bool
	within  time.Duration
	values  deploy.Values

	skipScheduling, skipNetwork, skipWebhook bool
}

// installOnly returns the flags of join that require --install: all of [podFlags], and those that skip checks of an installation.
func installOnly() []string {
	names := []string{"skip-scheduling-check", "skip-webhook-check"}
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	podFlags(set, &deploy.Values{})
	set.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return names
}

// flags registers the flags in f and returns their names.
func (j *joinFlags) flags(f *pflag.FlagSet) []string {
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	set.StringVar(&j.to, "to", "", "the context of a cluster that is already in the federation")
	set.BoolVar(&j.install, "install", false, "first install federator in the cluster of --context, if it is missing")
	set.BoolVar(&j.dryRun, "dry-run", false, "run the preflight checks and show the steps, without changing anything")
	set.DurationVar(&j.within, "within", 10*time.Minute, "time limit for the whole command")
	set.BoolVar(&j.skipScheduling, "skip-scheduling-check", false, skipSchedulingUsage)
	set.BoolVar(&j.skipNetwork, "skip-network-check", false, "do not test whether the pods of two clusters in one network can connect to each other, and are near enough for one region")
	set.BoolVar(&j.skipWebhook, "skip-webhook-check", false, skipWebhookUsage)
	podFlags(set, &j.values)
	var names []string
	set.VisitAll(func(g *pflag.Flag) { names = append(names, g.Name) })
	f.AddFlagSet(set)
	for _, name := range installOnly() {
		f.Lookup(name).Usage = "with --install: " + f.Lookup(name).Usage
	}
	usage.DescribeDefaults(f, map[string]string{
		"image":         "as in --to",
		"expose":        "as in --to, or shared-loadbalancer with --network",
		"gateway-image": "as in --to",
		"replicas":      "as in --to",
		"sidecars":      "as in --to",
		"node-daemon":   "as in --to",
		"openshift":     "true on OpenShift",
	})
	return names
}

func (a *app) joinClusters(cmd *cobra.Command, flags joinFlags) error {
	ctx := cmd.Context()
	joining, err := kubecontext.Cluster(&a.Connection)
	if err != nil {
		return err
	}
	to, err := kubecontext.Open(&a.Connection, flags.to)
	if err != nil {
		return err
	}
	for _, name := range installOnly() {
		if !flags.install && cmd.Flags().Changed(name) {
			return usage.Errorf("--%s applies only to a new installation: --install is missing", name)
		}
	}
	task := &install.Join{
		Cluster: joining, To: to, Within: flags.within, Now: time.Now, Progress: a.Progress, SkipSchedulingCheck: flags.skipScheduling,
		Wanted: install.Wanted{Install: flags.install, Region: flags.values.Region, Cluster: flags.values.Cluster, Network: flags.values.Network},
	}
	if !flags.skipNetwork {
		task.Report = func(problems []*pb.Problem) { _ = a.reportBlockers(problems) } // Run returns the error
	}
	if flags.install {
		if err := flags.prepareInstall(ctx, cmd, task); err != nil {
			return err
		}
	}
	problems, steps := task.Plan(ctx)
	if err := a.reportBlockers(problems); err != nil {
		return err
	}
	a.noteExposure(task.Wanted.Expose, "", task.Wanted.Network) // "" means that no earlier mode is being replaced
	if flags.dryRun {
		a.printSteps(steps, flags.dryRun)
		lastLine := ""
		if len(steps) == 0 {
			lastLine = "would do nothing: the clusters are already linked"
		}
		return a.PrintResult(plannedSteps(joining.Context, steps), lastLine)
	}
	if task.Manifests != nil && !flags.skipWebhook {
		mayChangePort := !cmd.Flags().Changed("sidecar-webhook-port")
		v, err := a.withReachableWebhook(ctx, joining, flags.values, mayChangePort)
		if err != nil {
			return err
		}
		if task.Manifests, err = deploy.Render(v); err != nil {
			return err
		}
	}
	result, err := task.Run(ctx)
	if err != nil {
		return err
	}
	return a.printLinked(result, nextStep(joining, setupState{withoutDNS: firstWithoutDNS(ctx, joining, to)}))
}

// prepareInstall renders the manifests for "join --install" into task, and keeps their values in j. If federator is already
// installed, manifests are needed only for --network, because a cluster may change its network until it has joined.
func (j *joinFlags) prepareInstall(ctx context.Context, cmd *cobra.Command, task *install.Join) (err error) {
	existing, member := install.Installed(ctx, task.Cluster), install.Installed(ctx, task.To) // the clusters of --context and --to
	passed := cmd.Flags().Changed
	values := j.values
	if !passed("openshift") {
		values.OpenShift = installed.OpenShift(ctx, task.Cluster.Core, task.Cluster.Namespace)
	}
	if existing.Installed {
		if err := keepComponents(ctx, task.Cluster, &values, passed); err != nil {
			return err
		}
	} else if member.Installed {
		memberSidecars, err := components.Sidecars(ctx, task.To.Core, task.To.Namespace)
		if err != nil {
			return fmt.Errorf("%s: %w", task.To.Context, err)
		}
		// How the control plane reaches the webhook differs between clusters, so these are not copied.
		memberSidecars.WebhookPort = 0
		memberSidecars.HostNetwork = false
		values.Sidecars = withInstalledSidecars(values.Sidecars, memberSidecars, passed)
	}
	changesNetwork := values.Network != "" && values.Network != existing.Network
	if !existing.Installed || changesNetwork {
		values = withDefaultsOfMember(values, &member, passed)
	} else if err := j.checkMatchesInstalled(cmd, &existing); err != nil || values.Network == "" {
		return err // nil if the installation can join as it is
	}
	if existing.Installed {
		fallbackImage := values.GatewayImage
		values = withInstalledDefaults(values, &existing, passed)
		if !values.NoGateway {
			values.GatewayImage = cmp.Or(values.GatewayImage, fallbackImage)
		}
		values.Region, values.Cluster = existing.Region, existing.Cluster // the preflight checks compare them with the flags
	}
	values.Namespace = task.Cluster.Namespace
	if values.Region, err = regionOf(values.Region, task.Cluster); err != nil {
		return err
	}
	if values.Cluster == "" && values.Region == member.Region { // the region's first cluster may be named after the region
		values.Cluster = task.Cluster.Context
		if catalog.ValidateCluster(values.Cluster) != nil {
			return usage.Errorf("--cluster is missing, and the context's name %q is not a valid cluster name; pass --cluster", values.Cluster)
		}
	}
	values.Cluster = cmp.Or(values.Cluster, values.Region)
	if task.Manifests, err = deploy.Render(values); err != nil {
		return usage.Wrap(err)
	}
	j.values = values
	wanted := &task.Wanted
	wanted.Image, wanted.Expose, wanted.Network, wanted.NoGateway = values.Image, values.Expose, values.Network, values.NoGateway
	wanted.Region, wanted.Cluster = cmp.Or(wanted.Region, values.Region), cmp.Or(wanted.Cluster, values.Cluster)
	task.Definitions, err = deploy.Definitions()
	return err
}

// withDefaultsOfMember fills in omitted flags with the images, replicas, exposure, network and node daemon of member, the cluster of --to.
func withDefaultsOfMember(v deploy.Values, member *install.Facts, passed func(flag string) bool) deploy.Values {
	setIf(!passed("image") && member.Image != "", &v.Image, member.Image)
	setIf(!passed("node-daemon"), &v.NodeDaemon, member.NodeDaemon)
	setIf(!passed("replicas") && member.Replicas > 0, &v.Replicas, member.Replicas)
	if !passed("expose") && v.Network != "" {
		v.Expose = "shared-loadbalancer"
	} else if !passed("expose") {
		v.Expose = cmp.Or(member.Expose, v.Expose)
	}
	v.Network = cmp.Or(v.Network, member.Network)
	if v.Network != "" && !v.NoGateway {
		v.GatewayImage = cmp.Or(v.GatewayImage, inject.UpgradeEnvoyImage(member.GatewayImage))
	}
	return v
}

// checkMatchesInstalled returns an error if a flag conflicts with the existing installation.
func (j *joinFlags) checkMatchesInstalled(cmd *cobra.Command, existing *install.Facts) error {
	if cmd.Flags().Changed("node-daemon") && j.values.NodeDaemon != existing.NodeDaemon {
		return usage.Errorf("%s is installed already, and join cannot add or remove its node daemon; run %s",
			existing.Context, installed.Target{Context: existing.Context, Namespace: existing.Namespace}.Federator(
				"install", fmt.Sprint("--node-daemon=", j.values.NodeDaemon)))
	}
	for flag, values := range map[string]struct{ passed, installed string }{
		"image": {j.values.Image, existing.Image}, "expose": {j.values.Expose, existing.Expose},
		"gateway-image":    {j.values.GatewayImage, existing.GatewayImage},
		"gateway-replicas": {fmt.Sprint(j.values.GatewayReplicas), fmt.Sprint(existing.GatewayReplicas)},
	} {
		if cmd.Flags().Changed(flag) && values.passed != values.installed {
			return usage.Errorf("%s is installed with --%s %s, and join cannot change that; run federator install --context %[1]s --%[2]s %[4]s",
				existing.Context, flag, cmp.Or(values.installed, `""`), values.passed)
		}
	}
	return nil
}

// regionOf returns the value of --region, or the context's name if that is empty.
func regionOf(regionFlag string, c *laptop.Cluster) (string, error) {
	if regionFlag != "" {
		return regionFlag, nil
	}
	if err := catalog.ValidateLabel("region", c.Context); err != nil {
		return "", usage.Errorf("--region is missing, and the context's name %q is not a valid region name; pass --region", c.Context)
	}
	return c.Context, nil
}

// planResult is the JSON output that lists a command's steps, and whether they were carried out.
type planResult struct {
	Context string   `json:"context"`
	Steps   []string `json:"steps"`
	Done    bool     `json:"done"`
}

func plannedSteps(context string, steps []string) planResult {
	return planResult{Context: context, Steps: append([]string{}, steps...)} // JSON must have [] instead of null
}

func (a *app) printSteps(steps []string, dryRun bool) {
	verb := "will "
	if dryRun {
		verb = "would "
	}
	for _, step := range steps {
		a.Say(verb + step)
	}
}

func (a *app) printLinked(r install.Result, next string) error {
	if a.MachineReadable() {
		return a.PrintData(r)
	}
	how := "is linked"
	if r.Already {
		how = "is already linked"
	}
	_, err := fmt.Fprintf(a.Out, "%s (region %s) %s with %s (region %s) in %s; known regions: %s\nnext: %s\n",
		r.Context, r.Region, how, r.To, r.ToRegion, r.TrustDomain, strings.Join(r.Regions, ", "), next)
	return err
}
