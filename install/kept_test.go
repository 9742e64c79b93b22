package install

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/api/pb"
)

// afterHelmUninstall returns a cluster in which only the namespace, the Lease and a volume remain.
func afterHelmUninstall(t *testing.T) *Facts {
	c, core := fakeCluster(t)
	in := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name, Namespace: c.Namespace} }
	add(t, core, &corev1.PersistentVolumeClaim{
		ObjectMeta: in("data-federator-0"),
		Spec:       corev1.PersistentVolumeClaimSpec{StorageClassName: new("slow")},
	},
		&corev1.PersistentVolumeClaim{ObjectMeta: in("data-other-0")}, lease(c.Namespace))
	if err := core.AppsV1().StatefulSets(c.Namespace).Delete(t.Context(), "federator", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	return new(Look(t.Context(), c, ToInstall))
}

// helm uninstall leaves a volume of the class "slow", on which a replica would resume its old region. An installation that
// asks for a new trust domain or for other storage is refused. One that resumes the region gets a warning.
func TestKeptVolumesAreNotTakenForANewInstallation(t *testing.T) {
	const region, clusterName, noTrustDomain, noKey = "a", "a", "", ""
	f := afterHelmUninstall(t)
	if err := MayInstall(f, region, clusterName, "new.example", noKey); err == nil || !strings.Contains(err.Error(), "federator uninstall --context c --force") {
		t.Errorf("a new trust domain: got %v, want the advice to uninstall first", err)
	}
	if err := MayInstall(f, region, clusterName, noTrustDomain, noKey); err != nil || !strings.Contains(strings.Join(codes(Obstacles(f)), ","), "warning kept-volumes") {
		t.Errorf("resuming: got %v and %q, want no error and a kept-volumes warning", err, codes(Obstacles(f)))
	}
	claims := func(class *string) []corev1.PersistentVolumeClaim {
		return []corev1.PersistentVolumeClaim{{Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: class}}}
	}
	for name, tt := range map[string]struct {
		claims  []corev1.PersistentVolumeClaim
		refused bool
	}{
		"the default class": {claims(nil), false},
		"the same class":    {claims(new("slow")), false},
		"another class":     {claims(new("fast")), true},
		"--ephemeral":       {nil, true},
	} {
		var l problemList
		f.examineKeptVolumes(&l, tt.claims)
		if (len(l.problems) > 0) != tt.refused {
			t.Errorf("%s: got %v, want a refusal: %t", name, l.problems, tt.refused)
		}
	}
	f.Ran = false // no replica has ever joined on these volumes
	if MayInstall(f, region, clusterName, "new.example", noKey) != nil {
		t.Error("the empty volumes of pods that never joined were refused")
	}
}

// The replicas' volumes hold region a and cluster a-1 of acme.example. Each case configures something else. Its key is a part
// of the expected error, mostly the flags that would match the volumes.
func TestSettingsThatVolumesOverrideAreReported(t *testing.T) {
	for want, change := range map[string]func(*Facts){
		// Founding is the trust domain that the installation is configured to create.
		"new.example was not created": func(f *Facts) { f.Founding = "new.example" },
		"--region a --cluster a-1":    func(f *Facts) { f.Region, f.Cluster = "b", "b" },
		"--network old": func(f *Facts) {
			f.Network = "new"
			f.NoGateway = true
			f.Agent.Topology = &pb.TopologyStatus{Network: "old"}
			f.Agent.Self.Network = "old"
		},
	} {
		f := member("a")
		if err := f.overriddenByVolumes(); err != nil {
			t.Fatal(err)
		}
		change(f)
		if err := f.overriddenByVolumes(); err == nil || !strings.Contains(err.Error(), want) ||
			!strings.Contains(strings.Join(codes(Examine(f)), ","), "kept-volumes") {
			t.Errorf("expected %q, found %v and the problems %q", want, err, codes(Examine(f)))
		}
		// Installing again with the names on the volumes, and without a trust domain, must be allowed.
		const noTrustDomain, noKey = "", ""
		if err := MayInstall(f, "a", "a-1", noTrustDomain, noKey); err != nil {
			t.Errorf("%s: the remedy is refused: %v", want, err)
		}
	}
}

// A replica that has just joined reports its network gcp in Self, while Topology, which comes from its catalog, still says
// "default". That must not be mistaken for old volumes that override the configured network.
func TestReplicaThatHasNotPublishedItsNetworkAgreesWithItsInstallation(t *testing.T) {
	f := member("a")
	f.Network = "gcp"
	f.Agent.Self.Network = "gcp"
	f.Agent.Topology = &pb.TopologyStatus{Network: "default"}
	if err := f.overriddenByVolumes(); err != nil {
		t.Error(err)
	}
}
