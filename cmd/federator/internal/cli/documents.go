package cli

import (
	"encoding/json"
	"fmt"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/source/file"
)

// Applied is the result of applying one document.
type Applied struct {
	Name     string   `json:"name"`
	Action   string   `json:"action"`
	Warnings []string `json:"warnings,omitempty"`
}

// PrintApplied prints one line for each applied document, followed by its warnings. plural is the key of the JSON list.
func (a *App) PrintApplied(kind, plural string, results []Applied) error {
	if a.MachineReadable() {
		return a.PrintData(map[string]any{plural: results})
	}
	for _, result := range results {
		fmt.Fprintf(a.Out, "%s %s %s\n", kind, result.Name, result.Action)
		for _, w := range result.Warnings {
			fmt.Fprintf(a.Out, "  warning: %s\n", output.Sanitize(w))
		}
	}
	return nil
}

// PrintDocument prints an object in the format that apply accepts.
func (a *App) PrintDocument(kind, name string, spec []byte) error {
	document := map[string]any{"kind": kind, "name": name, "spec": json.RawMessage(spec)}
	if a.MachineReadable() {
		return a.PrintData(document)
	}
	b, err := yaml.Marshal(document)
	if err != nil {
		return err
	}
	_, err = a.Out.Write(b)
	return err
}

// warningsOf returns the warnings that "federator apply" would print for a valid file.
func warningsOf(path string, data []byte) (warnings []string) {
	loader := kinds.Loader{Kinds: builtin.Kinds()}
	loader.Load(path, data, file.Beside(path))
	for _, w := range loader.Warnings {
		warnings = append(warnings, output.Sanitize(w.String()))
	}
	return warnings
}

// ReadDocuments reads and parses a file of documents, and prints the warnings about it.
func ReadDocuments[T any](a *App, path string, parse func([]byte) ([]T, error)) ([]T, error) {
	data, err := a.ReadFile(path)
	if err != nil {
		return nil, err
	}
	documents, err := parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, w := range warningsOf(path, data) {
		fmt.Fprintf(a.Err, "warning: %s\n", output.Sanitize(w))
	}
	return documents, nil
}
