package main

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestHelmRendersThePackedChart(t *testing.T) {
	helm, err := exec.LookPath(cmp.Or(os.Getenv("FEDERATOR_HELM"), "helm"))
	if err != nil && os.Getenv("FEDERATOR_HELM") == "" {
		t.Skip("set FEDERATOR_HELM to the path that make helm prints")
	}
	b := builder{source: "../..", out: t.TempDir(), version: "1.2.3"}
	if err := cmp.Or(err, b.writeChart()); err != nil {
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
