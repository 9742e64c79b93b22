//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/wait"
)

// provider runs the controllers that a cluster's [Profile] asks for. Their errors go to the log "provider", because
// tests stop the API server.
type provider struct {
	cluster *Cluster
	log     *os.File
	ctx     context.Context // ends with stop
	running sync.WaitGroup
	stop    func()
}

// providerPeriod is how often a controller of the provider looks at its objects.
const providerPeriod = 500 * time.Millisecond

// startProvider makes the cluster, whose nodes are ready, behave as its profile says. It also starts the cluster's DNS.
func (c *Cluster) startProvider(ctx context.Context) error {
	log, err := os.Create(c.Log("provider"))
	if err != nil {
		return err
	}
	lifetime, cancel := context.WithCancel(context.Background())
	p := &provider{cluster: c, log: log, ctx: lifetime}
	p.stop = sync.OnceFunc(func() {
		cancel()
		p.running.Wait()
		_ = log.Close() // it has only diagnostics
	})
	c.provider = p
	for _, part := range []struct {
		wanted bool
		start  func(context.Context) error
	}{
		{len(c.profile.NodeAnnotations) > 0, p.annotateNodes},
		{c.profile.PrivateControlPlane, p.closeFirewall},
		{c.profile.NetworkPolicies, p.startNetworkPolicies},
		{c.profile.AdmissionsEnforcer, func(ctx context.Context) error { return p.control(ctx, providerPeriod, p.enforceAdmissions) }},
		{c.world.options.DNS, p.startDNS},
		{c.profile.SecurityContextConstraints, p.startConstraints},
	} {
		if !part.wanted {
			continue
		}
		if err := part.start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// control waits until reconcile has succeeded once, and then repeats it in the background.
func (p *provider) control(ctx context.Context, period time.Duration, reconcile func(context.Context) error) error {
	if err := p.cluster.until(ctx, "a controller of the provider to start", reconcile); err != nil {
		return err
	}
	p.running.Go(func() {
		for wait.For(p.ctx, period) {
			if err := reconcile(p.ctx); err != nil {
				fmt.Fprintln(p.log, time.Now().Format(time.TimeOnly), err)
			}
		}
	})
	return nil
}

// create creates the objects of manifests with kubectl.
func (p *provider) create(ctx context.Context, name, manifests string) error {
	c := p.cluster
	path := c.path(name + ".yaml")
	if err := os.WriteFile(path, []byte(manifests), 0o644); err != nil {
		return err
	}
	return command(ctx, c.world.programs["kubectl"], "--kubeconfig="+c.Kubeconfig, "--cache-dir="+c.path("kubectl"), "create", "--filename="+path)
}

// definition returns the manifest of a CRD that accepts any fields.
func definition(group, kind, plural, scope string) string {
	return fmt.Sprintf(`---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[3]s.%[1]s}
spec:
  group: %[1]s
  names: {kind: %[2]s, plural: %[3]s}
  scope: %[4]s
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
`, group, kind, plural, scope)
}

func (p *provider) annotateNodes(ctx context.Context) error {
	c := p.cluster
	annotate := []string{c.world.programs["kubectl"], "--kubeconfig=" + c.Kubeconfig, "--cache-dir=" + c.path("kubectl"), "annotate", "nodes", "--all"}
	return command(ctx, append(annotate, c.profile.NodeAnnotations...)...)
}

// closeFirewall imitates the default firewall rule of a private GKE cluster.
func (p *provider) closeFirewall(context.Context) error {
	c := p.cluster
	rules := fmt.Sprintf(`table ip private {
chain forward { type filter hook forward priority filter;
ip saddr %s ct state new tcp dport != { 443, 10250 } drop
}
}
`, c.address)
	for _, n := range c.nodes {
		if err := n.applyRules(rules); err != nil {
			return err
		}
	}
	return nil
}

const (
	// AdmissionsEnforcer is the field manager with which AKS edits webhooks.
	AdmissionsEnforcer = "admissionsenforcer"
	// EnforcerOptOut is the annotation or label that, with the value true, keeps it from editing a configuration.
	EnforcerOptOut = "admissions.enforcer/disabled"
)

// enforceAdmissions excludes the namespaces of AKS from every mutating webhook.
func (p *provider) enforceAdmissions(ctx context.Context) error {
	configurations := p.cluster.Clients.Core.AdmissionregistrationV1().MutatingWebhookConfigurations()
	list, err := configurations.List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	exclusions := []metav1.LabelSelectorRequirement{
		{Key: "control-plane", Operator: metav1.LabelSelectorOpNotIn, Values: []string{"true"}},
		{Key: "kubernetes.azure.com/managedby", Operator: metav1.LabelSelectorOpNotIn, Values: []string{"aks"}},
	}
	for _, configuration := range list.Items {
		if configuration.Annotations[EnforcerOptOut] == "true" || configuration.Labels[EnforcerOptOut] == "true" {
			continue
		}
		changed := false
		for _, webhook := range configuration.Webhooks {
			selector := webhook.NamespaceSelector // the API server defaults it
			for _, exclusion := range exclusions {
				if !slices.ContainsFunc(selector.MatchExpressions, func(e metav1.LabelSelectorRequirement) bool { return e.String() == exclusion.String() }) {
					selector.MatchExpressions = append(selector.MatchExpressions, exclusion)
					changed = true
				}
			}
		}
		if !changed {
			continue
		}
		if _, err := configurations.Update(ctx, &configuration, metav1.UpdateOptions{FieldManager: AdmissionsEnforcer}); err != nil {
			return err
		}
	}
	return nil
}
