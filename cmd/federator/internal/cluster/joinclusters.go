package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/deploy"
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/kube/installed"
	"github.com/federator/federator/internal/wiring/components"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/link"
	"github.com/federator/federator/peering/pb"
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

// installOnly returns the flags of join that require --install.
func installOnly() []string {
	return []string{
		"replicas", "image", "storage-class", "ephemeral", "expose", "gateway-replicas", "gateway-image", "skip-scheduling-check",
		"sidecars", "sidecar-capture", "sidecar-envoy-image", "cni-config-dir", "cni-binary-dir", "ingress", "ingress-envoy-image",
		"sidecar-webhook-port", "sidecar-webhook-host-network", "skip-webhook-check", "openshift",
	}
}

// flags registers the flags in f and returns their names.
func (j *joinFlags) flags(f *pflag.FlagSet) []string {
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	set.StringVar(&j.to, "to", "", "the context of a cluster that is already in the federation")
	set.BoolVar(&j.install, "install", false, "first install federator in the cluster of --context, if it is missing")
	set.BoolVar(&j.dryRun, "dry-run", false, "run the preflight checks and show the steps, without changing anything")
	set.DurationVar(&j.within, "within", 10*time.Minute, "time limit for the whole command")
	set.BoolVar(&j.skipScheduling, "skip-scheduling-check", false, skipSchedulingUsage)
	set.BoolVar(&j.skipNetwork, "skip-network-check", false, "do not test whether the pods of two clusters in one network can connect to each other")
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
		"sidecars":      "as in --to",
		"openshift":     "true on OpenShift",
	})
	return names
}

func (a *app) joinClusters(cmd *cobra.Command, j joinFlags) error {
	ctx := cmd.Context()
	joining, err := kubecontext.Cluster(&a.Connection)
	if err != nil {
		return err
	}
	to, err := kubecontext.Open(&a.Connection, j.to)
	if err != nil {
		return err
	}
	for _, name := range installOnly() {
		if !j.install && cmd.Flags().Changed(name) {
			return usage.Errorf("--%s applies only to a new installation: --install is missing", name)
		}
	}
	task := &link.Join{
		Cluster: joining, To: to, Within: j.within, Now: time.Now, Progress: a.Progress, SkipSchedulingCheck: j.skipScheduling,
		Wanted: link.Wanted{Install: j.install, Region: j.values.Region, Cluster: j.values.Cluster, Network: j.values.Network},
	}
	if !j.skipNetwork {
		task.Report = func(problems []*pb.Problem) { _ = a.reportBlockers(problems) } // Run returns the error
	}
	if j.install {
		if err := j.prepareInstall(ctx, cmd, task); err != nil {
			return err
		}
	}
	problems, steps := task.Plan(ctx)
	if err := a.reportBlockers(problems); err != nil {
		return err
	}
	a.noteExposure(task.Wanted.Expose, "", task.Wanted.Network)
	if j.dryRun {
		for _, s := range steps {
			a.Say("would " + s)
		}
		lastLine := ""
		if len(steps) == 0 {
			lastLine = "would do nothing: the clusters are already linked"
		}
		return a.PrintResult(plannedSteps(joining.Context, steps), lastLine)
	}
	if task.Manifests != nil && !j.skipWebhook {
		v, err := a.withReachableWebhook(ctx, joining, j.values, !cmd.Flags().Changed("sidecar-webhook-port"))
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

// prepareInstall adds the manifests to task, and keeps their values in j. An existing installation needs them only to change
// its network, which is possible until it has joined.
func (j *joinFlags) prepareInstall(ctx context.Context, cmd *cobra.Command, task *link.Join) (err error) {
	existing, member := link.Installed(ctx, task.Cluster), link.Installed(ctx, task.To)
	given := cmd.Flags().Changed
	v := j.values
	if !given("openshift") {
		v.OpenShift = installed.OpenShift(ctx, task.Cluster.Core, task.Cluster.Namespace)
	}
	if existing.Installed {
		if v.Sidecars, err = unchangedSidecars(ctx, task.Cluster, v.Sidecars, given); err != nil {
			return err
		}
		if v.Ingress, err = unchangedIngress(ctx, task.Cluster, v.Ingress, given); err != nil {
			return err
		}
		if v.Egress, err = unchangedEgress(ctx, task.Cluster, v.Egress, given); err != nil {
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
		v.Sidecars = withInstalledSidecars(v.Sidecars, memberSidecars, given)
	}
	if changesNetwork := v.Network != "" && v.Network != existing.Network; !existing.Installed || changesNetwork {
		v = withDefaultsOfMember(v, &member, given)
	} else if err := j.checkMatchesInstalled(cmd, &existing); err != nil || v.Network == "" {
		return err // nil if the installation can join as it is
	}
	if existing.Installed {
		image := v.GatewayImage
		if v = withInstalledDefaults(v, &existing, given); !v.NoGateway {
			v.GatewayImage = cmp.Or(v.GatewayImage, image)
		}
		v.Region, v.Cluster = existing.Region, existing.Cluster // the preflight checks compare them with the flags
	}
	v.Namespace = task.Cluster.Namespace
	if v.Region, err = regionOf(v.Region, task.Cluster); err != nil {
		return err
	}
	v.Cluster = cmp.Or(v.Cluster, v.Region)
	if task.Manifests, err = deploy.Render(v); err != nil {
		return usage.Wrap(err)
	}
	j.values = v
	w := &task.Wanted
	w.Image, w.Expose, w.Network, w.NoGateway = v.Image, v.Expose, v.Network, v.NoGateway
	w.Region, w.Cluster = cmp.Or(w.Region, v.Region), cmp.Or(w.Cluster, v.Cluster)
	task.Definitions, err = deploy.Definitions()
	return err
}

// withDefaultsOfMember returns v with the images, the exposure and the network of a cluster in the
// federation, for every flag that was not passed.
func withDefaultsOfMember(v deploy.Values, member *link.Facts, given func(flag string) bool) deploy.Values {
	if !given("image") {
		v.Image = cmp.Or(member.Image, v.Image)
	}
	if !given("expose") && v.Network != "" {
		v.Expose = "shared-loadbalancer"
	} else if !given("expose") {
		v.Expose = cmp.Or(member.Expose, v.Expose)
	}
	if v.Network = cmp.Or(v.Network, member.Network); v.Network != "" && !v.NoGateway {
		v.GatewayImage = cmp.Or(v.GatewayImage, member.GatewayImage)
	}
	return v
}

// checkMatchesInstalled returns an error if a flag conflicts with the existing installation.
func (j *joinFlags) checkMatchesInstalled(cmd *cobra.Command, existing *link.Facts) error {
	for flag, values := range map[string]struct{ passed, installed string }{
		"image": {j.values.Image, existing.Image}, "expose": {j.values.Expose, existing.Expose},
		"gateway-image":    {j.values.GatewayImage, existing.GatewayImage},
		"gateway-replicas": {fmt.Sprint(j.values.GatewayReplicas), fmt.Sprint(existing.GatewayReplicas)},
	} {
		if cmd.Flags().Changed(flag) && values.passed != values.installed {
			return usage.Errorf("%s is installed with --%s %s, and join cannot change that; run federator install --context %[1]s --%[2]s %[4]s", existing.Context, flag, cmp.Or(values.installed, `""`), values.passed)
		}
	}
	return nil
}

// regionOf returns the given region, or the context's name if none was given.
func regionOf(given string, c *laptop.Cluster) (string, error) {
	if given != "" {
		return given, nil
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

func (a *app) printLinked(r link.Result, next string) error {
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
