package install

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/kube/laptop"
)

const (
	// claimPrefix and a pod's name make the name of its PersistentVolumeClaim.
	claimPrefix = "data-"
	// noProvisioner is the provisioner of a class whose volumes are created by hand.
	noProvisioner = "kubernetes.io/no-provisioner"
)

// examineStorage reports, before an installation, that the replicas' disks can be neither provisioned nor found.
func (t *installTarget) examineStorage(ctx context.Context, c *laptop.Cluster, l *problemList) {
	if len(t.set.Spec.VolumeClaimTemplates) == 0 {
		return
	}
	classes, err := c.Core.StorageV1().StorageClasses().List(ctx, metav1.ListOptions{})
	if err != nil {
		return
	}
	claim := &t.set.Spec.VolumeClaimTemplates[0].Spec
	name, class := classOf(claim, classes.Items)
	if class != nil && class.Provisioner != noProvisioner {
		return
	}
	missing, known := t.missingVolumes(ctx, c, name, claim)
	if !known || missing <= 0 {
		return
	}
	found := fmt.Sprintf("StorageClass %s provisions no volumes, and %d too few of its PersistentVolumes are available", name, missing)
	switch {
	case name == "":
		found = "the cluster has no default StorageClass"
	case class == nil:
		found = "the cluster has no StorageClass " + name
	}
	action := "create a StorageClass or PersistentVolumes"
	var others []string
	for _, other := range classes.Items {
		if other.Name != name {
			others = append(others, other.Name)
		}
	}
	if len(others) > 0 {
		action = "pass --storage-class with one of " + strings.Join(others, ", ") + ", or " + action
	}
	l.note(severe, codeStorage, fmt.Sprintf("a disk for each of %d replicas", t.replicas), found, action+skipCheckHint)
}

// classOf returns the class that a claim gets. A missing class is nil, and a missing default class also has no name.
func classOf(claim *corev1.PersistentVolumeClaimSpec, classes []storagev1.StorageClass) (string, *storagev1.StorageClass) {
	i := slices.IndexFunc(classes, func(c storagev1.StorageClass) bool {
		if claim.StorageClassName != nil {
			return c.Name == *claim.StorageClassName
		}
		return c.Annotations["storageclass.kubernetes.io/is-default-class"] == "true" || c.Annotations["storageclass.beta.kubernetes.io/is-default-class"] == "true"
	})
	switch {
	case i >= 0:
		return classes[i].Name, &classes[i]
	case claim.StorageClassName != nil:
		return *claim.StorageClassName, nil
	}
	return "", nil
}

// missingVolumes counts the replicas for which there is neither a bound claim nor an available volume.
func (t *installTarget) missingVolumes(ctx context.Context, c *laptop.Cluster, class string, claim *corev1.PersistentVolumeClaimSpec) (missing int, known bool) {
	volumes, err := c.Core.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return 0, false
	}
	missing = t.replicas
	for _, v := range volumes.Items {
		ref := v.Spec.ClaimRef
		fits := v.Spec.StorageClassName == class && v.Spec.Capacity.Storage().Cmp(*claim.Resources.Requests.Storage()) >= 0
		claimedByReplica := false
		if ref != nil && ref.Namespace == c.Namespace && v.Status.Phase != corev1.VolumeReleased {
			ordinal := laptop.Ordinal(strings.TrimPrefix(ref.Name, claimPrefix))
			claimedByReplica = ordinal >= 0 && ordinal < t.replicas
		}
		if claimedByReplica || (ref == nil && fits) {
			missing--
		}
	}
	return missing, true
}
