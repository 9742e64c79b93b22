//go:build e2e && linux

package kube_test

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/test/support/must"
)

// ipFamilies has services without endpoints, so that their Services alone say.
func ipFamilies(x *fixture) {
	single := func(family corev1.IPFamily) corev1.ServiceSpec {
		spec := web()
		spec.IPFamilies = []corev1.IPFamily{family}
		return spec
	}
	both := web()
	both.IPFamilyPolicy = new(corev1.IPFamilyPolicyRequireDualStack)
	reachedBy := func(name string, want ...corev1.IPFamily) []string {
		x.Helper()
		return x.importedAs(asia, name, func(i *mcs.ServiceImport) error {
			if !slices.Equal(i.Spec.IPFamilies, want) || len(i.Spec.IPs) != len(want) {
				return fmt.Errorf("expected IPs of %v, found %v of %v", want, i.Spec.IPs, i.Spec.IPFamilies)
			}
			return nil
		}).Spec.IPs
	}
	for name, spec := range map[string]corev1.ServiceSpec{"four": single("IPv4"), "six": single("IPv6"), "both": both} {
		x.put(west, name, spec)
		x.export(west, name)
	}
	was := reachedBy("four", "IPv4")
	reachedBy("six", "IPv6")
	reachedBy("both", "IPv4", "IPv6")
	x.put(eu, "four", single("IPv6"))
	x.export(eu, "four")
	now := reachedBy("four", "IPv4", "IPv6")
	x.unexport(eu, "four")
	x.imported(asia, "four", west)
	if kept := reachedBy("four", "IPv4"); now[0] != was[0] || !slices.Equal(was, kept) {
		x.Errorf("expected the IP of IPv4 for the life of the import, found %v, then %v, then %v", was, now, kept)
	}
	ctx, services := context.Background(), x.of(west).Clients.Core.CoreV1().Services(x.ns)
	s, err := services.Get(ctx, "both", metav1.GetOptions{})
	must.OK(x, err)
	s.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicySingleStack)
	s.Spec.IPFamilies, s.Spec.ClusterIPs = s.Spec.IPFamilies[:1], s.Spec.ClusterIPs[:1]
	_, err = services.Update(ctx, s, metav1.UpdateOptions{})
	must.OK(x, err)
	reachedBy("both", s.Spec.IPFamilies[0])
}
