package pod

import (
	"context"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog/kubenames"
)

// PublishGatewayTrust writes the gateways' environment variables, such as the pins of the roots, to the ConfigMap
// federator-gateway-trust, if they differ. Gateways can trust that ConfigMap, because anyone who may change it could also change
// the replicas' configuration.
func (p *Pod) PublishGatewayTrust(ctx context.Context, data map[string]string) error {
	config, err := p.Core.CoreV1().ConfigMaps(p.Self.Namespace).Get(ctx, kubenames.TrustConfigMap, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		config = &corev1.ConfigMap{Data: data, ObjectMeta: metav1.ObjectMeta{
			Name: kubenames.TrustConfigMap, Labels: map[string]string{"app.kubernetes.io/name": "federator-gateway"},
		}}
		_, err = p.Core.CoreV1().ConfigMaps(p.Self.Namespace).Create(ctx, config, metav1.CreateOptions{})
	case err == nil && !maps.Equal(config.Data, data):
		config.Data = data
		_, err = p.Core.CoreV1().ConfigMaps(p.Self.Namespace).Update(ctx, config, metav1.UpdateOptions{})
	}
	if err == nil || apierrors.IsAlreadyExists(err) || apierrors.IsConflict(err) { // another replica was faster
		return nil
	}
	return fmt.Errorf("write the ConfigMap %s: %w", kubenames.TrustConfigMap, err)
}
