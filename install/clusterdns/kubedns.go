package clusterdns

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/lists"
)

// KubeDNS is the DNS server of GKE. NodeLocal DNSCache reads the same stub domains.
func KubeDNS() *Kind {
	return &Kind{
		Name:       "kube-dns",
		Resource:   corev1.SchemeGroupVersion.WithResource("configmaps"),
		ObjectKind: "ConfigMap",
		Namespace:  metav1.NamespaceSystem,
		Object:     "kube-dns",
		Field:      []string{"data", "stubDomains"},
		format:     stubDomains{},
	}
}

// stubDomains is a JSON object with the servers of each zone.
type stubDomains struct{}

func (stubDomains) parse(text string) (map[string][]string, error) {
	var domains map[string][]string
	if strings.TrimSpace(text) != "" {
		if err := json.Unmarshal([]byte(text), &domains); err != nil {
			return nil, fmt.Errorf("expected a JSON object with a list of servers for each zone: %w", err)
		}
	}
	if domains == nil {
		domains = map[string][]string{}
	}
	return domains, nil
}

func (stubDomains) print(domains map[string][]string) (string, error) {
	if len(domains) == 0 {
		return "", nil
	}
	text, err := json.MarshalIndent(domains, "", "  ")
	return string(text) + "\n", err
}

func (s stubDomains) servers(text, zone string) ([]string, bool, error) {
	domains, err := s.parse(text)
	for domain, servers := range domains {
		if sameZone(domain, zone) {
			return servers, true, nil
		}
	}
	return nil, false, err
}

func (s stubDomains) set(text string, rule Stub) (string, error) {
	domains, err := s.parse(text)
	if err != nil {
		return "", err
	}
	domains[rule.Zone] = lists.Strings(rule.To)
	return s.print(domains)
}

func (s stubDomains) remove(text, zone string) (string, error) {
	domains, err := s.parse(text)
	if err != nil {
		return "", err
	}
	maps.DeleteFunc(domains, func(domain string, _ []string) bool { return sameZone(domain, zone) })
	return s.print(domains)
}
