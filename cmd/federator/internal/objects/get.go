package objects

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica"
)

// nameFormat is the value of --output that prints only names.
const nameFormat = "name"

func (c commands) getCmd() *cobra.Command {
	var s selection
	var consistent, fromClusters bool
	var backup, keyFile string
	cmd := &cobra.Command{
		Use:   "get KIND [NAME...]",
		Short: "List routes, policies and other objects, or print them as YAML",
		Long: `List the objects of a kind, or of all kinds with "federator get all". With -o yaml or
-o json, print documents that "federator apply -f FILE" accepts.

For routes and policies, tables and JSON show whether each is accepted. Tables also list the objects
that were read from Kubernetes clusters. Only kubectl can change those, so YAML and JSON have them
only with --from-clusters.

With --from-backup, read a file of "federator backup" instead of asking an agent. The default is then
all kinds, as YAML. The output has the values of headers, which can be credentials.

With -o name, print only KIND/NAME of each object, as "federator delete" accepts it.

"get services", "get endpoints SERVICE" and "get regions" are the same as "federator services",
"federator endpoints" and "federator region list". "get service NAMESPACE/NAME" shows the ports,
DNS names, policy and clusters of one service.

` + c.kindsHelp(),
		Example: `  federator get policies
  federator get policy shop/checkout -o yaml
  federator get all -o yaml > objects.yaml
  federator get policies -n shop --from-backup us-west.backup --key-file recovery.key | federator apply -f -`,
		Annotations: map[string]string{usage.Formats: "text json yaml " + nameFormat},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && listOf(args[0]) != "" {
				return c.getList(cmd, listOf(args[0]), s.namespace, args[1:])
			}
			switch {
			case backup == "" && (keyFile != "" || cmd.Flags().Changed("from-backup")):
				return usage.Errorf("expected --from-backup with the file of a backup")
			case backup != "" && len(args) == 0:
				args = []string{"all"}
			}
			if backup != "" && !cmd.Flags().Changed("output") {
				c.Format = output.YAML
			}
			wanted, err := c.toGet(s, args)
			if err != nil {
				return withCommandHint(cmd, args, err)
			}
			var found []fetched
			fetch := func(ctx context.Context, agent kindspb.ObjectsClient) (err error) {
				found, err = c.fetch(ctx, agent, wanted, s.namespace, consistent, fromClusters || c.Format == output.Text)
				return err
			}
			if backup == "" {
				err = c.call(cmd.Context(), fetch)
			} else if err = c.callBackup(cmd.Context(), backup, keyFile, fetch); err == nil && len(found) > kinds.MaxObjects {
				fmt.Fprintf(c.Err, "warning: these are %d objects, and one apply accepts %d; select a kind or a namespace, or divide the output\n",
					len(found), kinds.MaxObjects)
			}
			if err != nil {
				return err
			}
			if len(found) == 0 && c.Format == output.Text && len(wanted) == 1 && wanted[0].Kind.Name == rollout.KindRollout {
				_, err := fmt.Fprintln(c.Err, `No Rollout objects found. To see those of "federator rollout start" too, run: federator rollout list`)
				return err
			}
			namedOne := len(wanted) == 1 && wanted[0].Name != ""
			return c.printObjects(found, namedOne)
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&s.namespace, "namespace", "n", "", "list only this namespace, and use it for names that have none")
	flags.StringVar(&s.cluster, "cluster", "", "list only the static services of this cluster (default: every cluster of the region)")
	flags.BoolVar(&consistent, "consistent", false, "include every change that the region has acknowledged, or fail")
	flags.BoolVar(&fromClusters, "from-clusters", false, "with -o yaml or -o json, also print the routes and policies that were read from Kubernetes clusters")
	flags.StringVar(&backup, "from-backup", "", "print the objects in this backup `file`, or - for standard input")
	flags.StringVar(&keyFile, "key-file", "", "with --from-backup, the file with the recovery key or the key of another recipient")
	usage.Exclusive(cmd, "from-backup", "consistent")
	return cmd
}

// backupClient answers List from a backup.
type backupClient struct {
	kindspb.ObjectsClient
	stored kindspb.ObjectsServer
}

func (b backupClient) List(ctx context.Context, r *kindspb.ListRequest, _ ...grpc.CallOption) (*kindspb.ListResponse, error) {
	return b.stored.List(ctx, r)
}

// callBackup is [commands.call] with a backup in place of an agent.
func (c commands) callBackup(ctx context.Context, path, keyFile string, use func(context.Context, kindspb.ObjectsClient) error) error {
	key, err := c.ReadKey(keyFile)
	if err != nil {
		return err
	}
	archive, err := c.Open(path)
	if err != nil {
		return err
	}
	defer archive.Close()
	stored, err := replica.ObjectsOfBackup(archive, key, c.kinds)
	if err == nil {
		err = use(ctx, backupClient{stored: stored})
	}
	if err == nil {
		return nil
	}
	message := status.Convert(err).Message()
	if strings.Contains(message, "with: federator get ") { // it ends with a command, which must read the backup too
		message += " --from-backup " + output.ShellQuote(path)
		if keyFile != "" {
			message += " --key-file " + output.ShellQuote(keyFile)
		}
	}
	return fmt.Errorf("%s: %s", path, message)
}

// toGet parses the arguments of get, which may also be "all" or several kinds separated by commas.
func (c commands) toGet(s selection, args []string) (wanted []kinds.Object, err error) {
	switch {
	case len(args) == 0:
		return nil, usage.Errorf("expected a kind, or \"all\"\n%s", c.kindsHelp())
	case len(args) > 1:
		return s.parse(c.kinds, args)
	case args[0] == "all":
		for _, k := range c.kinds {
			wanted = append(wanted, kinds.Object{Kind: k, Cluster: s.cluster})
		}
		return wanted, nil
	}
	for word := range strings.SplitSeq(args[0], ",") {
		one, err := s.parse(c.kinds, []string{word})
		if err != nil {
			return nil, err
		}
		wanted = append(wanted, one...)
	}
	return wanted, nil
}

// fetched is an object, its last write, and its status if the kind has one.
type fetched struct {
	kinds.Object
	revision *kindspb.Revision
	status   *kindspb.Status
}

// MarshalJSON adds the status to the object's document.
func (f fetched) MarshalJSON() ([]byte, error) {
	f.Ended = "" // Ended is how a Rollout ended, and would be encoded as a second status
	document, err := f.Object.MarshalJSON()
	if err != nil || f.status == nil {
		return document, err
	}
	status, err := json.Marshal(map[string]any{
		"accepted": f.status.GetAccepted(), "reason": f.status.GetReason(), "problems": append([]string{}, f.status.GetProblems()...),
	})
	return fmt.Appendf(bytes.TrimSuffix(document, []byte("}")), `,"status":%s}`, status), err
}

// fetch lists the wanted objects page by page. An entry without a name selects its whole kind, within namespace if that is set.
func (c commands) fetch(ctx context.Context, agent kindspb.ObjectsClient, wanted []kinds.Object, namespace string, consistent, fromClusters bool) (found []fetched, err error) {
	for _, w := range wanted {
		request := &kindspb.ListRequest{Kind: w.Kind.Name, Name: w.Name, Cluster: w.Cluster, Consistent: consistent, FromClusters: fromClusters}
		for more := true; more; more = request.GetAfter() != "" {
			page, err := agent.List(ctx, request)
			if err != nil {
				return nil, err
			}
			for _, o := range page.GetObjects() {
				if namespace == "" || w.Name != "" || strings.HasPrefix(o.GetName(), namespace+"/") {
					object := kinds.Object{Kind: w.Kind, Name: o.GetName(), Cluster: o.GetCluster(), Spec: o.GetSpec()}
					found = append(found, fetched{Object: object, revision: o.GetRevision(), status: o.GetStatus()})
				}
			}
			request.After = page.GetNextPage()
		}
	}
	return found, nil
}

// printObjects prints tables, YAML documents or JSON. The JSON is a List, unless the command line named one object.
func (c commands) printObjects(found []fetched, namedOne bool) error {
	for i, o := range found {
		var err error
		// Convert each object to a form that has the same effect if it is applied later, or to another federation.
		if found[i].Object, err = o.Exported(o.revision.GetWritten().AsTime(), o.status.GetReason()); err != nil {
			return err
		}
	}
	switch {
	case c.Format == output.JSON && namedOne && len(found) == 1:
		return c.PrintData(found[0])
	case c.Format == output.JSON:
		return c.PrintData(map[string]any{"apiVersion": "v1", "kind": "List", "items": append([]fetched{}, found...)})
	case len(found) == 0:
		_, err := fmt.Fprintln(c.Err, "No objects found.")
		return err
	case c.Format == nameFormat:
		var names strings.Builder
		for _, o := range found {
			names.WriteString(o.String() + "\n")
		}
		_, err := io.WriteString(c.Out, names.String())
		return err
	case c.Format != output.YAML:
		return c.printTables(found)
	}
	documents := make([][]byte, len(found))
	for i, o := range found {
		var err error
		if documents[i], err = o.YAML(); err != nil {
			return err
		}
	}
	_, err := c.Out.Write(bytes.Join(documents, []byte("---\n")))
	return err
}

// printTables prints one table for each kind. With several kinds, the names include the kind.
func (c commands) printTables(found []fetched) error {
	p := output.NewPrinter(c.Out)
	severalKinds := found[0].Kind != found[len(found)-1].Kind // found is grouped by kind
	withCluster, withStatus := map[*kinds.Kind]bool{}, map[*kinds.Kind]bool{}
	for _, o := range found {
		withCluster[o.Kind] = withCluster[o.Kind] || o.Kind.PerCluster || o.Cluster != ""
		withStatus[o.Kind] = withStatus[o.Kind] || o.status != nil
	}
	for i, o := range found {
		declared, err := o.Kind.Row(o.Spec)
		if err != nil {
			return errors.Join(fmt.Errorf("cannot decode %s: %w", o, err), p.End())
		}
		headings, cells := []any{"NAME"}, []any{o.Name}
		if severalKinds {
			cells[0] = o.String()
		}
		if withCluster[o.Kind] {
			headings, cells = append(headings, "CLUSTER"), append(cells, o.Cluster)
		}
		for column, heading := range o.Kind.Headings {
			headings, cells = append(headings, heading), append(cells, output.Remark(declared[column]))
		}
		if withStatus[o.Kind] {
			headings = append(headings, "STATUS", "PROBLEMS")
			cells = append(cells, o.status.GetReason(), output.Remark(strings.Join(o.status.GetProblems(), "; ")))
		}
		if o.revision != nil {
			headings, cells = append(headings, "WRITTEN", "BY"), append(cells, output.Time(o.revision.GetWritten()), o.revision.GetActor())
		}
		if i == 0 || o.Kind != found[i-1].Kind {
			if i > 0 {
				p.Gap()
			}
			p.Row(headings...)
		}
		p.Row(cells...)
	}
	return p.End()
}
