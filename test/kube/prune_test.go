//go:build e2e && linux

package kube_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/deploy"
	"github.com/federator/federator/install"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// unusedBalancersAreDeleted changes an installation whose pods never start.
func unusedBalancersAreDeleted(t *testing.T, admin *controlplane.Cluster) {
	c, err := laptop.New(admin.Config, laptop.Access{Context: admin.Name})
	must.OK(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	services := c.Core.CoreV1().Services(c.Namespace)
	_, err = services.Create(ctx, &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "federator-7", Labels: map[string]string{"app.kubernetes.io/name": "federator"}},
		Spec:       corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 1}}},
	}, metav1.CreateOptions{FieldManager: "somebody-else"})
	must.OK(t, err)
	for _, step := range []struct {
		values deploy.Values
		want   string
	}{
		{deploy.Values{Expose: "loadbalancer", Replicas: 2}, "0 0-gossip 1 1-gossip 7 dns peers, 2 roles"},
		{deploy.Values{Expose: "loadbalancer", Paused: true}, "0 0-gossip 1 1-gossip 7 dns peers, 2 roles"},
		{deploy.Values{Expose: "loadbalancer", Replicas: 1}, "0 0-gossip 7 dns peers, 2 roles"},
		{deploy.Values{Expose: "pod", Replicas: 1}, "7 dns peers, 1 roles"},
	} {
		step.values.Region = admin.Name
		manifests, _ := rendered(t, step.values)
		must.OK(t, install.Install(ctx, c, nil, manifests, func(string) {}))
		must.OK(t, install.Prune(ctx, c, manifests, func(line string) { t.Log(line) }))
		list, err := services.List(ctx, metav1.ListOptions{})
		must.OK(t, err)
		roles, err := c.Core.RbacV1().Roles(c.Namespace).List(ctx, metav1.ListOptions{LabelSelector: laptop.Selector})
		must.OK(t, err)
		var names []string
		for _, s := range list.Items {
			names = append(names, strings.TrimPrefix(s.Name, "federator-"))
		}
		if found := fmt.Sprintf("%s, %d roles", strings.Join(names, " "), len(roles.Items)); found != step.want {
			t.Errorf("%+v: expected %s, found %s", step.values, step.want, found)
		}
	}
}
