package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/cmd/federator/internal/agent"
	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/deploy"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/install"
	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
)

type installFlags struct {
	values  deploy.Values
	keyFile string
	dryRun  bool
	within  time.Duration

	replicasPassed            bool // --replicas was passed, and so overrides other field managers
	skipScheduling            bool // do not check for node, storage and quota capacity
	skipWebhook               bool // do not test whether the API server can reach the sidecars' webhook
	withSidecars, withIngress bool // the command line turns the feature on
}

func (a *app) installCmd() *cobra.Command {
	var flags installFlags
	cmd := &cobra.Command{
		Use: "install --context CLUSTER", Short: "Install or upgrade federator in a Kubernetes cluster", Args: usage.Args(cobra.NoArgs),
		Long: `Install federator in the cluster of a kubeconfig context, and wait until it is running.
The command applies the output of "federator manifests", and any missing
CustomResourceDefinitions of the Multi-Cluster Services API.

With --trust-domain, the cluster creates a new federation. Without it, the replicas wait
until you run "federator join".

If the pods of your clusters cannot reach each other, give each network a name with
--network. The command then also installs gateways, and replaces --expose pod with
shared-loadbalancer. A cluster cannot change its network after it has joined. To add
gateways to a cluster that joined without a name, pass --network default.

With --node-daemon, a privileged DaemonSet in kube-system frees pods from endpoints that are
lost, shows drills who calls, and can move kept connections. --node-daemon=false removes it.

With --sidecars, the pods of namespaces with the label federator.dev/inject=enabled get a
sidecar when they are next created. --sidecars=false ends that. Before it enables
sidecars, the command starts a pod to test that the API server can reach their webhook.

With --ingress, each Gateway of the class federator gets a Deployment of Envoy and a
Service. That adds a controller that may read Secrets and create Deployments.

Run the command again to change an installation. Omitted flags keep their installed
values. Load balancers that are no longer needed are deleted.

A new federation needs a recovery key. The key is created on this machine, in the file
given by --recovery-key-file. Only its public key is sent to the cluster. A key that exists
already requires --create-before, so that a rebuilt cluster creates no second federation.`,
		Example: `  federator install --context us-west --trust-domain acme.example --recovery-key-file recovery.key
  federator join --context eu-central --to us-west --install`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.install(cmd.Context(), flags, cmd.Flags().Changed)
		},
	}
	f := cmd.Flags()
	f.StringVar(&flags.values.Region, "region", "", "the region, such as us-west (default: the installed value, else the context's name)")
	f.StringVar(&flags.values.Cluster, "cluster", "", "the cluster's name, one or two DNS labels (default: the installed value, else the region)")
	f.StringVar(&flags.values.TrustDomain, "trust-domain", "", "create a federation with this name, such as acme.example")
	f.StringVar(&flags.keyFile, "recovery-key-file", "",
		"with --trust-domain: the file of the recovery key; a missing file is created with mode 0600")
	f.StringVar(&flags.values.RecoveryRecipient, "recovery-recipient", "",
		"with --trust-domain: the public key of a recovery key that is stored elsewhere")
	f.StringVar(&flags.values.CreateBefore, "create-before", "",
		"with a recovery key that exists already: the date, such as tomorrow's, until which the federation may be created")
	f.BoolVar(&flags.values.ServiceMonitor, "service-monitor", false, "also create a ServiceMonitor for the Prometheus operator")
	f.BoolVar(&flags.dryRun, "dry-run", false, "run the preflight checks and show the changes, without applying them")
	f.DurationVar(&flags.within, "within", 10*time.Minute, "time limit for the whole command")
	f.BoolVar(&flags.skipScheduling, "skip-scheduling-check", false, skipSchedulingUsage)
	f.BoolVar(&flags.skipWebhook, "skip-webhook-check", false, skipWebhookUsage)
	f.StringVar(&flags.values.Network, "network", "", networkUsage)
	podFlags(f, &flags.values)
	usage.DescribeDefaults(f, map[string]string{
		"image": "the installed value, else " + version.Image(), "replicas": "the installed value, else 3",
		"expose": "the installed value, else pod", "storage-class": "the installed value, else the cluster's default class",
		"network": "the installed value", "gateway-replicas": "the installed value, else 2",
		"gateway-image": "the installed value, else Envoy's official image",
		"ingress":       "the installed value, else false", "ingress-envoy-image": "the installed value, else Envoy's official image",
		"sidecars": "the installed value, else false", "sidecar-capture": "the installed value, else init",
		"sidecar-webhook-port":         "the installed value, else 7448, or 10250 if the API server reaches only that port",
		"sidecar-webhook-host-network": "the installed value, else false", "openshift": "the installed value, else true on OpenShift",
		"node-daemon":         "the installed value, else false",
		"sidecar-envoy-image": "the installed value, else Envoy's official image",
		"cni-config-dir":      "the installed value, else /etc/cni/net.d", "cni-binary-dir": "the installed value, else /opt/cni/bin",
	})
	usage.Exclusive(cmd, "recovery-recipient", "recovery-key-file")
	usage.Before(cmd, func() error {
		hasRecoveryKey := flags.keyFile != "" || flags.values.RecoveryRecipient != ""
		flags.replicasPassed = cmd.Flags().Changed("replicas")
		flags.withSidecars, _ = cmd.Flags().GetBool("sidecars") // the flags exist
		flags.withIngress, _ = cmd.Flags().GetBool("ingress")
		switch {
		case len(a.Connection.Contexts) == 0:
			return errors.New("--context is missing: the cluster to install in; see federator install --help")
		case flags.replicasPassed && flags.values.Replicas == 0:
			return fmt.Errorf("--replicas: expected 1 to 9, found 0; to pause it: kubectl --context %s -n %s scale statefulset federator --replicas=0",
				a.Connection.Contexts[0], a.Connection.Namespace)
		case flags.values.TrustDomain != "" && !hasRecoveryKey:
			return errors.New("--trust-domain requires a recovery key: pass --recovery-key-file FILE and keep that file safe, " +
				"or pass --recovery-recipient; see federator install --help")
		case flags.values.TrustDomain == "" && hasRecoveryKey:
			return errors.New("--trust-domain is missing: a recovery key is used only when the cluster creates a new federation; see federator install --help")
		}
		return nil
	})
	return cmd
}

func (a *app) install(ctx context.Context, flags installFlags, passed func(flag string) bool) error {
	cluster, err := kubecontext.Cluster(&a.Connection)
	if err != nil {
		return err
	}
	flags.values.Namespace = cluster.Namespace
	if err := flags.validate(); err != nil {
		return usage.Wrap(err)
	}
	facts, err := inspectBeforeInstall(ctx, cluster, &flags, passed)
	if err := cmp.Or(a.reportBlockers(install.Obstacles(&facts)), err); err != nil { // blockers take precedence over the error
		return err
	}
	values := withInstalledDefaults(flags.values, &facts, passed)
	if values.Region, err = regionOf(values.Region, cluster); err != nil {
		return err
	}
	values.Cluster = cmp.Or(values.Cluster, values.Region)
	if err := install.MayInstallNetwork(&facts, values.Network); err != nil {
		return err
	}
	if flags.keyFile != "" {
		if values.RecoveryRecipient, err = agent.RecipientIn(a.App, flags.keyFile); err != nil {
			return err
		}
	}
	if err := install.MayInstall(&facts, values.Region, values.Cluster, values.TrustDomain, values.RecoveryRecipient); err != nil {
		return err
	}
	if err := mayCreate(cluster, &facts, values, time.Now()); err != nil {
		return err
	}
	values.CreateBefore = createBefore(values)
	// A missing key file is created only after all checks have passed. Until then, the manifests have a placeholder.
	if flags.keyFile != "" && values.RecoveryRecipient == "" {
		values.RecoveryRecipient = pendingRecipient
	}
	if err := a.checkScheduling(ctx, cluster, &facts, values, flags.skipScheduling); err != nil {
		return err
	}
	if !flags.dryRun && !flags.skipWebhook {
		probeCtx, cancel := context.WithTimeout(ctx, flags.within)
		defer cancel()
		mayChangePort := !passed("sidecar-webhook-port")
		if values, err = a.withReachableWebhook(probeCtx, cluster, values, mayChangePort); err != nil {
			return err
		}
	}
	if values.RecoveryRecipient == pendingRecipient && !flags.dryRun {
		if values.RecoveryRecipient, err = agent.SaveRecoveryKey(flags.keyFile); err != nil {
			return err
		}
	}
	a.noteExposure(values.Expose, facts.Expose, values.Network)
	return a.applyTo(ctx, cluster, values, flags)
}

const skipSchedulingUsage = "install even if the nodes, the storage or a quota appear to have no capacity for the replicas"

// checkScheduling refuses an installation whose pods would never start. With skip, it only validates the values.
func (a *app) checkScheduling(ctx context.Context, cluster *laptop.Cluster, facts *install.Facts, v deploy.Values, skip bool) error {
	manifests, err := deploy.Render(v)
	if err != nil {
		return usage.Wrap(err)
	}
	if skip {
		return nil
	}
	problems, err := install.Unschedulable(ctx, cluster, facts, manifests)
	return cmp.Or(err, a.reportBlockers(problems))
}

// pendingRecipient is a placeholder for the public key of a recovery key that has not been created yet.
const pendingRecipient = "to be made"

// mayCreate refuses to create a trust domain with a recovery key that exists already, unless --create-before is still ahead. An empty
// cluster cannot tell whether it was rebuilt, but the script that rebuilds it has the key of the first installation.
func mayCreate(cluster *laptop.Cluster, facts *install.Facts, v deploy.Values, now time.Time) error {
	if v.RecoveryRecipient == "" || facts.Founding != "" {
		return nil
	}
	if expired, err := kubenames.FoundingExpired(map[string]string{kubenames.CreateBeforeKey: v.CreateBefore}, now); !expired {
		return err
	}
	return fmt.Errorf("nothing was changed: the recovery key exists already, so %s may exist too, and %s would create a second federation; "+
		"if this is the first, pass --create-before %s; to add a rebuilt cluster to the existing one, run %s",
		v.TrustDomain, cluster.Context, now.UTC().AddDate(0, 0, 2).Format(time.DateOnly),
		install.Command(cluster, "join", "--to CLUSTER --install"))
}

// createBefore gives the first pod at least a day to create the trust domain. A later copy of the cluster creates none.
func createBefore(v deploy.Values) string {
	if v.TrustDomain == "" || v.CreateBefore != "" {
		return v.CreateBefore
	}
	return time.Now().UTC().AddDate(0, 0, 2).Format(time.DateOnly)
}

// validate checks the flags before the cluster is contacted or a recovery key is created.
func (i *installFlags) validate() error {
	v := i.values
	// The installed settings are not known yet. Assume those under which every flag is allowed.
	v.Region, v.Cluster = cmp.Or(v.Region, "region"), cmp.Or(v.Cluster, "cluster")
	v.Network = cmp.Or(v.Network, "installed") // any name will do: the gateway flags require a network
	v.CreateBefore = createBefore(v)
	v.Sidecars.Enabled = true
	v.Ingress.Enabled = true
	v.Egress.Enabled = true
	v.Sidecars.Capture = cmp.Or(v.Sidecars.Capture, inject.CaptureCNI)
	if i.keyFile != "" {
		v.RecoveryRecipient = pendingRecipient
	}
	if _, err := deploy.Render(v); err != nil {
		return err
	}
	return validateNewTrustDomain(v.TrustDomain, i.values.RecoveryRecipient)
}

// validateNewTrustDomain checks the name and the recovery recipient of a new trust domain. Either may be
// empty. Without this check, an invalid value would make the pod fail repeatedly.
func validateNewTrustDomain(trustDomain, recipient string) error {
	if trustDomain != "" {
		if err := identity.ValidateTrustDomain(trustDomain); err != nil {
			return fmt.Errorf("--trust-domain: %w", err)
		}
	}
	if recipient != "" {
		if err := identity.ValidateRecipient(recipient); err != nil {
			return fmt.Errorf("--recovery-recipient: %w", err)
		}
	}
	return nil
}

// withInstalledDefaults returns v with the installed value for every flag that was not passed.
func withInstalledDefaults(v deploy.Values, facts *install.Facts, passed func(flag string) bool) deploy.Values {
	if !facts.Installed {
		if !passed("expose") && v.Network != "" {
			v.Expose = "shared-loadbalancer" // other networks cannot reach pod addresses
		}
		return v
	}
	for flag, field := range map[string]struct {
		value     *string
		installed string
	}{
		"region": {&v.Region, facts.Region}, "cluster": {&v.Cluster, facts.Cluster}, "image": {&v.Image, facts.Image},
		"expose": {&v.Expose, facts.Expose}, "storage-class": {&v.StorageClass, facts.StorageClass},
	} {
		setIf(!passed(flag) && field.installed != "", field.value, field.installed)
	}
	if !passed("replicas") {
		v.Replicas, v.Paused = facts.Replicas, facts.Replicas == 0 // Replicas 0 alone would mean the default
	}
	setIf(!passed("ephemeral"), &v.Ephemeral, facts.Ephemeral)
	setIf(!passed("node-daemon"), &v.NodeDaemon, facts.NodeDaemon)
	setIf(!passed("service-monitor"), &v.ServiceMonitor, facts.Monitored)
	return withInstalledNetwork(v, facts, passed)
}

// applyTo applies the manifests. In a dry run it prints the changes instead.
func (a *app) applyTo(ctx context.Context, cluster *laptop.Cluster, v deploy.Values, flags installFlags) error {
	manifests, err := deploy.Render(v)
	if err != nil {
		return usage.Wrap(err)
	}
	definitions, err := deploy.Definitions()
	if err != nil {
		return err
	}
	if v.Paused {
		a.Progress(cluster.Context + " stays paused, because its StatefulSet is scaled to zero; to start it: " +
			install.Command(cluster, "install", "--replicas 3"))
	}
	var forcedFields []string // applied even if another field manager owns them
	if flags.replicasPassed {
		forcedFields = append(forcedFields, install.Scale)
	}
	if flags.dryRun {
		return a.printInstallPlan(ctx, cluster, manifests, forcedFields)
	}
	ctx, cancel := context.WithTimeout(ctx, flags.within)
	defer cancel()
	if err := install.Install(ctx, cluster, definitions, manifests, a.Progress, forcedFields...); err != nil {
		return err
	}
	facts, err := install.AwaitInstalled(ctx, cluster, a.Progress)
	if err != nil {
		return err
	}
	if err := install.Prune(ctx, cluster, manifests, a.Progress); err != nil {
		return err
	}
	if v.NoGateway {
		facts.GatewayReplicas = 0 // the facts were read before the gateways were pruned
	}
	state := setupState{
		alone:      v.TrustDomain != "" && len(facts.Agent.GetRegions()) <= 1,
		inNetwork:  v.Network != "",
		sidecars:   flags.withSidecars,
		ingress:    flags.withIngress,
		withoutDNS: firstWithoutDNS(ctx, cluster),
	}
	return a.printInstalled(cluster, v, flags, facts, state)
}

func (a *app) printInstallPlan(ctx context.Context, cluster *laptop.Cluster, manifests []byte, forcedFields []string) error {
	objects, err := install.Changes(ctx, cluster, manifests, forcedFields...)
	if err != nil {
		return err
	}
	leftovers, err := install.Leftovers(ctx, cluster, manifests)
	if err != nil {
		return err
	}
	result := plannedSteps(cluster.Context, nil)
	for _, o := range objects {
		result.Steps = append(result.Steps, "apply "+o.GetKind()+" "+o.GetName())
	}
	for _, l := range leftovers {
		result.Steps = append(result.Steps, "delete "+l.String())
	}
	for _, step := range result.Steps {
		a.Say("would " + step)
	}
	if len(result.Steps) == 0 {
		return a.PrintResult(result, "would do nothing: the installation is up to date")
	}
	return a.PrintResult(result, "")
}

func (a *app) printInstalled(cluster *laptop.Cluster, v deploy.Values, flags installFlags, facts install.Facts, state setupState) error {
	trustDomain := facts.Agent.GetTrustDomain()
	paused := facts.Installed && facts.Replicas == 0
	switch {
	case a.MachineReadable():
		fields := map[string]any{"context": cluster.Context, "region": v.Region, "cluster": v.Cluster, "trustDomain": trustDomain,
			"recoveryKeyFile": flags.keyFile, "paused": paused}
		if v.Network != "" {
			fields["network"], fields["gateways"] = v.Network, facts.GatewayReplicas
		}
		return a.PrintData(fields)
	case paused:
		fmt.Fprintf(a.Out, "%s is installed as region %s, and paused: its StatefulSet is scaled to zero\nto start it: %s\n"+
			"if the region was removed with unlink, its volumes are outdated; delete them first: %s\n",
			cluster.Context, v.Region, install.Command(cluster, "install", "--replicas 3"), install.Command(cluster, "unlink", "--from CLUSTER --uninstall"))
		return nil
	case trustDomain == "":
		fmt.Fprintf(a.Out, "%s is installed as region %s, and is waiting to join a federation\nnext: %s\n",
			cluster.Context, v.Region, install.Command(cluster, "join", "--to CLUSTER"))
		return nil
	}
	inNetwork := ""
	if v.Network != "" {
		inNetwork = fmt.Sprintf(", in the network %s with %d gateway(s)", v.Network, facts.GatewayReplicas)
	}
	fmt.Fprintf(a.Out, "%s runs as region %s of %s%s\n", cluster.Context, v.Region, trustDomain, inNetwork)
	if flags.keyFile != "" {
		fmt.Fprintf(a.Out, "the recovery key is in %s; store it safely, outside the clusters\n", flags.keyFile)
	}
	fmt.Fprintln(a.Out, "next: "+nextStep(cluster, state))
	return nil
}
