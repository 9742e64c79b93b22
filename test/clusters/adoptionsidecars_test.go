//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

const meshedNamespace = "meshed"

// sidecarsKeepMTLS calls a kept name from three pods. Once its port is strict, only mTLS with the allowed identity explains an
// answer. The name is left in the full form.
func (a *adoption) sidecarsKeepMTLS() {
	s := &shop{a.T, a.federation, meshedNamespace}
	here := a.west.injectedSpace(a.T, s.namespace)
	a.central.injectedSpace(a.T, s.namespace)
	for _, c := range a.clusters {
		s.run(c, "web", 1)
	}
	s.apply(a.central, "{apiVersion: federator.dev/v1alpha1, kind: ResolutionPolicy, metadata: {name: web}, spec: {service: web, ramp: 1s}}")
	const allowed, other, plain = "allowed", "other", "plain"
	for _, name := range []string{allowed, other, plain} {
		a.inCluster(a.west, "create", "serviceaccount", name, "-n", s.namespace)
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: controlplane.SteadyWorkloadSpec()}
		pod.Spec.ServiceAccountName = name
		if name == plain {
			pod.Labels = map[string]string{inject.InjectLabel: inject.Disabled}
		}
		_, err := a.west.Core.CoreV1().Pods(s.namespace).Create(a.Context(), pod, metav1.CreateOptions{})
		must.OK(a.T, err)
	}
	for _, c := range a.clusters {
		s.succeeds("also leads to other clusters", "export web --keep-name -n "+s.namespace+" --context "+c.context)
	}
	// expect waits until many calls in a row reach a cluster, or fail if it is nil.
	expect := func(by *cluster, callers ...string) {
		a.Helper()
		for _, caller := range callers {
			address := here.ready(caller).Status.PodIP
			eventually(a.T, time.Minute, "the calls of the pod "+caller, func(ctx context.Context) error {
				for range calls {
					got, err := a.west.real.Fetch(ctx, address, "http://web")
					if by == nil && err == nil || by != nil && !strings.HasPrefix(got, "web-"+by.name+"-") {
						return errors.Join(err, fmt.Errorf("got %q", got))
					}
				}
				return nil
			})
		}
	}
	onlyAllowedReaches := func(by *cluster) {
		a.Helper()
		expect(by, allowed)
		expect(nil, other, plain)
		expect(by, allowed)
	}
	expect(a.west, allowed, other, plain)
	s.scale(a.west, "web", 0)
	expect(a.central, allowed, other, plain)
	s.succeeds("", fmt.Sprintf("mtls require %s/web --allow %[1]s/%s --force --context eu-central", s.namespace, allowed))
	onlyAllowedReaches(a.central)
	s.scale(a.west, "web", 1)
	onlyAllowedReaches(a.west)

	a.makeFull(s.namespace)
	onlyAllowedReaches(a.west)
	s.evacuate(a.central, "us-west --for 10m")
	onlyAllowedReaches(a.central)
	s.succeeds("", "evacuate us-west --stop --context eu-central")
	expect(a.west, allowed)
}
