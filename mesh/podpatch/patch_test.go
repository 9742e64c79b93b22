package podpatch

import (
	"fmt"
	"strings"
	"testing"

	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog/kubenames"
)

func TestWorkloadsAreNamedAsForKubectl(t *testing.T) {
	for written, want := range map[string]string{
		"web": "Deployment shop/web", "deployment.apps/web": "Deployment shop/web", "sts/db": "StatefulSet shop/db", "DaemonSets/log": "DaemonSet shop/log",
		"shop/web": "with -n", "deploy/": "expected the NAME", "": "expected the NAME",
	} {
		if found := fmt.Sprint(Named("shop", written)); !strings.Contains(found, want) {
			t.Errorf("%q: expected %q, found %s", written, want, found)
		}
	}
}

func TestWhatAWorkloadHasOfItsOwnIsNamedAndKept(t *testing.T) {
	const own = "{name: a, env: [{name: GRPC_XDS_BOOTSTRAP, value: /etc/b.json}]}"
	for _, tt := range []struct{ containers, chosen, want string }{
		{own, "", "container a of Deployment shop/web already sets an xDS bootstrap"},
		{own + ", {name: b}", "b", "<nil>"},
		{"{name: a}, {name: b}", "c", `no container "c"; it has a, b`},
		{"{name: a, volumeMounts: [{name: svid, mountPath: /run/svid/}]}", "", "is already the mount path of the volume svid"},
		{"{name: a, livenessProbe: {grpc: {port: 1}}}", "", "container a has a gRPC probe"},
		{"{name: a}", "", "the service account default"},
	} {
		w, _ := Named("shop", "web")
		if err := yaml.Unmarshal([]byte("["+tt.containers+"]"), &w.template.Spec.Containers); err != nil {
			t.Fatal(err)
		}
		a := &Addition{GRPC: true, Containers: strings.Fields(tt.chosen)}
		if found := fmt.Sprint(w.checkConflicts(a), w.Notes(a)); !strings.Contains(found, tt.want) {
			t.Errorf("%s: expected %q, found %s", tt.containers, tt.want, found)
		}
	}
}

func TestAnExportKeepsTheAccountsOfOtherWorkloads(t *testing.T) {
	w := &Workload{}
	w.template.Spec.ServiceAccountName = "web"
	for before, want := range map[string]string{"": "web", "web": "web", "canary, old": "canary,old,web"} {
		export := &mcs.ServiceExport{}
		export.Annotations = map[string]string{kubenames.IdentitiesAnnotation: before}
		if found := fmt.Sprint(w.offer(export)); !strings.Contains(found, "identities:"+want+"]") {
			t.Errorf("%q: expected %q, found %s", before, want, found)
		}
	}
}

func TestAnotherBootstrapIsAnotherConfigMap(t *testing.T) {
	name := func(bootstrap string) string {
		return (&Workload{Name: "web"}).configMapName(&Addition{Files: map[string]string{BootstrapFile: bootstrap, "other": ""}})
	}
	if one, again, other := name("a"), name("a"), name("b"); one != again || one == other || len(one) != len("federator-web-12345678") {
		t.Errorf("found %s, %s and %s", one, again, other)
	}
}
