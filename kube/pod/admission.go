package pod

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/catalog/kubenames"
)

// The objects through which pods join. They are in the pods' namespace.
const (
	// InitName is the ConfigMap that tells the pod with ordinal 0 to create the trust domain.
	InitName = "federator-init"
	// TrustDomainKey and RecipientKey are its keys.
	TrustDomainKey = "trustDomain"
	RecipientKey   = "recoveryRecipient"
	// FoundedAnnotation marks that ConfigMap as used.
	FoundedAnnotation = "federator.dev/founded"

	// TokenKey is the key of the token in the Secret of [JoinSecret].
	TokenKey = "token"
	// ExpiresAnnotation holds the expiry time of the Secret's token (RFC 3339). Only Secrets
	// with this annotation are replaced when their token expires or is permanently refused.
	ExpiresAnnotation = "federator.dev/expires"

	// syncedSecret is a Secret with a token for the pod with ordinal 0, which another controller
	// copies from a secret store. It is never deleted, because that controller would restore it.
	syncedSecret = "federator-join"

	// WaitingLabel is on the ConfigMaps of pods that wait for a token.
	WaitingLabel = "federator.dev/waiting"
	// diskKey is the key of [Pod.DiskID] in those ConfigMaps.
	diskKey = "disk"
)

// JoinSecret is the name of the Secret with the token of a pod.
func JoinSecret(pod string) string { return "federator-join-" + pod }

// WaitingName is the name of the ConfigMap by which a pod says that it waits.
func WaitingName(pod string) string { return "federator-waiting-" + pod }

// Founding holds the parameters for creating a trust domain.
type Founding struct{ TrustDomain, RecoveryRecipient string }

// Founding returns the trust domain that this pod must create, or nil if it must join one. A
// used ConfigMap is ignored, so that a pod that loses its disk does not create a second trust
// domain with the same name. The ConfigMap is also ignored after the time in its key createBefore,
// and without that key.
func (p *Pod) Founding(ctx context.Context) (*Founding, error) {
	if _, ordinal, err := p.Self.Ordinal(); err != nil || ordinal != 0 {
		return nil, err
	}
	found, err := p.Core.CoreV1().ConfigMaps(p.Self.Namespace).Get(ctx, InitName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("ConfigMap %s: %w", InitName, err)
	}
	if found.Annotations[FoundedAnnotation] != "" {
		return nil, nil
	}
	expired, err := kubenames.FoundingExpired(found.Data, time.Now())
	if err != nil {
		return nil, fmt.Errorf("ConfigMap %s: %w", InitName, err)
	}
	if expired {
		return nil, nil
	}
	f := Founding{strings.TrimSpace(found.Data[TrustDomainKey]), strings.TrimSpace(found.Data[RecipientKey])}
	if f.TrustDomain == "" || f.RecoveryRecipient == "" {
		return nil, fmt.Errorf("ConfigMap %s: expected the keys %s and %s, found %d keys; "+
			"create the recipient with federator recovery-key FILE", InitName, TrustDomainKey, RecipientKey, len(found.Data))
	}
	return &f, nil
}

// Founded marks the init ConfigMap as used. It does nothing unless the pod has ordinal 0.
func (p *Pod) Founded(ctx context.Context) error {
	if _, ordinal, err := p.Self.Ordinal(); err != nil || ordinal != 0 {
		return err
	}
	found, err := p.Core.CoreV1().ConfigMaps(p.Self.Namespace).Get(ctx, InitName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || (err == nil && found.Annotations[FoundedAnnotation] != "") {
		return nil
	}
	if err == nil {
		found = found.DeepCopy()
		metav1.SetMetaDataAnnotation(&found.ObjectMeta, FoundedAnnotation, "true")
		_, err = p.Core.CoreV1().ConfigMaps(p.Self.Namespace).Update(ctx, found, metav1.UpdateOptions{})
	}
	if err != nil {
		return fmt.Errorf("record in ConfigMap %s that the trust domain was created: %w", InitName, err)
	}
	return nil
}

// Waiting announces in a ConfigMap that this pod has an empty disk and is waiting for a token.
// It replaces the ConfigMap of an earlier pod with the same name, or of an earlier disk.
func (p *Pod) Waiting(ctx context.Context) error {
	configMaps := p.Core.CoreV1().ConfigMaps(p.Self.Namespace)
	name := WaitingName(p.Self.Name)
	configMap, err := configMaps.Get(ctx, name, metav1.GetOptions{})
	if err == nil {
		owned := len(configMap.OwnerReferences) == 1 && string(configMap.OwnerReferences[0].UID) == p.Self.UID
		if owned && configMap.Data[diskKey] == p.DiskID {
			return nil
		}
		if err := configMaps.Delete(ctx, name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete ConfigMap %s of an earlier pod: %w", name, err)
		}
	} else if !apierrors.IsNotFound(err) {
		return fmt.Errorf("ConfigMap %s: %w", name, err)
	}
	_, err = configMaps.Create(ctx, &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{
			Name: name, Labels: map[string]string{WaitingLabel: "true"},
			OwnerReferences: []metav1.OwnerReference{ownedBy(p.Self.Name, p.Self.UID)},
		},
		Data: map[string]string{"pod": p.Self.Name, diskKey: p.DiskID, "for": "the Secret " + JoinSecret(p.Self.Name) + " with a join token"},
	}, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("ConfigMap %s: %w", name, err)
	}
	return nil
}

func ownedBy(pod, uid string) metav1.OwnerReference {
	return metav1.OwnerReference{APIVersion: "v1", Kind: "Pod", Name: pod, UID: types.UID(uid)}
}

// Admission is how a pod becomes a member: it either creates the trust domain or joins with a token.
type Admission struct {
	Founding *Founding
	Token    string
	// Replica is the name under which the pod joins. It is empty if the Secret leaves that to the pod.
	Replica string
	// secretUID is set if Discard may delete the token's Secret, which requires [ExpiresAnnotation].
	secretUID  types.UID
	secretName string
}

// SecretName returns the name of the Secret that holds the token.
func (a Admission) SecretName() string { return a.secretName }

// Admit waits until this pod has a token or may create the trust domain. waiting receives a
// description of what is missing. Errors of the API server are retried.
func (p *Pod) Admit(ctx context.Context, waiting func(string)) (Admission, error) {
	for {
		a, missing, err := p.admission(ctx)
		switch {
		case err != nil:
			waiting("the API server: " + err.Error())
		case missing == "":
			return a, nil
		default:
			waiting(missing)
		}
		if err := p.pause(ctx); err != nil {
			return Admission{}, err
		}
	}
}

// admission is one attempt of Admit. missing describes what the pod still waits for, or is "" if it is admitted.
func (p *Pod) admission(ctx context.Context) (a Admission, missing string, err error) {
	if a.Founding, err = p.Founding(ctx); err != nil || a.Founding != nil {
		return a, "", err
	}
	if err := p.Waiting(ctx); err != nil {
		return a, "", err
	}
	name := JoinSecret(p.Self.Name)
	secret, err := p.Core.CoreV1().Secrets(p.Self.Namespace).Get(ctx, name, metav1.GetOptions{})
	// The pod's own Secret comes first: after the loss of a disk, the single-use token in syncedSecret is already used.
	if _, ordinal, _ := p.Self.Ordinal(); apierrors.IsNotFound(err) && ordinal == 0 {
		if secret, err = p.Core.CoreV1().Secrets(p.Self.Namespace).Get(ctx, syncedSecret, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			name = syncedSecret
		}
	}
	switch {
	case apierrors.IsNotFound(err):
		return a, fmt.Sprintf("the Secret %s with a join token in its key %q; a running replica of this cluster creates it; "+
			"for the first pod, run federator join --context CLUSTER --to CLUSTER, or store a token in the Secret %s, "+
			"or create the ConfigMap %s to start a new trust domain, with tomorrow's date in its key createBefore", name, TokenKey, syncedSecret, InitName), nil
	case err != nil:
		return a, "", fmt.Errorf("the Secret %s: %w", name, err)
	case len(secret.Data[TokenKey]) == 0:
		return a, fmt.Sprintf("the key %q in Secret %s", TokenKey, name), nil
	}
	a.Token, a.secretName = strings.TrimSpace(string(secret.Data[TokenKey])), name
	a.Replica = strings.TrimSpace(string(secret.Data[kubenames.ReplicaKey]))
	if name != syncedSecret && secret.Annotations[ExpiresAnnotation] != "" {
		a.secretUID = secret.UID
	}
	return a, "", nil
}

// Discard deletes the Secret of a rejected token, so that a new one is created. It keeps a Secret without [ExpiresAnnotation].
func (p *Pod) Discard(ctx context.Context, a Admission) error {
	if a.secretUID == "" {
		return nil
	}
	name := JoinSecret(p.Self.Name)
	sameUID := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(a.secretUID))}
	return deleteError("Secret", name, p.Core.CoreV1().Secrets(p.Self.Namespace).Delete(ctx, name, sameUID))
}

// Settled deletes the used token and the waiting ConfigMap after the pod has joined.
func (p *Pod) Settled(ctx context.Context) error {
	err := p.Core.CoreV1().Secrets(p.Self.Namespace).Delete(ctx, JoinSecret(p.Self.Name), metav1.DeleteOptions{})
	configMapErr := p.Core.CoreV1().ConfigMaps(p.Self.Namespace).Delete(ctx, WaitingName(p.Self.Name), metav1.DeleteOptions{})
	return errors.Join(deleteError("Secret", JoinSecret(p.Self.Name), err), deleteError("ConfigMap", WaitingName(p.Self.Name), configMapErr))
}

func deleteError(kind, name string, err error) error {
	if err == nil || apierrors.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("delete %s %s: %w", kind, name, err)
}

// ScaledDown reports whether this pod is terminating because its StatefulSet was scaled down,
// as opposed to restarting. Scaling to zero pauses the region, and does not count.
func (p *Pod) ScaledDown(ctx context.Context) (bool, error) {
	set, ordinal, err := p.Self.Ordinal()
	if err != nil {
		return false, err
	}
	want, err := replicasOf(ctx, p.Core, p.Self.Namespace, set)
	return err == nil && want > 0 && ordinal >= want, err
}
