package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/install"
	"github.com/federator/federator/install/keeping"
	"github.com/federator/federator/kube/laptop"
)

// keepNameOff is the value of --keep-name that stops keeping a name.
const keepNameOff = "off"

// exportsAtOnce limits how many Services of a namespace are exported at a time.
const exportsAtOnce = 8

// exportOptions are the flags of export and unexport.
type exportOptions struct {
	namespace, keepName       string
	all, print, remove, force bool
	within                    time.Duration
}

// form returns the form that --keep-name asks for, which is empty for none.
func (o *exportOptions) form() catalog.KeptName {
	if o.keepName == keepNameOff {
		return ""
	}
	return catalog.KeptName(o.keepName)
}

func (o *exportOptions) validate(args []string) error {
	switch form := o.form(); {
	case o.all && len(args) > 0:
		return usage.Errorf("pass a Service or --all, not both")
	case !o.all && len(args) == 0:
		return usage.Errorf("name a Service, or pass --all for every Service of the namespace")
	case len(args) > 1:
		return usage.Errorf("expected one Service, found %d arguments; a form needs an equals sign, as in --keep-name=full", len(args))
	case form != "" && form != catalog.KeptOverflow && form != catalog.KeptFull:
		return usage.Errorf("--keep-name=%s: expected overflow, full or off", o.keepName)
	case o.remove && (o.print || o.all || o.keepName != ""):
		return usage.Errorf("--delete cannot be combined with --all, --keep-name or --print")
	case o.print && o.keepName == keepNameOff:
		return usage.Errorf("--print cannot be combined with --keep-name=off; remove the annotation from your manifest")
	}
	return nil
}

func (a *app) exportCmd() *cobra.Command {
	var o exportOptions
	cmd := &cobra.Command{
		Use:   "export SERVICE -n NAMESPACE --context CLUSTER",
		Short: "Export a Kubernetes Service to the federation",
		Args:  usage.Args(func(_ *cobra.Command, args []string) error { return o.validate(args) }),
		Long: `Create a ServiceExport for a Service, and wait until the export is accepted.

With --keep-name, the Service's ordinary name fails over too, so that its callers need
no change. It leads to other clusters while too few of its own pods are ready. With
--keep-name=full, drills and evacuations also move its calls. That form needs changes
to the Service, which --print shows.

The command reports why an export is not accepted: for example, the Service does not
exist, or an export rule denies it. It also reports conflicts with exports from other
clusters. You can create and delete the ServiceExport with kubectl instead.`,
		Example: `  federator export checkout -n shop --context us-west
  federator export --all --keep-name -n shop --context us-west
  federator export checkout --keep-name=full --print -n shop --context us-west`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), o.within)
			defer cancel()
			if o.remove {
				return a.unexport(ctx, &o, args[0])
			}
			return a.export(ctx, &o, args)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&o.namespace, "namespace", "n", "", "the Service's namespace")
	f.BoolVar(&o.all, "all", false, "export every Service that the namespace has now")
	f.StringVar(&o.keepName, "keep-name", "", "let the Service's ordinary name fail over, in the `form` overflow or full; off ends that")
	f.Lookup("keep-name").NoOptDefVal = string(catalog.KeptOverflow)
	f.BoolVar(&o.print, "print", false, "print the manifests, and change nothing")
	f.BoolVar(&o.remove, "remove", false, "stop exporting the Service") // aliases.go also offers it as --delete
	f.BoolVar(&o.force, "force", false, "with --delete or --keep-name=off, go on even if the Service's name stops working")
	f.DurationVar(&o.within, "within", time.Minute, "how long to wait for the export's status")
	usage.Required(cmd, "namespace")
	a.RequireContext(cmd, "the cluster that the Service is in")
	return cmd
}

// exported is the result for one Service.
type exported struct {
	install.Exported
	// KeptName is the form in which the Service's ordinary name is kept, if --keep-name has set one.
	KeptName catalog.KeptName `json:"keptName,omitempty"`
	kept     string           // what that means
}

func (a *app) export(ctx context.Context, o *exportOptions, names []string) error {
	cluster, err := kubecontext.Cluster(&a.Connection)
	if err != nil {
		return err
	}
	if o.all {
		if names, err = keeping.Exportable(ctx, cluster, o.namespace); err != nil {
			return err
		}
	}
	if o.print {
		return a.printManifests(ctx, cluster, o, names)
	}
	zone, progress := install.ZoneOf(ctx, cluster), a.Progress
	if o.all {
		progress = func(string) {}
	}
	results, failures := make([]exported, len(names)), make([]error, len(names))
	var group errgroup.Group
	group.SetLimit(exportsAtOnce)
	for i, name := range names {
		group.Go(func() error {
			results[i], failures[i] = exportOne(ctx, cluster, o, zone, name, progress)
			return nil
		})
	}
	_ = group.Wait() // the errors are in failures
	accepted := []exported{}
	for i, result := range results {
		if failures[i] == nil {
			accepted = append(accepted, result)
		} else if o.all {
			failures[i] = fmt.Errorf("%s: %w", names[i], failures[i])
		}
	}
	return errors.Join(a.printExported(accepted, o.all), errors.Join(failures...))
}

// exportOne exports a Service. With --all, a name that cannot be kept is only noted, because most namespaces have such a Service.
func exportOne(ctx context.Context, c *laptop.Cluster, o *exportOptions, zone, name string, progress func(string)) (out exported, err error) {
	var refused error
	switch {
	case o.form() != "":
		refused = keeping.Check(ctx, c, o.namespace, name, o.form())
	case o.keepName == keepNameOff && !o.force:
		refused = keeping.CheckRemoval(ctx, c, o.namespace, name)
	}
	if refused != nil && !(o.all && errors.As(refused, new(*keeping.Refusal))) {
		return out, refused
	}
	out.Exported, err = install.Export(ctx, c, zone, o.namespace, name, progress)
	switch {
	case err != nil:
	case refused != nil:
		out.Notes = append(out.Notes, refused.Error())
	case o.keepName != "":
		out.KeptName, out.kept, err = keeping.Set(ctx, c, o.namespace, name, o.form())
		if err == nil && out.KeptName == "" {
			out.kept = "the name leads only to its own pods"
		}
	}
	if out.kept != "" {
		out.kept = name + "." + o.namespace + ": " + out.kept
	}
	return out, err
}

func (a *app) printExported(all []exported, asList bool) error {
	switch {
	case a.MachineReadable() && asList:
		return a.PrintData(map[string]any{"exports": all})
	case a.MachineReadable() && len(all) > 0:
		return a.PrintData(all[0])
	}
	for _, x := range all {
		fmt.Fprintf(a.Out, "%s is exported from %s, and is available as %s in every cluster\n", x.Service, x.Context, x.Name)
		if x.kept != "" {
			fmt.Fprintln(a.Out, x.kept)
		}
		for _, n := range x.Notes {
			fmt.Fprintln(a.Out, "note: "+n)
		}
	}
	return nil
}

func (a *app) printManifests(ctx context.Context, c *laptop.Cluster, o *exportOptions, names []string) error {
	var objects []map[string]any
	for _, name := range names {
		more, err := keeping.Manifests(ctx, c, o.namespace, name, o.form())
		if o.all && errors.As(err, new(*keeping.Refusal)) {
			a.Progress("note: " + err.Error())
			more, err = keeping.Manifests(ctx, c, o.namespace, name, "")
		}
		if err != nil {
			return err
		}
		objects = append(objects, more...)
	}
	if a.MachineReadable() {
		return a.PrintData(map[string]any{"apiVersion": "v1", "kind": "List", "items": objects})
	}
	if o.form() == catalog.KeptFull {
		fmt.Fprint(a.Out, keeping.FullFormCosts)
	}
	for _, object := range objects {
		text, err := yaml.Marshal(object)
		if err != nil {
			return err
		}
		fmt.Fprintf(a.Out, "---\n%s", text)
	}
	return nil
}

func (a *app) unexportCmd() *cobra.Command {
	var o exportOptions
	cmd := &cobra.Command{
		Use:   "unexport SERVICE -n NAMESPACE --context CLUSTER",
		Short: "Stop exporting a Kubernetes Service", Args: usage.Args(cobra.ExactArgs(1)),
		Long: `Delete the ServiceExport of a Service. The Service itself stays. This is the same as "export --delete".

The command refuses if the Service keeps its name, and has no ready pods of its own.`,
		Example: `  federator unexport checkout -n shop --context us-west`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), o.within)
			defer cancel()
			return a.unexport(ctx, &o, args[0])
		},
	}
	cmd.Flags().StringVarP(&o.namespace, "namespace", "n", "", "namespace of the Service")
	cmd.Flags().BoolVar(&o.force, "force", false, "go on even if the Service's name stops working")
	cmd.Flags().DurationVar(&o.within, "within", time.Minute, "time limit for the whole command")
	usage.Required(cmd, "namespace")
	a.RequireContext(cmd, "the cluster that the Service is in")
	return cmd
}

func (a *app) unexport(ctx context.Context, o *exportOptions, name string) error {
	cluster, err := kubecontext.Cluster(&a.Connection)
	if err != nil {
		return err
	}
	if !o.force {
		if err := keeping.CheckRemoval(ctx, cluster, o.namespace, name); err != nil {
			return err
		}
	}
	wasExported, err := install.Unexport(ctx, cluster, o.namespace, name, a.Progress)
	if err != nil {
		return err
	}
	service := o.namespace + "/" + name
	result := map[string]any{"service": service, "context": cluster.Context, "removed": wasExported}
	if !wasExported {
		return a.PrintResult(result, service+" was not exported from "+cluster.Context)
	}
	return a.PrintResult(result, service+" is no longer exported from "+cluster.Context)
}
