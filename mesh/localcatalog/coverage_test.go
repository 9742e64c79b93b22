package localcatalog

import (
	"fmt"
	"testing"

	"github.com/federator/federator/dataplane/sidecar"
)

func TestCoverageNamesThePodsThatCouldHaveASidecar(t *testing.T) {
	w := newWorld()
	for name, p := range map[sidecar.PodName]Pod{
		{Namespace: "bank", Name: "meshed"}:  {Sidecar: true},
		{Namespace: "shop", Name: "meshed"}:  {Sidecar: true},
		{Namespace: "shop", Name: "bare"}:    {},
		{Namespace: "shop", Name: "on-node"}: {HostNetwork: true},
		{Namespace: "shop", Name: "leaving"}: {Terminating: true},
	} {
		p.PodName = name
		w.SetPod(p)
	}
	found := ""
	for _, n := range w.Coverage() {
		found += fmt.Sprint(*n)
	}
	if want := "{shop 1 [bare]}{bank 1 []}"; found != want {
		t.Errorf("expected %s, found %s", want, found)
	}
}
