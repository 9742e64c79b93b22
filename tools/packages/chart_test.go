package main

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestHelmRendersThePackedChart(t *testing.T) {
	// This module cannot import test/support/installed.
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
	installed, _ := filepath.Glob(filepath.Join(cache, "federator", "helm-*", "bin", "helm"))
	if len(installed) == 0 {
		t.Skip(`Helm is not installed: run "make tools"`)
	}
	helm := installed[len(installed)-1]
	b := builder{source: "../..", out: t.TempDir(), version: "1.2.3"}
	if err := b.writeChart(); err != nil {
		t.Fatal(err)
	}
	out, err := output(t.Context(), ".", nil, helm, "template", filepath.Join(b.out, b.written[0]), "--kube-version", "1.34.0", "--set", "region=west")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"helm.sh/chart: federator-1.2.3\n", "kind: StatefulSet", "name: drills.federator.dev"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the output of helm template lacks %q", want)
		}
	}
}
