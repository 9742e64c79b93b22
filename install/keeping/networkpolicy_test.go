package keeping

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/test/support/must"
)

func TestFirewallFindsThePoliciesThatAdmitOnlyPods(t *testing.T) {
	const (
		ingress, egress = "policyTypes: [Ingress]\ningress: ", "policyTypes: [Egress]\negress: "
		inbound         = "drops the calls of other clusters"
		outbound        = "only in their own cluster"
		anyBlock        = "[{ipBlock: {cidr: 10.0.0.0/8}}]"
	)
	var service corev1.Service
	must.OK(t, yaml.Unmarshal([]byte("{metadata: {namespace: shop, name: web}, spec: {ports: [{port: 80, targetPort: 8080}]}}"), &service))
	for name, c := range map[string]struct {
		specs          []string
		gateways, want string
	}{
		"everything is denied":        {specs: []string{ingress + "[]"}, want: inbound},
		"only pods are admitted":      {specs: []string{ingress + "[{from: [{namespaceSelector: {}}]}]"}, want: inbound},
		"those include the gateways":  {specs: []string{ingress + "[{from: [{namespaceSelector: {}}]}]"}, gateways: "federator-system"},
		"another policy has a range":  {specs: []string{ingress + "[]", ingress + "[{from: " + anyBlock + "}]"}},
		"the range has another port":  {specs: []string{ingress + "[{from: " + anyBlock + ", ports: [{port: 9090}]}]"}, want: inbound},
		"the port is open":            {specs: []string{ingress + "[{ports: [{port: 8080}]}]"}},
		"other pods are protected":    {specs: []string{ingress + "[]\npodSelector: {matchLabels: {app: db}}"}},
		"callers may reach only pods": {specs: []string{egress + "[{to: [{podSelector: {matchLabels: {app: web}}}]}, {ports: [{port: 53}]}]"}, want: outbound},
		"callers may reach a range":   {specs: []string{egress + "[{to: [{podSelector: {}}]}, {to: " + anyBlock + "}]"}},
		"the pods are no callers":     {specs: []string{egress + "[{to: [{podSelector: {matchLabels: {app: db}}}]}]"}},
	} {
		f := Firewall{cluster: &laptop.Cluster{}, gateways: c.gateways}
		for _, spec := range c.specs {
			var p networkingv1.NetworkPolicy
			p.Namespace = "shop"
			must.OK(t, yaml.UnmarshalStrict([]byte(spec), &p.Spec))
			f.policies = append(f.policies, p)
		}
		if got := strings.Join(f.drops(&service, labels.Set{"app": "web"}), "; "); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
