package kinds

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/internal/yamlfile"
	"github.com/federator/federator/source/file"
)

// The limits of one command.
const (
	// MaxBytes limits each file, and the JSON of all specs together.
	MaxBytes = 4 << 20
	// MaxObjects limits the number of objects.
	MaxObjects = 5000

	// maxErrors is the number of errors after which the rest of a file is not read.
	maxErrors = 1000
)

// Problem is an error in a file, or a warning about it.
type Problem struct {
	File string `json:"file"`
	// Line counts from 1. It is 0 if the problem concerns the whole file.
	Line   int    `json:"line,omitempty"`
	Reason string `json:"reason"`
}

// String returns "FILE:LINE: REASON".
func (p Problem) String() string {
	if p.Line == 0 {
		return p.File + ": " + p.Reason
	}
	return fmt.Sprintf("%s:%d: %s", p.File, p.Line, p.Reason)
}

// Loader reads and validates the objects of several files. Its objects must not be used if it has
// found errors.
type Loader struct {
	Kinds Registry
	// Cluster is given to objects of [Info.PerCluster] kinds that name none.
	Cluster string
	// Namespace is given to objects of [Info.Namespaced] kinds that name none. If it is set, an
	// object of another namespace is an error.
	Namespace string
	// SkipOthers skips the objects that only Kubernetes stores, which are otherwise errors.
	SkipOthers bool

	// Skipped counts the skipped objects, and SkippedKinds describes the first of their kinds.
	Skipped      int
	SkippedKinds []string

	Objects          []Object
	Errors, Warnings []Problem

	seen map[string]Object
	size int
	full bool
}

// input is a file that is being loaded.
type input struct {
	*Loader
	path     string
	readFile file.ReadFile
	mistakes []yamlfile.Mistake
	// skipGateways is true if the objects for Gateways are left to Kubernetes.
	skipGateways bool
}

// Load adds the objects of a file. readFile reads the files that it refers to, such as the caFile
// of a health check.
func (l *Loader) Load(path string, data []byte, readFile file.ReadFile) {
	in := input{Loader: l, path: path, readFile: readFile}
	roots := in.parse(data)
	in.skipGateways = l.SkipOthers && !slices.ContainsFunc(roots, hasOwnGateway)
	for _, root := range roots {
		if len(in.mistakes) >= maxErrors {
			break
		}
		if isServicesFile(root) {
			in.servicesFile(root)
		} else {
			in.documentOrList(root)
		}
	}
	for _, m := range in.mistakes {
		l.Errors = append(l.Errors, Problem{path, m.Line, m.Reason})
	}
}

func (in *input) fail(line int, format string, args ...any) {
	in.mistakes = append(in.mistakes, yamlfile.Mistake{Line: line, Reason: fmt.Sprintf(format, args...)})
}

// parse returns the documents that are not empty, or none if the file is not valid YAML.
func (in *input) parse(data []byte) []*yaml.Node {
	if len(data) > MaxBytes {
		in.fail(0, "the file is larger than %d bytes; split it", MaxBytes)
		return nil
	}
	roots, err := yamlfile.Parse(data)
	in.mistakes, _ = errors.AsType[yamlfile.Mistakes](err)
	return roots
}

// documentOrList also accepts the lists that "kubectl get" and "federator get -o json" print.
func (in *input) documentOrList(root *yaml.Node) {
	items, isList := listItems(root)
	if !isList {
		in.document(root)
		return
	}
	for _, item := range items {
		if len(in.mistakes) < maxErrors && !yamlfile.IsNull(item) {
			in.documentOrList(item)
		}
	}
}

func (in *input) document(root *yaml.Node) {
	if in.SkipOthers && in.Kinds.isForKubernetes(root) || in.skipsIngressObject(root) {
		in.skip(yamlfile.ValueOf(root, "kind").Value + " (" + yamlfile.ValueOf(root, "apiVersion").Value + ")")
		return
	}
	kind := in.kindOf(root)
	if kind == nil {
		return
	}
	if in.skipGateways && isForGateways(kind, root) {
		in.skip(kind.Name + " for Gateways")
		return
	}
	d := &Document{
		Reader:     yamlfile.NewReader(yamlfile.MaxErrors),
		kind:       kind,
		namespace:  in.Namespace,
		ReadFile:   in.readFile,
		NoGateways: in.skipGateways,
	}
	d.readHeader(root)
	var spec any
	if d.Spec != nil {
		spec = kind.codec.read(d)
	}
	in.mistakes = append(in.mistakes, d.Mistakes()...)
	if !d.OK() {
		return
	}
	read := Object{Kind: kind, Name: d.Name, Cluster: d.cluster, Ended: endedIn(kind, root), Line: root.Line}
	if o, added := in.add(read, spec); added {
		d.warnOfEmptyFields(o)
	}
	for _, w := range d.warnings {
		in.Warnings = append(in.Warnings, Problem{in.path, w.Line, w.Reason})
	}
}

// endedIn returns [Object.Ended] for a document that "federator get" or "kubectl get" has printed.
func endedIn(kind *Kind, root *yaml.Node) string {
	for _, field := range []string{"reason", "phase"} {
		if n := yamlfile.ValueOf(yamlfile.ValueOf(root, "status"), field); n != nil && kind.codec.hasEnded(n.Value) {
			return n.Value
		}
	}
	return ""
}

// kindOf returns the kind of a document, or records why it has none.
func (in *input) kindOf(root *yaml.Node) (kind *Kind) {
	name, version := yamlfile.ValueOf(root, "kind"), yamlfile.ValueOf(root, "apiVersion")
	if name == nil {
		found := yamlfile.Describe(root)
		if root.Kind == yaml.MappingNode {
			found = "no kind"
		}
		in.fail(root.Line, "expected an object with apiVersion, kind, metadata and spec, found %s", found)
		return nil
	}
	// The aliases of the command line include "policy".
	if kind, err := in.Kinds.Lookup(name.Value); err == nil && version == nil && yamlfile.ValueOf(root, "name") != nil {
		in.fail(root.Line, `an object with only kind, name and spec is not accepted; write "apiVersion: %s", "kind: %s" and `+
			`"metadata: {namespace: NAMESPACE, name: NAME}", and the spec as in docs/reference/objects.md. To print the stored objects in that form, run: federator get %s -o yaml`,
			kind.APIVersion, kind.Name, kind.Plural)
		return nil
	}
	advice := ""
	if in.Kinds.isForKubernetes(root) {
		advice = skipAdvice
	}
	switch kind = in.Kinds.Named(name.Value); {
	case kind == nil:
		in.fail(name.Line, "kind: %s%s", in.Kinds.unknownKind(name.Value, yamlfile.Describe(name)), advice)
	case version == nil:
		in.fail(root.Line, "apiVersion: expected %s, found none", kind.APIVersion)
	case version.Value != kind.APIVersion && !slices.Contains(kind.OlderAPIVersions, version.Value):
		in.fail(version.Line, "apiVersion: expected %s, found %s%s", kind.APIVersion, yamlfile.Describe(version), advice)
	default:
		return kind
	}
	return nil
}

// add keeps a valid object, unless it repeats another or exceeds a limit.
func (in *input) add(o Object, spec any) (_ Object, added bool) {
	var err error
	if o.Spec, err = json.Marshal(spec); err != nil {
		in.fail(o.Line, "%s: %v", o, err)
		return o, false
	}
	o.File = in.path
	if o.Kind.PerCluster && o.Cluster == "" {
		o.Cluster = in.Cluster
	}
	key := strings.Join([]string{o.Kind.Name, o.Cluster, o.Name}, " ")
	namespace, _, hasNamespace := strings.Cut(o.Name, "/")
	switch first, repeated := in.seen[key]; {
	case repeated:
		in.fail(o.Line, "%s is defined twice; the first definition is at %s:%d", o, first.File, first.Line)
	case o.Kind.PerCluster && in.Cluster != "" && o.Cluster != in.Cluster:
		in.fail(o.Line, "%s: metadata.cluster is %q, but --cluster is %q", o, yamlfile.Clip(o.Cluster), in.Cluster)
	case hasNamespace && in.Namespace != "" && namespace != in.Namespace:
		in.fail(o.Line, "%s is in the namespace %q, but --namespace is %q", o, namespace, in.Namespace)
	case !o.Kind.PerCluster && len(o.Spec) > o.Kind.MaxSpec:
		in.fail(o.Line, "%s: the spec has %d bytes as JSON, and the limit is %d", o, len(o.Spec), o.Kind.MaxSpec)
	case in.full:
	case len(in.Objects) == MaxObjects || in.size+len(o.Spec) > MaxBytes:
		in.full = true
		in.fail(o.Line, "one command accepts at most %d objects and %d bytes of specs; split the input over several commands", MaxObjects, MaxBytes)
	default:
		if in.seen == nil {
			in.seen = map[string]Object{}
		}
		in.seen[key], in.size, in.Objects = o, in.size+len(o.Spec), append(in.Objects, o)
		return o, true
	}
	return o, false
}
