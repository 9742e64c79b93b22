package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/install"
	"github.com/federator/federator/kube/laptop"
)

type dnsFlags struct {
	zone        string
	yes, dryRun bool
	within      time.Duration
}

func (d *dnsFlags) flags(f *pflag.FlagSet) {
	f.BoolVar(&d.yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&d.dryRun, "dry-run", false, "show the change without applying it")
	f.DurationVar(&d.within, "within", 3*time.Minute, "how long to wait for the cluster's DNS to load the change")
}

func (a *app) dnsCmd() *cobra.Command {
	cmd := usage.Parent("dns", "Make resolvers forward the federation's zone")
	cmd.AddCommand(a.dnsConfigCmd(), a.dnsInstallCmd(), a.dnsRemoveCmd())
	return cmd
}

func (a *app) dnsInstallCmd() *cobra.Command {
	var d dnsFlags
	cmd := &cobra.Command{
		Use: "install --context CLUSTER", Short: "Make a cluster's DNS forward the federation's zone to federator", Args: usage.Args(cobra.NoArgs),
		Long: `Add a block to the cluster's Corefile that forwards the federation's zone to the
Service federator-dns. The command shows the change and asks for confirmation.

Only the lines between the block's markers are changed. The command fails if it cannot
parse the Corefile, or if another block already serves the zone. If your provider manages
the Corefile and extends it through the ConfigMap coredns-custom, the block is added there.

With kube-dns, the rule goes into its stubDomains. On OpenShift it goes into the DNS
operator's object, and on RKE2 into the HelmChartConfig rke2-coredns.`,
		Example: "  federator dns install --context us-west",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.changeDNS(cmd.Context(), d, func(ctx context.Context, c *laptop.Cluster, f install.DNSFacts) (install.Change, error) {
				zone := d.zone
				if zone == "" {
					zone = install.ZoneOf(ctx, c)
				}
				return install.PlanDNS(f, zone)
			})
		},
	}
	d.flags(cmd.Flags())
	cmd.Flags().StringVar(&d.zone, "zone", "", "the DNS zone to forward (default: the replicas' zone, else clusterset.local)")
	a.RequireContext(cmd, "the cluster whose DNS to change")
	return cmd
}

func (a *app) dnsRemoveCmd() *cobra.Command {
	var d dnsFlags
	cmd := &cobra.Command{
		Use: "delete --context CLUSTER", Short: "Remove the forwarding rule from a cluster's DNS", Args: usage.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.changeDNS(cmd.Context(), d, func(_ context.Context, _ *laptop.Cluster, f install.DNSFacts) (install.Change, error) {
				return install.PlanNoDNS(f)
			})
		},
	}
	d.flags(cmd.Flags())
	a.RequireContext(cmd, "the cluster whose DNS to change")
	return cmd
}

// changeDNS shows the planned change, asks for confirmation, applies it, and waits for the DNS server to load it.
func (a *app) changeDNS(ctx context.Context, flags dnsFlags,
	plan func(context.Context, *laptop.Cluster, install.DNSFacts) (install.Change, error)) error {
	cluster, err := kubecontext.Cluster(&a.Connection)
	if err != nil {
		return err
	}
	facts := install.LookDNS(ctx, cluster)
	change, err := plan(ctx, cluster, facts)
	if err != nil {
		return fmt.Errorf("context %s: %w", cluster.Context, err)
	}
	for _, w := range change.Warnings {
		fmt.Fprintln(a.Err, "warning: "+output.Sanitize(w))
	}
	result := dnsChange{Context: cluster.Context, ConfigMap: change.ConfigMap, Key: change.Key, Warnings: append([]string{}, change.Warnings...)}
	if change.None() {
		return a.PrintResult(result, "the DNS of "+cluster.Context+" needs no change")
	}
	result.Diff = change.Diff()
	a.Say(strings.TrimRight(result.Diff, "\n"))
	if flags.dryRun {
		return a.PrintResult(result, "")
	}
	if err := a.Confirm(flags.yes, "Apply this change to "+cluster.Context+"?"); err != nil {
		return err
	}
	beforeChange := install.ReadDNS(ctx, cluster, facts)
	if err := install.ChangeDNS(ctx, cluster, change); err != nil {
		return fmt.Errorf("context %s: %w", cluster.Context, err)
	}
	result.Changed = true
	ctx, cancel := context.WithTimeout(ctx, flags.within)
	defer cancel()
	err = install.AwaitDNS(ctx, cluster, beforeChange, a.Progress)
	result.Read = err == nil
	switch {
	case errors.Is(err, install.ErrUnseen): // the reload cannot be observed in this cluster
		return a.PrintResult(result, "changed; "+err.Error())
	case err != nil:
		return err
	}
	return a.PrintResult(result, "the change was applied, and has been read by the DNS of "+cluster.Context)
}

// dnsChange is the JSON output of the dns commands.
type dnsChange struct {
	Context   string   `json:"context"`
	ConfigMap string   `json:"configMap"`
	Key       string   `json:"key"`
	Diff      string   `json:"diff"` // empty if there is nothing to change
	Changed   bool     `json:"changed"`
	Read      bool     `json:"read"` // every CoreDNS pod was seen to load the change
	Warnings  []string `json:"warnings"`
}
