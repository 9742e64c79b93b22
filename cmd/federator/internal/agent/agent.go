package agent

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/klog/v2"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/host/systemd"
	"github.com/federator/federator/replica"
)

func (a *app) agentCmd() *cobra.Command {
	var flags agentFlags
	var printOnly bool
	cmd := &cobra.Command{
		Use: "agent", Short: "Run a replica", Args: usage.Args(cobra.NoArgs),
		Annotations: map[string]string{usage.Service: "yes"},
		Long: `Run the replica that init or join created in the data directory. Flags override the
config file. SIGTERM and Ctrl-C stop it gracefully. SIGHUP reloads the config file and
logs which changes require a restart.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := flags.config(cmd.Flags())
			if err != nil {
				return err
			}
			if printOnly {
				return a.printConfig(config)
			}
			log, level := a.LeveledLogger(cli.Log(config.Log))
			klog.SetSlogLogger(log) // redirect client-go's log
			process := flags.reloader(cmd.Flags(), config, log, level).follow(cmd.Context(), systemd.Of(a.Env))
			process.Metrics = a.DroppedLogLines()
			err = replica.Run(cmd.Context(), config, log, nil, process)
			if errors.Is(err, replica.ErrLeft) { // an operator removed this replica
				return nil
			}
			return err
		},
	}
	flags.register(cmd.Flags(), a.App)
	cmd.Flags().BoolVar(&printOnly, "print-config", false, "print the effective config and exit")
	return cmd
}

// effectiveConfig overrides the file's config with the flags that were passed, and fills in the defaults.
func effectiveConfig(config, flags replica.Config, flagSet *pflag.FlagSet) (replica.Config, error) {
	override(flagSet, "peer-address", &config.Advertise.Peer, flags.Advertise.Peer)
	override(flagSet, "gossip-address", &config.Advertise.Gossip, flags.Advertise.Gossip)
	override(flagSet, "dns-address", &config.Advertise.DNS, flags.Advertise.DNS)
	override(flagSet, "xds-address", &config.Advertise.XDS, flags.Advertise.XDS)
	override(flagSet, "siblings", &config.Advertise.Siblings, flags.Advertise.Siblings)
	override(flagSet, "data-dir", &config.DataDir, flags.DataDir)
	override(flagSet, "services", &config.Services, flags.Services)
	override(flagSet, "zone-name", &config.Zone, flags.Zone)
	override(flagSet, "dns", &config.Listen.DNS, flags.Listen.DNS)
	override(flagSet, "listen-peer", &config.Listen.Peer, flags.Listen.Peer)
	override(flagSet, "listen-gossip", &config.Listen.Gossip, flags.Listen.Gossip)
	override(flagSet, "http", &config.Listen.HTTP, flags.Listen.HTTP)
	override(flagSet, "outside", &config.Listen.Outside, flags.Listen.Outside)
	override(flagSet, "xds-port", &config.Listen.XDSPort, flags.Listen.XDSPort)
	override(flagSet, "socket", &config.Listen.Socket, flagSet.Lookup("socket").Value.String())
	override(flagSet, "log-level", &config.Log.Level, flags.Log.Level)
	override(flagSet, "log-format", &config.Log.Format, flags.Log.Format)
	overrideSidecars(&config.Kubernetes.Sidecars, flags.Kubernetes.Sidecars, flagSet)
	if flags.Kubernetes.Ingress.Enabled || flagSet.Changed("ingress") { // an environment variable can enable it without the flag
		config.Kubernetes.Ingress = flags.Kubernetes.Ingress
	}
	config.DataDir = cmp.Or(config.DataDir, flags.DataDir)
	config = config.WithDefaults()
	if err := config.Validate(); err != nil {
		return config, usage.Errorf("the config is not valid:\n  %s", strings.ReplaceAll(err.Error(), "\n", "\n  "))
	}
	return config, nil
}

func override[T any](flagSet *pflag.FlagSet, flag string, field *T, value T) {
	if flagSet.Changed(flag) {
		*field = value
	}
}

func (a *app) printConfig(config replica.Config) error {
	if a.MachineReadable() {
		return a.PrintData(config)
	}
	b, err := yaml.Marshal(config)
	if err != nil {
		return err
	}
	_, err = a.Out.Write(b)
	return err
}
