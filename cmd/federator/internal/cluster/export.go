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
	singleWriter                   bool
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
	case o.singleWriter && (o.all || o.remove || o.form() != ""):
		return usage.Errorf("--single-writer requires one Service, and cannot be combined with --delete or a kept name")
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
--keep-name=full, drills and evacuations also move its calls. For as long as they do,
federator adds one key to the Service's selector. Repeat --context for each cluster.

--all and --selector skip the Services of StatefulSets, of pods with volume claims, and
of kube-system, because another cluster's database has other data. Name such a Service
to export it. If it leads to the primary of a replicated database, add --single-writer.

The command reports why an export is not accepted: for example, the Service does not
exist, or an export rule denies it. It also reports conflicts with exports from other
clusters. You can create and delete the ServiceExport with kubectl instead.`,
		Example: `  federator export checkout -n shop --context us-west
  federator export --all --keep-name -n shop --context us-west
  federator export -l tier=web --except admin --keep-name -n shop --context us-west
  federator export checkout --keep-name=full -n shop --context us-west --context eu-central`,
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
	f.BoolVar(&o.singleWriter, "single-writer", false, "give all traffic to the one cluster whose pod takes writes, with a ResolutionPolicy")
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

// exportJob is one Service in one cluster.
type exportJob struct {
	cluster  *laptop.Cluster
	firewall *keeping.Firewall
	// stateful is the Service's entry in the result of [keeping.Stateful].
	zone, name, stateful string
	out                  exported
	// refused says why the name cannot be kept. With --all that is only noted, because most namespaces have such a Service.
	refused, err error
}

func (a *app) export(ctx context.Context, o *exportOptions, args []string) error {
	contexts := a.Connection.Contexts
	if o.print && len(contexts) > 1 {
		return usage.Errorf("--print accepts only one --context")
	}
	var jobs []*exportJob
	for _, name := range contexts {
		more, err := a.exportJobs(ctx, o, name, args)
		if err != nil {
			return err
		}
		jobs = append(jobs, more...)
	}
	if o.form() == catalog.KeptFull {
		defer a.Progress(keeping.FullFormCosts)
	}
	if o.print {
		return a.printManifests(ctx, o, jobs)
	}
	if o.singleWriter {
		for _, j := range jobs { // in all clusters first, so that no export is served without it
			if err := keeping.SetSingleWriter(ctx, j.cluster, o.namespace, j.name); err != nil {
				return err
			}
		}
	}
	progress, several := a.Progress, o.all || len(contexts) > 1
	if several {
		progress = func(string) {}
	}
	// The names are kept after all exports, so that each cluster can tell whether its name has somewhere to go.
	for _, step := range []func(*exportJob) error{
		func(j *exportJob) error { return j.export(ctx, o, progress) },
		func(j *exportJob) error { return j.keepName(ctx, o) },
	} {
		var group errgroup.Group
		group.SetLimit(exportsAtOnce)
		for _, j := range jobs {
			group.Go(func() error {
				if j.err == nil {
					j.err = step(j)
				}
				return nil
			})
		}
		_ = group.Wait() // the errors are in the jobs
	}
	accepted, failures := []exported{}, []error{}
	for _, j := range jobs {
		switch {
		case j.err == nil:
			accepted = append(accepted, j.out)
		case several:
			failures = append(failures, fmt.Errorf("%s in %s: %w", j.name, j.cluster.Context, j.err))
		default:
			failures = append(failures, j.err)
		}
	}
	return errors.Join(a.printExported(accepted, several), errors.Join(failures...))
}

func (a *app) exportJobs(ctx context.Context, o *exportOptions, contextName string, names []string) (jobs []*exportJob, err error) {
	cluster, err := kubecontext.Open(&a.Connection, contextName)
	if err != nil {
		return nil, err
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
		return nil, err
	}
	zone, firewall := install.ZoneOf(ctx, cluster), keeping.ReadFirewall(ctx, cluster, o.namespace)
	for _, name := range names {
		jobs = append(jobs, &exportJob{cluster: cluster, firewall: firewall, zone: zone, name: name, stateful: stateful[name]})
	}
	return jobs, nil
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
			fmt.Fprintf(a.Err, "%s/%s is skipped, because %s; name it if all clusters have the same data, "+
				"with --single-writer if only one takes writes\n", o.namespace, name, stateful[name])
		}
		return skip
	})
	if len(names) == 0 {
		return nil, fmt.Errorf("nothing was exported from context %s, because every Service was skipped", c.Context)
	}
	return names, nil
}

func (j *exportJob) export(ctx context.Context, o *exportOptions, progress func(string)) (err error) {
	switch {
	case o.form() != "":
		j.refused = keeping.Check(ctx, j.cluster, o.namespace, j.name, o.form())
	case o.keepName == keepNameOff && !o.force:
		j.refused = keeping.CheckRemoval(ctx, j.cluster, o.namespace, j.name)
	}
	if j.refused != nil && !(o.all && errors.As(j.refused, new(*keeping.Refusal))) {
		return j.refused
	}
	j.out.Exported, err = install.Export(ctx, j.cluster, j.zone, o.namespace, j.name, progress)
	for _, drop := range j.firewall.Drops(ctx, o.namespace, j.name) {
		j.out.Notes = append(j.out.Notes, drop+"; "+keeping.AdmitOtherClusters)
	}
	return err
}

func (j *exportJob) keepName(ctx context.Context, o *exportOptions) (err error) {
	out := &j.out
	switch {
	case j.refused != nil:
		out.Notes = append(out.Notes, j.refused.Error())
	case o.keepName != "":
		out.KeptName, out.kept, err = keeping.Set(ctx, j.cluster, o.namespace, j.name, o.form(), j.stateful != "")
		if err == nil && out.KeptName == "" {
			out.kept = "the name leads only to its own pods"
		} else if j.stateful != "" {
			out.Notes = append(out.Notes, j.stateful+", so other clusters must have the same data; --keep-name=off undoes this")
		}
		out.kept = j.name + "." + o.namespace + ": " + out.kept
	}
	return err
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

func (a *app) printManifests(ctx context.Context, o *exportOptions, jobs []*exportJob) error {
	var objects []map[string]any
	for _, j := range jobs {
		more, err := keeping.Manifests(ctx, j.cluster, o.namespace, j.name, o.form(), o.form() != "" && j.stateful != "")
		if o.all && errors.As(err, new(*keeping.Refusal)) {
			a.Progress("note: " + err.Error())
			more, err = keeping.Manifests(ctx, j.cluster, o.namespace, j.name, "", false)
		}
		if err != nil {
			return err
		}
		if o.singleWriter {
			policy, err := keeping.SingleWriterPolicy(ctx, j.cluster, o.namespace, j.name)
			if err != nil {
				return err
			}
			objects = append(objects, policy.Object)
		}
		objects = append(objects, more...)
	}
	if a.MachineReadable() {
		return a.PrintData(map[string]any{"apiVersion": "v1", "kind": "List", "items": objects})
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
