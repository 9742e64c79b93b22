package objects

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/source/file"
)

// maxReported limits the errors that are printed as text.
const maxReported = 100

var errNoFile = errors.New("no file was given; pass -f FILE, -f DIRECTORY, or -f - for standard input")

// fileFlags select the files of objects that apply, delete, validate and convert read.
type fileFlags struct {
	paths          []string
	recursive      bool
	cluster        string
	namespace      string
	skipOtherKinds bool
	// complete refuses what suggests that the files have more objects than were read. --prune would delete those.
	complete bool
}

func (f *fileFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringArrayVarP(&f.paths, "file", "f", nil, "a file, a directory, or - for standard input (repeatable)")
	flags.BoolVarP(&f.recursive, "recursive", "R", false, "also read the subdirectories of a directory")
	flags.StringVar(&f.cluster, "cluster", "", "the cluster of static services that name none (default: the agent's cluster)")
	flags.StringVarP(&f.namespace, "namespace", "n", "", "the namespace of objects and names that have none")
	flags.BoolVar(&f.skipOtherKinds, "skip-other-kinds", false, "skip the objects that only Kubernetes stores, such as the Deployments of a rendered chart")
}

// load reads and validates the files. argPaths are the arguments, such as those that the shell makes of "-f *.yaml".
func (c commands) load(f fileFlags, argPaths []string) (*kinds.Loader, error) {
	paths := slices.Concat(f.paths, argPaths)
	if len(paths) == 0 {
		return nil, usage.Wrap(errNoFile)
	}
	if f.namespace != "" {
		if err := catalog.ValidateLabel("--namespace", f.namespace); err != nil {
			return nil, usage.Wrap(err)
		}
	}
	loader := &kinds.Loader{Kinds: c.kinds, Cluster: f.cluster, Namespace: f.namespace, SkipOthers: f.skipOtherKinds}
	seen := map[string]bool{}
	for _, path := range paths {
		files, err := expandPath(path, f.recursive)
		if err == nil && f.complete && !f.recursive {
			if all, _ := expandPath(path, true); len(all) > len(files) {
				err = errors.New("its subdirectories have files too, whose objects --prune would delete; pass -R, or name each file")
			}
		}
		if err != nil {
			loader.Errors = append(loader.Errors, unreadable(path, err))
		}
		for _, name := range files {
			if seen[filepath.Clean(name)] {
				continue
			}
			seen[filepath.Clean(name)] = true
			before := len(loader.Objects) + len(loader.Errors)
			c.loadFile(loader, name)
			if f.complete && len(loader.Objects)+len(loader.Errors) == before {
				const reason = "the file has no object, so --prune would delete those that it had; remove the file if you intend that"
				loader.Errors = append(loader.Errors, kinds.Problem{File: name, Reason: reason})
			}
		}
	}
	if loader.Skipped > 0 {
		fmt.Fprintf(output.SafeWriter(c.Err), "skipped %d of the objects: %s\n", loader.Skipped, strings.Join(loader.SkippedKinds, ", "))
	}
	if len(loader.Objects) == 0 && len(loader.Errors) == 0 {
		loader.Errors = []kinds.Problem{{File: strings.Join(paths, ", "), Reason: "expected at least one object, found none"}}
	}
	return loader, nil
}

func (c commands) loadFile(loader *kinds.Loader, path string) {
	name := path
	if path == cli.StandardStream {
		name = "standard input"
	}
	data, err := c.ReadAtMost(path, kinds.MaxBytes)
	if err != nil {
		loader.Errors = append(loader.Errors, unreadable(name, err))
		return
	}
	loader.Load(name, data, file.Beside(path))
}

func unreadable(path string, err error) kinds.Problem {
	var pathError *fs.PathError
	switch {
	case errors.Is(err, cli.ErrTooBig):
		return kinds.Problem{File: path, Reason: fmt.Sprintf("the file is larger than %d bytes; split it", kinds.MaxBytes)}
	case errors.As(err, &pathError):
		return kinds.Problem{File: pathError.Path, Reason: pathError.Err.Error()}
	}
	return kinds.Problem{File: path, Reason: err.Error()}
}

// expandPath returns the YAML and JSON files of a directory, or else the path itself.
func expandPath(path string, recursive bool) ([]string, error) {
	if info, err := os.Stat(path); path == cli.StandardStream || err != nil || !info.IsDir() {
		return []string{path}, nil // if Stat failed, reading the file reports the error
	}
	files, err := filesIn(path, recursive)
	if err == nil && len(files) == 0 {
		hint := "; pass -R to read its subdirectories"
		if recursive {
			hint = ""
		}
		err = errors.New("the directory has no .yaml, .yml or .json file" + hint)
	}
	return files, err
}

func filesIn(dir string, recursive bool) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		switch path := filepath.Join(dir, entry.Name()); {
		case strings.HasPrefix(entry.Name(), "."): // hidden, such as .git and the lock files of editors
		case entry.IsDir() && recursive:
			below, belowErr := filesIn(path, recursive)
			files = append(files, below...)
			err = cmp.Or(err, belowErr)
		case !entry.IsDir() && slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(path))):
			files = append(files, path)
		}
	}
	return files, err
}

func formatProblems(problems []kinds.Problem) string {
	var b strings.Builder
	for _, p := range problems[:min(len(problems), maxReported)] {
		fmt.Fprintf(&b, "\n  %s", p)
	}
	if more := len(problems) - maxReported; more > 0 {
		fmt.Fprintf(&b, "\n  and %d more", more)
	}
	return output.Sanitize(b.String())
}

// loadValid is like load, but fails if any object is invalid. It prints the warnings.
func (c commands) loadValid(f fileFlags, argPaths []string) ([]kinds.Object, error) {
	loader, err := c.load(f, argPaths)
	if err != nil {
		return nil, err
	}
	if len(loader.Errors) > 0 {
		return nil, fmt.Errorf("nothing was changed, because the input is not valid:%s", formatProblems(loader.Errors))
	}
	c.warn(loader.Warnings)
	return loader.Objects, nil
}

func (c commands) warn(warnings []kinds.Problem) {
	for _, w := range warnings {
		fmt.Fprintf(output.SafeWriter(c.Err), "warning: %s\n", w)
	}
}
