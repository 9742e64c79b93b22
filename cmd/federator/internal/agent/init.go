package agent

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/connect"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/replica"
)

func (a *app) initCmd() *cobra.Command {
	var options replica.InitOptions
	var keyFile string
	cmd := &cobra.Command{
		Use: "init", Short: "Create a trust domain, its first region and its first replica", Args: usage.Args(cobra.NoArgs),
		Long: `Create a trust domain, its first region and its first replica in an empty data directory.

The command prints the recovery key only once. You need it to restore a backup on a new
machine, and to take over the CA if the first region is lost. Store it away from the
replicas' machines.`,
		Example: "  federator init --trust-domain acme.example --region us-west --cluster west-1 --peer-address 10.0.0.5:7443",
		RunE: func(*cobra.Command, []string) error {
			options.Build = version.Build()
			return a.createTrustDomain(options, keyFile)
		},
	}
	cmd.Flags().StringVar(&options.TrustDomain, "trust-domain", "", "name of the federation, such as acme.example")
	cmd.Flags().StringVar(&keyFile, "recovery-key-file", "", "use the recovery key in this file instead of printing one; a missing file is created (mode 0600)")
	cmd.Flags().StringVar(&options.RecoveryRecipient, "recovery-recipient", "", "use this public key, which \"federator recovery-key\" printed, instead of creating a recovery key")
	LocalityFlags(cmd.Flags(), &options.Place, a.Env)
	cmd.Flags().Lookup("network").Usage = networkUsage + " (default: the network named default)"
	usage.Exclusive(cmd, "recovery-recipient", "recovery-key-file")
	usage.Required(cmd, "trust-domain", "region", "cluster")
	return cmd
}

const networkUsage = "the region's network, such as aws-east; workloads in different networks connect through gateways"

// LocalityFlags adds the flags for a new replica's name, locality and addresses.
func LocalityFlags(flags *pflag.FlagSet, p *replica.Place, env func(string) string) {
	dataDirFlag(flags, &p.DataDir, env)
	flags.StringVar(&p.Region, "region", "", "the replica's region, such as us-west")
	flags.StringVar(&p.Cluster, "cluster", "", "the cluster whose services the replica publishes; one or two DNS labels")
	flags.StringVar(&p.Zone, "zone", "", "the replica's zone, such as a")
	flags.StringVar(&p.Network, "network", "", networkUsage+" (default: that of the region if it exists, else default)")
	flags.StringVar(&p.Name, "name", "", "the replica's name, unique in its region (default: the host's name)")
	flags.StringVar(&p.PeerAddress, "peer-address", "", "HOST:PORT at which other replicas reach the mTLS port (default: this machine's address where the default route leads, port 7443)")
	flags.StringVar(&p.GossipAddress, "gossip-address", "", "HOST:PORT at which other replicas reach the gossip port (default: the host of the peer address, port 7946)")
	flags.StringVar(&p.DNSAddress, "dns-address", "", "HOST:PORT of the DNS server, as shown to operators (default: none)")
}

func dataDirFlag(flags *pflag.FlagSet, dir *string, env func(string) string) {
	flags.StringVar(dir, "data-dir", connect.DataDirOf(env), "the replica's data directory (env FEDERATOR_DATA_DIR)")
}

// createTrustDomain runs init. The recovery key cannot be recreated, so its file is written first
// and is removed only if no trust domain was created. An existing key file is reused.
func (a *app) createTrustDomain(options replica.InitOptions, keyFile string) error {
	hadReplica := replica.HasReplica(options.DataDir)
	createdKey := false
	if keyFile != "" {
		recipient, err := RecipientIn(a.App, keyFile)
		if err == nil && recipient == "" { // the file does not exist
			recipient, err = SaveRecoveryKey(keyFile)
			createdKey = err == nil
		}
		if err != nil {
			return err
		}
		options.RecoveryRecipient = recipient
	}
	result, err := replica.Init(options)
	if err != nil {
		createdReplica := !hadReplica && replica.HasReplica(options.DataDir)
		if createdKey && !createdReplica {
			err = errors.Join(err, os.Remove(keyFile))
		}
		return err
	}
	err = a.printCreated(options, result, keyFile)
	if err != nil && keyFile == "" && result.RecoveryKey != "" {
		fmt.Fprintf(a.Err, "the trust domain was created despite the error; RECOVERY KEY, shown only now: %s\n", result.RecoveryKey)
	}
	return err
}

func (a *app) printCreated(options replica.InitOptions, result replica.InitResult, keyFile string) error {
	r := result.Replica
	if a.MachineReadable() {
		answer := map[string]any{"trustDomain": options.TrustDomain, "replica": r, "addresses": result.Addresses, "rootPin": result.RootPin, "recoveryRecipient": result.RecoveryRecipient}
		if keyFile == "" && result.RecoveryKey != "" {
			answer["recoveryKey"] = result.RecoveryKey
		}
		return a.PrintData(answer)
	}
	var keyNote string
	switch {
	case keyFile != "" && keyFile != cli.StandardStream:
		keyNote = fmt.Sprintf("the recovery key is in %s; keep it away from these machines\n", keyFile)
	case result.RecoveryKey == "": // Init got only the public key
		keyNote = "the recovery key stays on the machine that created it\n"
	default:
		keyNote = fmt.Sprintf("\nRECOVERY KEY, shown only now: %s\nKeep it away from these machines.\n\n", result.RecoveryKey)
	}
	_, err := fmt.Fprintf(a.Out, "created the trust domain %s and its first region %s with replica %s\nother replicas reach it at %s\nroot key pin: %s\nrecovery recipient, to which backups are encrypted: %s\n%snext: federator agent --data-dir %s\n",
		options.TrustDomain, r.Region, r.Name, result.Addresses, result.RootPin, result.RecoveryRecipient, keyNote, options.DataDir)
	return err
}
