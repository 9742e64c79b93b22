package agent

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/replica"
)

func (a *app) restoreCmd() *cobra.Command {
	var options replica.RestoreOptions
	var keyFile string
	cmd := &cobra.Command{
		Use: "restore FILE", Short: "Restore a region from a backup",
		Long: `Restore a region from a backup, with this replica as its only member. FILE can be - for
standard input.

On a new machine, pass --key-file, and the flags of join that you need. The region is that
of the backup, and so is the cluster if the region had only one. If the data directory
still has its replica.json and identity, only --data-dir is used. At its next start, the
region gets a new epoch from the authority region.

The exit code is 3 if a replica of the region still runs. Stop it before you start this one.`,
		Args: usage.Args(cobra.ExactArgs(1)),
		RunE: func(_ *cobra.Command, args []string) error {
			archive, err := a.Open(args[0])
			if err != nil {
				return err
			}
			defer archive.Close()
			if options.Key, err = a.ReadKey(keyFile); err != nil {
				return err
			}
			options.Archive, options.Build = archive, version.Build()
			var stillRuns error
			options.Runs = func(r catalog.Replica) {
				stillRuns = cli.ErrProblems // a script must not go on to start the agent
				fmt.Fprintf(a.Err, "warning: replica %s of region %s still runs at %s: stop it before this one starts, or two copies of the region will run; if it is healthy, you do not need to restore\n", r.Name, r.Region, r.PeerAddress)
			}
			options.Unconfirmed = a.warnOfUnconfirmed
			replica, err := replica.Restore(options)
			if err != nil {
				return err
			}
			if err := a.printRecovered(replica, options.DataDir); err != nil || a.MachineReadable() {
				return cmp.Or(err, stillRuns)
			}
			_, err = fmt.Fprintf(a.Out, clientAdvice, replica.PeerAddress)
			return cmp.Or(err, stillRuns)
		},
	}
	LocalityFlags(cmd.Flags(), &options.Place, a.Env)
	cmd.Flags().Lookup("network").Usage = "the region's network; a region cannot change it (default: that of the backup)"
	cmd.Flags().StringVar(&keyFile, "key-file", "", "file with the recovery key or the key of another recipient of the backup, or - for standard input")
	return cmd
}

// warnOfUnconfirmed names the objects of an old backup, without those that replicas write by themselves.
func (a *app) warnOfUnconfirmed(objects []*catalog.Object) {
	const maxNamed = 20
	var names []string
	for _, o := range objects {
		if o.IsFromOperator() {
			names = append(names, o.ObjectKey.String())
		}
	}
	if len(names) > 0 {
		fmt.Fprintf(a.Err, unconfirmedWarning, brief.List(names, maxNamed))
	}
}

const unconfirmedWarning = `warning: the backup is older than a year or from release 0.8 or earlier, so the other regions may have forgotten what was deleted since
  these objects stay in effect only if a surviving region has them too: %s
  federator check then lists the others as objects-undecided
  to get one back, apply the output of: federator get KIND NAME --from-backup FILE --key-file KEY
`

// clientAdvice takes the peer address of the restored replica.
const clientAdvice = `if federator status then lacks a region that joined after the backup, first run: federator region locate HOST:PORT
if no replica of the region had this address before, its clients do not find it:
  machines that register or fetch certificates: restart federator there with --agent %[1]s
    their endpoints stay in the answers meanwhile, also those that are newer than the backup; restart all within an hour of the first
  DNS forwarders and resolvers: give them this replica's DNS address
  Envoys and gRPC clients with a printed bootstrap: print it again with this replica as --server, and restart them
  operators: pass --address %[1]s
`

func (a *app) printRecovered(replica catalog.Replica, dataDir string) error {
	if a.MachineReadable() {
		return a.PrintData(map[string]any{"replica": replica, "dataDir": dataDir})
	}
	_, err := fmt.Fprintf(a.Out, `replica %s is now the only member of region %s
other replicas reach it at %s (TCP) and %s (UDP); to change that, start the agent with --peer-address and --gossip-address
next: federator agent --data-dir %s
then: join the other replicas again, with empty data directories and new tokens
`, replica.Name, replica.Region, replica.PeerAddress, replica.GossipAddress, dataDir)
	return err
}
