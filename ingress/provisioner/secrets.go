package provisioner

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/secretreport"
)

const (
	// linger is how long a Secret stays in the report after its last reference, which a replica may not have seen end yet.
	linger = 10 * time.Second
	// maxNamespaceBytes limits the Secrets of one namespace in the report, and so in the memory of the replicas.
	maxNamespaceBytes = 16 << 20
)

// secretReader puts the Secrets that may be used into the report. It watches only the versions of all other Secrets.
// One goroutine uses it.
type secretReader struct {
	*Controller
	versions cache.Store
	read     map[traffic.Name]readSecret
	complete bool
}

type readSecret struct {
	// secret is nil if it exceeds the limit.
	secret   *compile.Secret
	version  string
	wantedAt time.Time
}

// reconcile reads the Secrets that have changed. One that cannot be read keeps its last content.
func (r *secretReader) reconcile(ctx context.Context) error {
	now := time.Now()
	var errs []error
	for _, name := range r.source.Secrets() {
		errs = append(errs, r.refresh(ctx, name, now))
	}
	secrets := map[traffic.Name]*compile.Secret{}
	for name, entry := range r.read {
		if now.Sub(entry.wantedAt) > linger {
			r.forget(name)
		} else if entry.secret != nil {
			secrets[name] = entry.secret
		}
	}
	err := errors.Join(errs...)
	// A first report that lacked a Secret would remove it from the replicas.
	r.complete = r.complete || err == nil
	if r.complete {
		r.Report.SetSecrets(secrets)
	}
	return err
}

func (r *secretReader) forget(name traffic.Name) {
	if _, known := r.read[name]; known {
		delete(r.read, name)
		r.source.SetSecret(name, nil)
	}
}

func (r *secretReader) refresh(ctx context.Context, name traffic.Name, now time.Time) error {
	cached, exists, _ := r.versions.GetByKey(name.String()) // a cache does not fail
	if !exists {
		r.forget(name)
		return nil
	}
	version := cached.(metav1.Object).GetResourceVersion()
	entry, known := r.read[name]
	entry.wantedAt = now
	if known {
		r.read[name] = entry
	}
	if known && entry.version == version {
		return nil
	}
	secret, err := r.Core.CoreV1().Secrets(name.Namespace).Get(ctx, name.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		r.forget(name)
		return nil
	}
	if err != nil {
		return fmt.Errorf("read Secret %s: %w", name, err)
	}
	entry.secret = usablePart(secret)
	entry.version = version
	if size := sizeOf(entry.secret); size > secretreport.MaxSecretBytes || r.othersOf(name)+size > maxNamespaceBytes {
		r.Log.Warn("a Secret counts as missing, because it is too large, alone or with the others that Gateways use in its namespace",
			"secret", name, "limit", secretreport.MaxSecretBytes, "namespace_limit", maxNamespaceBytes)
		entry.secret = nil
	}
	r.read[name] = entry
	r.source.SetSecret(name, entry.secret)
	return nil
}

// usablePart keeps all entries of an opaque Secret, which may be API keys, and only the key pair of any other type.
func usablePart(secret *corev1.Secret) *compile.Secret {
	if secret.Type != corev1.SecretTypeOpaque {
		maps.DeleteFunc(secret.Data, func(key string, _ []byte) bool { return key != corev1.TLSCertKey && key != corev1.TLSPrivateKeyKey })
	}
	return &compile.Secret{Type: string(secret.Type), Data: secret.Data}
}

// othersOf returns the size of the other Secrets of a namespace.
func (r *secretReader) othersOf(name traffic.Name) (size int) {
	for other, entry := range r.read {
		if other.Namespace == name.Namespace && other != name && entry.secret != nil {
			size += sizeOf(entry.secret)
		}
	}
	return size
}

func sizeOf(secret *compile.Secret) (size int) {
	for key, value := range secret.Data {
		size += len(key) + len(value) + len(`"":"",`)
	}
	return size
}
