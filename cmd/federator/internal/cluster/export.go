package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/labels"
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
	namespace, keepName            string
	all, print, remove, force, yes bool
	within                         time.Duration
	selector                       string
	except                         []string
}

// addSelection adds the flags that choose several Services.
func (o *exportOptions) addSelection(f *pflag.FlagSet, all string) {
	f.BoolVar(&o.all, "all", false, all)
	f.StringVarP(&o.selector, "selector", "l", "", "like --all, but only the Services with these `labels`, as in kubectl")
	f.StringSliceVar(&o.except, "except", nil, "with --all or --selector, leave out these `Services`")
}

// validateSelection checks that the command names one Service, or selects several.
func (o *exportOptions) validateSelection(args []string) error {
	o.all = o.all || o.selector != ""
	switch _, err := labels.Parse(o.selector); {
	case err != nil:
		return usage.Errorf("--selector: %v", err)
	case o.all && len(args) > 0:
		return usage.Errorf("pass a Service, or --all or --selector, not both")
	case !o.all && len(o.except) > 0:
		return usage.Errorf("--except requires --all or --selector")
	case !o.all && len(args) == 0:
		return usage.Errorf("name a Service, or pass --all for every Service of the namespace")
	}
	return nil
}

func (o *exportOptions) selection() keeping.Selection {
	selector, _ := labels.Parse(o.selector) // validateSelection has checked it
	return keeping.Selection{Namespace: o.namespace, Labels: selector, Except: o.except}
}

// form returns the form that --keep-name asks for, which is empty for none.
func (o *exportOptions) form() catalog.KeptName {
	if o.keepName == keepNameOff {
		return ""
	}
	return catalog.KeptName(o.keepName)
}

func (o *exportOptions) validate(args []string) error {
	if err := o.validateSelection(args); err != nil {
		return err
	}
	switch form := o.form(); {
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

--all and --selector skip the Services of StatefulSets, of pods with volume claims, and
of kube-system, because another cluster's database has other data. Name such a Service
to export it.

The command reports why an export is not accepted: for example, the Service does not
exist, or an export rule denies it. It also reports conflicts with exports from other
clusters. You can create and delete the ServiceExport with kubectl instead.`,
		Example: `  federator export checkout -n shop --context us-west
  federator export --all --keep-name -n shop --context us-west
  federator export -l tier=web --except admin --keep-name -n shop --context us-west
  federator export checkout --keep-name=full --print -n shop --context us-west`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), o.within)
			defer cancel()
			if o.remove {
				return a.unexport(ctx, &o, args)
			}
			return a.export(ctx, &o, args)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&o.namespace, "namespace", "n", "", "the Service's namespace")
	o.addSelection(f, "export the Services that the namespace has now, except those that may store data")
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
	var stateful map[string]string
	if o.all || o.form() != "" {
		stateful, err = keeping.Stateful(ctx, cluster, o.namespace)
	}
	// A Service that is named is exported even if that is unknown, and check then asks for the confirmation.
	if o.all && err == nil {
		names, err = a.selected(ctx, cluster, o, stateful)
	}
	if o.all && err != nil {
		return err
	}
	if o.print {
		return a.printManifests(ctx, cluster, o, names, stateful)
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
			results[i], failures[i] = exportOne(ctx, cluster, o, zone, name, stateful[name], progress)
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

// selected returns the Services for --all, and names those that it skips. --keep-name=off also applies to those, if they are exported.
func (a *app) selected(ctx context.Context, c *laptop.Cluster, o *exportOptions, stateful map[string]string) ([]string, error) {
	names, err := o.selection().Exportable(ctx, c)
	var unskipped []string
	if err == nil && o.keepName == keepNameOff {
		unskipped, err = o.selection().Exported(ctx, c)
	}
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		skip := stateful[name] != "" && !slices.Contains(unskipped, name)
		if skip {
			fmt.Fprintf(a.Err, "%s/%s is skipped, because %s; name it if all clusters have the same data\n", o.namespace, name, stateful[name])
		}
		return skip
	})
	if len(names) == 0 {
		return nil, fmt.Errorf("nothing was exported from context %s, because every Service was skipped", c.Context)
	}
	return names, nil
}

// exportOne exports a Service. stateful is its entry in the result of [keeping.Stateful]. With --all, a name that cannot be kept is
// only noted, because most namespaces have such a Service.
func exportOne(
	ctx context.Context, c *laptop.Cluster, o *exportOptions, zone, name, stateful string, progress func(string),
) (out exported, err error) {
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
		out.KeptName, out.kept, err = keeping.Set(ctx, c, o.namespace, name, o.form(), stateful != "")
		if err == nil && out.KeptName == "" {
			out.kept = "the name leads only to its own pods"
		} else if stateful != "" {
			out.Notes = append(out.Notes, stateful+", so other clusters must have the same data; --keep-name=off undoes this")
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

func (a *app) printManifests(ctx context.Context, c *laptop.Cluster, o *exportOptions, names []string, stateful map[string]string) error {
	var objects []map[string]any
	for _, name := range names {
		more, err := keeping.Manifests(ctx, c, o.namespace, name, o.form(), o.form() != "" && stateful[name] != "")
		if o.all && errors.As(err, new(*keeping.Refusal)) {
			a.Progress("note: " + err.Error())
			more, err = keeping.Manifests(ctx, c, o.namespace, name, "", false)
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
