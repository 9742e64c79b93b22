package objects

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/convert/istio"
)

func (c commands) convertCmd() *cobra.Command {
	parent := usage.Parent("convert", "Convert the objects of another mesh")
	parent.AddCommand(c.convertIstioCmd())
	return parent
}

func (c commands) convertIstioCmd() *cobra.Command {
	var files fileFlags
	cmd := &cobra.Command{
		Use:   "istio -f DIRECTORY",
		Short: "Convert Istio's objects, without an agent or a cluster",
		Long: `Convert Istio's objects, and print the result for kubectl. Include the mesh configuration, the Services and the workloads.

Each field that is not converted gets a warning with its file and line, on standard error. The exit code is then 3.
Security policies that cannot be converted make the result refuse more requests, never fewer.`,
		Example: `  federator convert istio -R -f manifests/ > converted.yaml
  kubectl get istio-io,configmaps,services,deployments,statefulsets,daemonsets -A -o yaml | federator convert istio -f -`,
		RunE: func(cmd *cobra.Command, args []string) error {
			input, err := c.readAll(files, args)
			if err != nil {
				return usage.Wrap(err)
			}
			options := istio.Options{Now: time.Now()}
			if cmd.Flags().Changed("namespace") {
				options.Namespace = files.namespace
			}
			result, err := istio.Convert(input, options)
			if err != nil {
				return usage.Errorf("%s", output.Sanitize(err.Error()))
			}
			return c.printConversion(result)
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVarP(&files.paths, "file", "f", nil, "a file, a directory, or - for standard input (repeatable)")
	flags.BoolVarP(&files.recursive, "recursive", "R", false, "also read the subdirectories of a directory")
	flags.StringVarP(&files.namespace, "namespace", "n", "default", "the namespace of objects that have none")
	return usage.RunsLocally(cmd)
}

func (c commands) readAll(f fileFlags, argPaths []string) (files []istio.File, err error) {
	paths := slices.Concat(f.paths, argPaths)
	if len(paths) == 0 {
		return nil, errNoFile
	}
	if err := catalog.ValidateLabel("--namespace", f.namespace); err != nil {
		return nil, err
	}
	size := 0
	seen := map[string]bool{}
	for _, path := range paths {
		names, err := expandPath(path, f.recursive)
		if err != nil {
			return nil, fmt.Errorf("%s", unreadable(path, err))
		}
		for _, name := range names {
			if seen[filepath.Clean(name)] || size > istio.MaxBytes { // the conversion reports input that is too large
				continue
			}
			seen[filepath.Clean(name)] = true
			data, err := c.ReadAtMost(name, istio.MaxFileBytes)
			if err != nil {
				return nil, err
			}
			if name == cli.StandardStream {
				name = "standard input"
			}
			size += len(data)
			files = append(files, istio.File{Name: name, Data: data})
		}
	}
	return files, nil
}

// conversion is the JSON output of convert.
type conversion struct {
	Objects []istio.Object `json:"objects"`
	Remarks []istio.Remark `json:"remarks"`
}

func (c commands) printConversion(result *istio.Result) (err error) {
	warnings := 0
	for _, r := range result.Remarks {
		if r.ChangesBehavior {
			warnings++
		}
	}
	if c.Format == output.JSON {
		err = c.PrintData(conversion{append([]istio.Object{}, result.Objects...), append([]istio.Remark{}, result.Remarks...)})
	} else {
		_, err = c.Out.Write(result.YAML())
		c.printRemarks(result, warnings)
	}
	if err == nil && warnings > 0 {
		return cli.ErrProblems
	}
	return err
}

func (c commands) printRemarks(result *istio.Result, warnings int) {
	w := output.SafeWriter(c.Err)
	for _, r := range result.Remarks {
		fmt.Fprintln(w, r)
	}
	fmt.Fprintf(w, "Objects read: %d. Objects printed: %d. Warnings: %d.\n", result.Read, len(result.Objects), warnings)
	if slices.ContainsFunc(result.Objects, func(o istio.Object) bool { return o.Metadata.Labels[istio.IdentityLabel] != "" }) {
		fmt.Fprintf(w, "A caller with Istio's sidecar has no identity here. Apply the objects with the label %s\n", istio.IdentityLabel)
		fmt.Fprintln(w, "only after the last caller has moved. Until then their ports are permissive, and open to the cluster; see docs/migrate/istio.md.")
	}
}
