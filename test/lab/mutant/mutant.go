package mutant

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/federator/federator/test/support/fleet"
)

// Mutant is a deliberate mistake.
type Mutant struct {
	// Name is a word for file names and for people.
	Name string
	// File is the source file, relative to the root of the module, with slashes.
	File string
	// Old is in the file exactly once, and becomes New. That must do the same unless MUTATED is
	// true, and may call mutantOr(MUTATED, broken, sound).
	Old, New string
	// Why says what the mistake is, and who must notice.
	Why string
}

// ErrMoved means that a mutant no longer fits the source it edits.
var ErrMoved = errors.New("the mutant does not fit its source file any more")

// Edit returns the source with the mistake in it, or [ErrMoved].
func (m Mutant) Edit(source string) (string, error) {
	if m.Old == "" || m.Old == m.New {
		return "", fmt.Errorf("mutant %s: expected an old text, and a new one that differs", m.Name)
	}
	if n := strings.Count(source, m.Old); n != 1 {
		return "", fmt.Errorf("mutant %s: %w: expected the text %q exactly once in %s, found it %d times; update the mutant in test/lab/mutant to what the file says now",
			m.Name, ErrMoved, m.Old, m.File, n)
	}
	return strings.Replace(source, m.Old, strings.ReplaceAll(m.New, "MUTATED", fmt.Sprintf("mutated(%q)", m.Name)), 1), nil
}

// switches are added to each package that is edited.
const switches = `package %s

import "os"

func mutated(name string) bool {
	suffix, program := "/federator-"+name, os.Args[0]
	return len(program) >= len(suffix) && program[len(program)-len(suffix):] == suffix
}

func mutantOr[T any](mutated bool, broken, sound T) T {
	if mutated {
		return broken
	}
	return sound
}
`

// Sources returns the files of the module at root that differ with all mutants in them, by their paths.
func Sources(root string) (map[string]string, error) {
	sources := map[string]string{}
	for _, m := range All() {
		file := filepath.Join(root, filepath.FromSlash(m.File))
		if sources[file] == "" {
			source, err := os.ReadFile(file)
			if err != nil {
				return nil, fmt.Errorf("mutant %s: %w", m.Name, err)
			}
			sources[file] = string(source)
		}
		edited, err := m.Edit(sources[file])
		if err != nil {
			return nil, err
		}
		dir := filepath.Dir(file)
		sources[file], sources[filepath.Join(dir, "mutated.go")] = edited, fmt.Sprintf(switches, filepath.Base(dir))
	}
	return sources, nil
}

// overlay is the file that the go command reads; see go help build.
type overlay struct{ Replace map[string]string }

// building lets one build fill Go's cache for the others.
var building sync.Mutex

// Build builds federator from the module at root with the mistake in it, writes
// it and what the build needs into dir, and returns its path.
func Build(ctx context.Context, root, dir string, m Mutant) (string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return "", err
	}
	sources, err := Sources(root)
	if err != nil {
		return "", err
	}
	var errs []error
	stands := overlay{map[string]string{}}
	for file, source := range sources {
		stands.Replace[file] = filepath.Join(dir, fmt.Sprintf("edited-%d.go", len(stands.Replace)))
		errs = append(errs, os.WriteFile(stands.Replace[file], []byte(source), 0o600))
	}
	planFile, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "federator-"+m.Name)
	plan, err := json.Marshal(stands)
	if err := errors.Join(append(errs, err, os.WriteFile(planFile, plan, 0o600))...); err != nil {
		return "", fmt.Errorf("mutant %s: %w", m.Name, err)
	}
	building.Lock()
	defer building.Unlock()
	if err := fleet.Build(ctx, root, binary, "-overlay", planFile); err != nil {
		return "", fmt.Errorf("expected that the source with all mutants still compiles: %w", err)
	}
	return binary, nil
}
