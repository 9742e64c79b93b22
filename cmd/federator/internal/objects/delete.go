package objects

import (
	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
)

func (c commands) deleteCmd() *cobra.Command {
	var files fileFlags
	request := &kindspb.ChangeRequest{}
	cmd := &cobra.Command{
		Use:   "delete KIND NAME... | -f FILE",
		Short: "Delete objects by name, or the objects in files",
		Long: `Delete objects by kind and name, or the objects that files describe. Nothing is deleted
if one of the objects does not exist or fails a safety check. "federator undelete" undoes the command.

Delete an object that kubectl has written with kubectl. --dry-run --kubernetes previews that. If its
cluster is down, --kubernetes without --dry-run deletes the federation's copy of the object.

` + c.kindsHelp(),
		Example: "  federator delete policy shop/checkout\n  federator delete -f config/ --ignore-not-found",
		RunE: func(cmd *cobra.Command, args []string) error {
			objects, err := c.toDelete(files, args)
			if err != nil {
				return withCommandHint(cmd, args, err)
			}
			if len(request.GetClusters()) > 0 {
				return c.change(cmd, kindspb.ObjectsClient.DeleteInClusters, request, objects)
			}
			return c.change(cmd, kindspb.ObjectsClient.Delete, request, objects)
		},
	}
	files.register(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&request.DryRun, "dry-run", false, "run the checks and show a diff, but delete nothing")
	flags.BoolVar(&request.Force, "force", false, "delete an export rule or a policy even if that removes exports or refuses calls")
	flags.StringSliceVar(&request.Clusters, "kubernetes", nil, "select the objects that kubectl has written in these `clusters`, or in all")
	flags.BoolVar(&request.IgnoreNotFound, "ignore-not-found", false, "skip objects that do not exist")
	return cmd
}

func (c commands) toDelete(files fileFlags, args []string) ([]kinds.Object, error) {
	if len(files.paths) > 0 {
		return c.loadValid(files, args)
	}
	if len(args) == 0 {
		return nil, usage.Errorf("expected KIND NAME or -f FILE; see federator delete --help")
	}
	objects, err := selection{files.namespace, files.cluster}.parse(c.kinds, args)
	if err == nil && objects[0].Name == "" { // the only argument is a kind
		return nil, usage.Errorf("expected a name after %s; list the names with: federator get %s", args[0], objects[0].Kind.Plural)
	}
	return objects, err
}
