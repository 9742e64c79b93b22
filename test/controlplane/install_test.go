//go:build e2e && linux

package controlplane

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProgramsThatCannotBeInstalledAreBuilt(t *testing.T) {
	set := toolset{module: "kubernetes", released: []string{"kubernetes-client=1"}, programs: []string{"kubectl"}}
	for _, tt := range []struct {
		name, script, says string
		released           []string
		built              bool
	}{
		{"no installer", "", "is not installed", set.released, true},
		{"no package", "echo no such package; exit 1", "no such package", set.released, true},
		{"a package without the program", "exit 0", "kubectl: no such file", set.released, true},
		{"nothing released", "exit 1", "", nil, true},
		{"all there", `while [ "$1" != --prefix ]; do shift; done; mkdir -p "$2/bin" && echo kubectl > "$2/bin/kubectl"`, "", set.released, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bin, dir := t.TempDir(), t.TempDir()
			if tt.script != "" {
				if err := os.WriteFile(filepath.Join(bin, installer), []byte("#!/bin/sh\n"+tt.script+"\n"), 0o755); err != nil {
					t.Fatal(err)
				}
				bin += ":" + os.Getenv("PATH")
			}
			t.Setenv("PATH", bin)
			set.released = tt.released
			var told strings.Builder
			if err := set.install(t.Context(), dir, &told); errors.Is(err, errNotInstalled) != tt.built || err != nil && !tt.built {
				t.Errorf("expected built %t, found %v", tt.built, err)
			}
			if !strings.Contains(told.String(), tt.says) || tt.says == "" && told.Len() > 0 {
				t.Errorf("expected %q to be told, found %q", tt.says, told.String())
			}
			text, err := os.ReadFile(filepath.Join(dir, "kubectl"))
			if !tt.built && (err != nil || string(text) != "kubectl\n") {
				t.Errorf("expected the program under its name, found %q, %v", text, err)
			}
		})
	}
}
