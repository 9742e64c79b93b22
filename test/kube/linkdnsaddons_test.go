//go:build e2e && linux

package kube_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/install"
	"github.com/federator/federator/install/clusterdns"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// dnsAddOns gives a cluster without CoreDNS the objects of one provider after another. Each takes precedence over the last.
func dnsAddOns(t *testing.T, c *laptop.Cluster) {
	ctx := t.Context()
	addConfigMap := func(name string, data map[string]string) {
		object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data}
		_, err := c.Core.CoreV1().ConfigMaps(metav1.NamespaceSystem).Create(ctx, object, metav1.CreateOptions{})
		must.OK(t, err)
	}
	addConfigMap("kube-dns", nil)
	forwardsAndRestores(t, c, clusterdns.KubeDNS())

	operator := clusterdns.OpenShift()
	defineKind(t, c, operator, "Cluster")
	_, err := c.Dynamic.Resource(operator.Resource).Create(ctx, objectOf(t, `{apiVersion: operator.openshift.io/v1, kind: DNS, metadata: {name: default},
		spec: {servers: [{name: corp, zones: [corp.example], forwardPlugin: {upstreams: [192.0.2.1]}}]}}`), metav1.CreateOptions{})
	must.OK(t, err)
	forwardsAndRestores(t, c, operator)

	defineKind(t, c, clusterdns.RKE2(), "Namespaced")
	addConfigMap(clusterdns.RKE2CoreDNS, map[string]string{"Corefile": ".:53 {\n    reload\n}\n"})
	forwardsAndRestores(t, c, clusterdns.RKE2())
}

func objectOf(t *testing.T, manifest string) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	must.OK(t, yaml.Unmarshal([]byte(strings.ReplaceAll(manifest, "\t", " ")), &object.Object))
	return object
}

func defineKind(t *testing.T, c *laptop.Cluster, k *clusterdns.Kind, scope string) {
	_, err := c.Dynamic.Resource(installed.Definitions()).Create(t.Context(), objectOf(t, fmt.Sprintf(`{
		apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %[1]s.%[2]s},
		spec: {group: %[2]s, scope: %[3]s, names: {plural: %[1]s, kind: %[4]s}, versions: [{name: v1, served: true, storage: true,
		schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`,
		k.Resource.Resource, k.Resource.Group, scope, k.ObjectKind)), metav1.CreateOptions{})
	must.OK(t, err)
	await.Until(t, time.Minute, "the kind to be served", func() error {
		_, undiscovered := c.Core.Discovery().ServerResourcesForGroupVersion(k.Resource.GroupVersion().String())
		_, err := c.Dynamic.Resource(k.Resource).List(t.Context(), metav1.ListOptions{})
		return errors.Join(undiscovered, err)
	})
}

func forwardsAndRestores(t *testing.T, c *laptop.Cluster, kind *clusterdns.Kind) {
	ctx := t.Context()
	reportsAnError := func() bool {
		facts := install.Look(ctx, c, install.ToAsk)
		return slices.ContainsFunc(install.Severe(install.Examine(&facts)), func(p *pb.Problem) bool { return p.GetCode() == "dns-zone" })
	}
	before, err := clusterdns.Read(ctx, c.Dynamic, kind)
	must.OK(t, err)
	if !reportsAnError() {
		t.Errorf("%s: check does not report the missing rule", kind.Name)
	}
	change, err := install.PlanDNS(install.LookDNS(ctx, c), install.DefaultZone)
	must.OK(t, err)
	if before.Exists { // an operator updates its object while the user reads the change
		patch := []byte(`{"metadata": {"labels": {"updated": "yes"}}}`)
		_, err := c.Dynamic.Resource(kind.Resource).Namespace(kind.Namespace).Patch(ctx, kind.Object, types.MergePatchType, patch, metav1.PatchOptions{})
		must.OK(t, err)
	}
	must.OK(t, install.ChangeDNS(ctx, c, change))
	if err := install.ChangeDNS(ctx, c, change); !errors.Is(err, clusterdns.ErrChanged) {
		t.Errorf("%s: an outdated change returned %v", kind.Name, err)
	}
	with, err := clusterdns.Read(ctx, c.Dynamic, kind)
	must.OK(t, err)
	if _, found, err := with.Servers(install.DefaultZone); !found || reportsAnError() {
		t.Errorf("%s: the rule is not seen in %q: %v", kind.Name, with.Text, err)
	}
	if again, err := install.PlanDNS(install.LookDNS(ctx, c), install.DefaultZone); err != nil || !again.None() {
		t.Errorf("%s: expected no second change, found %v\n%s", kind.Name, err, again.Diff())
	}
	change, err = install.PlanNoDNS(install.LookDNS(ctx, c))
	must.OK(t, err)
	must.OK(t, install.ChangeDNS(ctx, c, change))
	after, err := clusterdns.Read(ctx, c.Dynamic, kind)
	must.OK(t, err)
	if after.Text != before.Text || after.Zone != "" {
		t.Errorf("%s: after the removal, got %q for the zone %q, want %q", kind.Name, after.Text, after.Zone, before.Text)
	}
}
