package provisioner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/secretreport"
)

// retryAfter is how long a Gateway whose objects could not be written is left alone, unless it changes.
const retryAfter = 5 * time.Second

// provisioner gives each Gateway its objects. One goroutine uses it.
type provisioner struct {
	*Controller
	accounts    managed[*corev1.ServiceAccount]
	configMaps  managed[*corev1.ConfigMap]
	services    managed[*corev1.Service]
	deployments managed[*appsv1.Deployment]

	states   map[compile.Key]*secretreport.State
	failures map[types.UID]failure
}

// failure is the last attempt to write the objects of one generation of a Gateway.
type failure struct {
	generation int64
	at         time.Time
	err        error
}

// newProvisioner takes the informers of the objects with the controller's label, and that of all ConfigMaps.
func newProvisioner(c *Controller, own informers.SharedInformerFactory, configMaps cache.SharedIndexInformer) *provisioner {
	core := c.Core.CoreV1()
	return &provisioner{
		Controller: c,
		accounts: managed[*corev1.ServiceAccount]{
			kind: "ServiceAccount", informer: own.Core().V1().ServiceAccounts().Informer(), assign: assignAccount,
			client: func(namespace string) client[*corev1.ServiceAccount] { return core.ServiceAccounts(namespace) },
		},
		configMaps: managed[*corev1.ConfigMap]{
			kind: "ConfigMap", informer: configMaps, assign: assignConfigMap,
			client: func(namespace string) client[*corev1.ConfigMap] { return core.ConfigMaps(namespace) },
		},
		services: managed[*corev1.Service]{
			kind: "Service", informer: own.Core().V1().Services().Informer(), assign: assignService,
			client: func(namespace string) client[*corev1.Service] { return core.Services(namespace) },
		},
		deployments: managed[*appsv1.Deployment]{
			kind: "Deployment", informer: own.Apps().V1().Deployments().Informer(), prepare: prepareDeployment, assign: assignDeployment,
			client: func(namespace string) client[*appsv1.Deployment] { return c.Core.AppsV1().Deployments(namespace) },
		},
	}
}

// decode returns the latest version of an object of the Gateway API, or nil.
func decode[T any](c *Controller, kind traffic.Kind, name traffic.Name) *T {
	object := c.feed.Object(compile.Key{Kind: kind, Name: name})
	typed := new(T)
	if object == nil || runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, typed) != nil { // the feed logs that
		return nil
	}
	return typed
}

func (p *provisioner) classOf(g *gateway.Gateway) *gateway.GatewayClass {
	return decode[gateway.GatewayClass](p.Controller, compile.GatewayClass, traffic.Name{Name: string(g.Spec.GatewayClassName)})
}

func isOurs(class *gateway.GatewayClass) bool {
	return class != nil && class.Spec.ControllerName == ingress.ControllerName
}

// reconcile makes one pass over all Gateways, and publishes their states.
func (p *provisioner) reconcile(ctx context.Context) error {
	states := map[compile.Key]*secretreport.State{}
	failures := map[types.UID]failure{}
	put := func(key compile.Key, state secretreport.State) {
		states[key] = &state
		if reflect.DeepEqual(states[key], p.states[key]) {
			states[key] = p.states[key]
		}
	}
	for _, key := range p.feed.Keys(compile.GatewayClass) {
		class := decode[gateway.GatewayClass](p.Controller, key.Kind, key.Name)
		if !isOurs(class) {
			continue
		}
		if _, err := p.classParameters(class); err != nil {
			put(key, secretreport.State{UID: class.UID, Deployment: invalidParameters(err)})
		}
	}
	for _, key := range p.feed.Keys(compile.Gateway) {
		g := decode[gateway.Gateway](p.Controller, key.Kind, key.Name)
		if g != nil && g.DeletionTimestamp == nil && isOurs(p.classOf(g)) {
			put(key, secretreport.State{UID: g.UID, Deployment: p.provision(ctx, g, failures)})
		}
	}
	p.states, p.failures = states, failures
	p.Report.SetStates(states)
	return errors.Join(
		p.ensureClass(ctx),
		p.deployments.prune(ctx, p.handedOver), p.services.prune(ctx, p.handedOver),
		p.configMaps.prune(ctx, p.handedOver), p.accounts.prune(ctx, p.handedOver))
}

func invalidParameters(err error) compile.Deployment {
	return compile.Deployment{Reason: gateway.GatewayReasonInvalidParameters, Message: err.Error()}
}

// provision writes the objects of a Gateway, and records a failure. While the Gateway is invalid, they stay as they are.
func (p *provisioner) provision(ctx context.Context, g *gateway.Gateway, failures map[types.UID]failure) compile.Deployment {
	unchanged := func(state compile.Deployment) compile.Deployment {
		state.Addresses = p.existingAddresses(g)
		return state
	}
	params, err := p.parametersOf(g)
	if err != nil {
		return unchanged(invalidParameters(err))
	}
	accepted := p.store.Gateway(traffic.Name{Namespace: g.Namespace, Name: g.Name})
	trust := p.configMap(p.Namespace, TrustConfigMap)
	if accepted == nil || len(accepted.PortNumbers) == 0 || trust == nil {
		return unchanged(compile.Deployment{Reason: gateway.GatewayReasonPending, Message: "the Gateway gets pods when it has a valid listener"})
	}
	last := p.failures[g.UID]
	if last.generation != g.Generation || time.Since(last.at) >= retryAfter {
		b := &blueprint{gateway: g, ports: accepted.PortNumbers, parameters: params, image: p.Image, envoyImage: p.EnvoyImage, trust: trust.Data}
		b.openShift = p.OpenShift
		state, err := p.write(ctx, b)
		if err == nil {
			return state
		}
		// The cache was behind, and its next event starts another pass.
		if previous := p.states[keyOf(g)]; apierrors.IsConflict(err) && previous != nil && previous.UID == g.UID {
			return previous.Deployment
		}
		if last.err == nil || last.err.Error() != err.Error() {
			p.Log.Warn("could not provision a Gateway; retrying", "gateway", keyOf(g).Name, "error", err)
		}
		last = failure{g.Generation, time.Now(), err}
	}
	failures[g.UID] = last
	return unchanged(compile.Deployment{Reason: gateway.GatewayReasonNoResources, Message: last.err.Error()})
}

func keyOf(g *gateway.Gateway) compile.Key {
	return compile.Key{Kind: compile.Gateway, Name: traffic.Name{Namespace: g.Namespace, Name: g.Name}}
}

// write begins with the service account: pods must not run as one that has another owner, and so other permissions.
func (p *provisioner) write(ctx context.Context, b *blueprint) (state compile.Deployment, err error) {
	if ingress.Account(b.gateway.Name) == catalog.GatewayAccount {
		return state, fmt.Errorf("the service account %s is reserved for the gateways between networks; rename the Gateway", catalog.GatewayAccount)
	}
	if _, err := p.accounts.ensure(ctx, b.account()); err != nil {
		return state, err
	}
	if _, err := p.configMaps.ensure(ctx, b.configMap()); err != nil {
		return state, err
	}
	deployment, err := p.deployments.ensure(ctx, b.deployment())
	if err != nil {
		return state, err
	}
	service, err := p.services.ensure(ctx, b.service())
	if err != nil {
		return state, err
	}
	state = stateOf(b.staticAddresses(), service, deployment)
	// DNS records follow the status, so an address first appears there when it works. After that it stays.
	if deployment.Status.AvailableReplicas == 0 && len(b.gateway.Status.Addresses) == 0 {
		state.Addresses = nil
	}
	return state, nil
}

func (p *provisioner) existingAddresses(g *gateway.Gateway) []string {
	cached, _, _ := p.services.informer.GetStore().GetByKey(g.Namespace + "/" + objectName(g.Name)) // a cache does not fail
	if service, ok := cached.(*corev1.Service); ok && metav1.IsControlledBy(service, g) {
		return addressesOf(service)
	}
	return nil
}

// handedOver reports whether an object's Gateway now belongs to another controller. If only its class is missing, it keeps
// its load balancer. The garbage collector deletes the objects of a deleted Gateway.
func (p *provisioner) handedOver(o metav1.Object) bool {
	owner := metav1.GetControllerOfNoCopy(o)
	if owner == nil {
		return false
	}
	g := decode[gateway.Gateway](p.Controller, compile.Gateway, traffic.Name{Namespace: o.GetNamespace(), Name: owner.Name})
	if g == nil || g.UID != owner.UID {
		return false
	}
	class := p.classOf(g)
	return class != nil && !isOurs(class)
}

func (p *provisioner) configMap(namespace, name string) *corev1.ConfigMap {
	cached, _, _ := p.configMaps.informer.GetStore().GetByKey(namespace + "/" + name) // a cache does not fail
	config, _ := cached.(*corev1.ConfigMap)
	return config
}

func (p *provisioner) classParameters(class *gateway.GatewayClass) (parameters, error) {
	params := defaultParameters()
	ref := class.Spec.ParametersRef
	if ref == nil {
		return params, nil
	}
	namespace := string(*cmp.Or(ref.Namespace, new(gateway.Namespace(p.Namespace))))
	err := p.readParameters(&params, ref.Group, ref.Kind, namespace, ref.Name)
	return params, err
}

func (p *provisioner) parametersOf(g *gateway.Gateway) (parameters, error) {
	class := p.classOf(g)
	if class == nil {
		return parameters{}, fmt.Errorf("GatewayClass %s does not exist", g.Spec.GatewayClassName)
	}
	params, err := p.classParameters(class)
	if err != nil {
		return params, fmt.Errorf("GatewayClass %s: %w", class.Name, err)
	}
	if infrastructure := g.Spec.Infrastructure; infrastructure != nil && infrastructure.ParametersRef != nil {
		ref := infrastructure.ParametersRef
		err = p.readParameters(&params, ref.Group, ref.Kind, g.Namespace, ref.Name)
	}
	return params, err
}

func (p *provisioner) readParameters(into *parameters, group gateway.Group, kind gateway.Kind, namespace, name string) error {
	if group != "" || kind != "ConfigMap" {
		return fmt.Errorf(`parametersRef: expected the kind ConfigMap of the group "", found %s of %q`, kind, group)
	}
	config := p.configMap(namespace, name)
	if config == nil {
		return fmt.Errorf("parametersRef: ConfigMap %s/%s does not exist", namespace, name)
	}
	if err := into.read(config.Data); err != nil {
		return fmt.Errorf("ConfigMap %s/%s: %w", namespace, name, err)
	}
	return nil
}
