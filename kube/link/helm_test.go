package link

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestHelmInstallationIsRecognizedWithAndWithoutARelease(t *testing.T) {
	helm := map[string]string{managedBy: "Helm"}
	for want, meta := range map[string]metav1.ObjectMeta{
		"helm uninstall fed --kube-context west": {Labels: helm, Annotations: map[string]string{"meta.helm.sh/release-name": "fed"}},
		"delete the GitOps application":          {Labels: helm},
	} {
		f := Facts{Context: "west"}
		f.set(&appsv1.StatefulSet{ObjectMeta: meta})
		var l problemList
		if f.refuseHelmUninstall(&l); len(l.problems) != 1 || !strings.Contains(l.problems[0].GetAction(), want) {
			t.Errorf("got %v, want a fix with %q", l.problems, want)
		}
	}
}

func TestCommandsLeaveAHelmInstallationToHelm(t *testing.T) {
	for _, helm := range []bool{false, true} {
		f := member("east", "west")
		f.helm = helm
		unlink := unlinkState{region: "east", from: member("west", "east"), cluster: f}
		uninstall := unlink
		uninstall.uninstall = true
		for command, test := range map[string]struct {
			got  []string
			want string
		}{
			"install":           {codes(Obstacles(f)), "error helm"},
			"uninstall --force": {codes((&Uninstall{Force: true}).blockers(f, nil)), "error helm"},
			"uninstall --from":  {codes(uninstall.problems()), "error helm"},
			"unlink":            {codes(unlink.problems()), "warning helm"},
		} {
			if slices.Contains(test.got, test.want) != helm {
				t.Errorf("%s, with Helm %t: got %q", command, helm, test.got)
			}
		}
	}
}

func TestCheckSuggestsHelmToRepairAHelmInstallation(t *testing.T) {
	f := member("west")
	f.helm = true
	before := len(Examine(f))
	f.Disruptions, f.Definitions, f.Own, f.Region, f.Expose = false, nil, nil, "", "loadbalancer"
	problems := Examine(f)
	if before != 0 || len(problems) < 5 {
		t.Fatalf("got %d problems for an intact installation, and %q for a broken one", before, codes(problems))
	}
	for _, p := range problems {
		if !strings.Contains(p.GetAction(), "helm upgrade") {
			t.Errorf("%s suggests %q", p.GetCode(), p.GetAction())
		}
	}
}
