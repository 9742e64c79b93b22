package kubecluster

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kube/keptname"
)

func TestUnprotectedListsTheOtherServicesOfAnExportingNamespace(t *testing.T) {
	service := func(namespace, name string, selector map[string]string) *corev1.Service {
		s := &corev1.Service{Spec: corev1.ServiceSpec{Selector: selector}}
		s.Namespace = namespace
		s.Name = name
		return s
	}
	cache := service("shop", "cache", map[string]string{"app": "cache"})
	cache.Annotations = map[string]string{localAnnotation: "true"}
	services := []*corev1.Service{
		service("shop", "web", map[string]string{"app": "web", keptname.Key: "true"}),
		service("shop", "web-canary", map[string]string{"app": "web", "track": "canary"}),
		service("shop", "db", map[string]string{"app": "db"}),
		service("shop", "imported", nil),
		service("kube-system", "kube-dns", map[string]string{"app": "dns"}),
		cache,
	}
	found := unprotected(services, func(s *corev1.Service) bool { return s.Name == "web" })
	if names := lists.Map(found, func(s *corev1.Service) string { return s.Name }); !slices.Equal(names, []string{"db"}) {
		t.Errorf("expected only db, found %v", names)
	}
}
