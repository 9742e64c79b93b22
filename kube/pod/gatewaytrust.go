package pod

import (
	"context"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// gatewayTrustName is the ConfigMap with which the gateways' pods find and verify the replicas.
const gatewayTrustName = "federator-gateway-trust"

// PublishGatewayTrust makes the ConfigMap federator-gateway-trust hold the given environment
// variables. It writes only if they differ. The API server is the trusted channel: whoever may
// change the ConfigMap may also change the replicas' configuration.
func (p *Pod) PublishGatewayTrust(ctx context.Context, data map[string]string) error {
	config, err := p.Core.CoreV1().ConfigMaps(p.Self.Namespace).Get(ctx, gatewayTrustName, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		config = &corev1.ConfigMap{Data: data, ObjectMeta: metav1.ObjectMeta{
			Name: gatewayTrustName, Labels: map[string]string{"app.kubernetes.io/name": "federator-gateway"},
		}}
		_, err = p.Core.CoreV1().ConfigMaps(p.Self.Namespace).Create(ctx, config, metav1.CreateOptions{})
	case err == nil && !maps.Equal(config.Data, data):
		config.Data = data
		_, err = p.Core.CoreV1().ConfigMaps(p.Self.Namespace).Update(ctx, config, metav1.UpdateOptions{})
	}
	if err == nil || apierrors.IsAlreadyExists(err) || apierrors.IsConflict(err) { // another replica was faster
		return nil
	}
	return fmt.Errorf("write the ConfigMap %s: %w", gatewayTrustName, err)
}
