//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// Each of these tests follows the manual in two clusters that imitate a provider, and that are in separate networks.

func TestProvidersEKSAndOpenShiftWithInstall(t *testing.T) {
	testProviders(t, withInstall{},
		provider{name: "eks", profile: controlplane.EKS(), losesDNSRule: true},
		provider{name: "openshift", profile: controlplane.OpenShift(), settings: "--sidecar-capture cni " +
			"--cni-config-dir /etc/cni/multus/net.d --cni-binary-dir /var/lib/cni/bin"},
	)
}

func TestProvidersGKEAndAKSWithInstall(t *testing.T) {
	gke := controlplane.GKE()
	gke.SecondNode = true
	testProviders(t, withInstall{},
		provider{name: "gke", profile: gke, settings: "--sidecar-capture cni --cni-binary-dir " + gke.CNIBinaryDir, usualReplicas: true},
		provider{name: "aks", profile: controlplane.AKS(), settings: "--sidecar-capture init"},
	)
}

func TestProvidersAKSAndRKE2WithHelm(t *testing.T) {
	testProviders(t, withHelm{},
		provider{name: "aks", profile: controlplane.AKS()},
		provider{name: "rke2", profile: controlplane.RKE2(), settings: "sidecars.capture=cni"},
	)
}

// provider is a cluster of such a test.
type provider struct {
	name    string // of the cluster, its region and its network
	profile controlplane.Profile
	// settings are the flags of install, or the values of the chart, separated by spaces. They must be only what
	// docs/install/providers.md asks for on this provider.
	settings string
	// usualReplicas keeps the default numbers of replicas and gateways. Otherwise there is one of each, which is faster.
	usualReplicas bool
	// losesDNSRule says that an update of the DNS add-on removes the forwarding rule.
	losesDNSRule bool
}

// hosted is a federation of such clusters, with the namespace of its applications.
type hosted struct {
	*shop
	providers map[*cluster]provider
}

// installer is a way to install federator.
type installer interface {
	// form installs both clusters, joins them, and forwards the DNS zone.
	form(h hosted)
	upgrade(h hosted, c *cluster)
}

const (
	imageRepository = "federator.invalid/federator"
	// nextTag is another name for the same image.
	nextTag = "next"
)

func testProviders(t *testing.T, with installer, providers ...provider) {
	h := openProviders(t, providers)
	defer func() { // before the applications are deleted
		if t.Failed() {
			t.Log(h.diagnosis())
		}
	}()
	with.form(h)
	h.startApplications()
	h.shareTrafficBetweenNetworks()
	h.callAndFailOver()
	h.checkPasses()

	for _, c := range h.clusters {
		must.OK(t, c.real.Tag(t.Context(), imageRepository+":dev", imageRepository+":"+nextTag))
		if h.providers[c].profile.AdmissionsEnforcer {
			c.letEnforcerEditWebhook(t)
		}
		with.upgrade(h, c)
	}
	h.runsOnly(imageRepository + ":" + nextTag)
	h.callAndFailOver()
	h.updateDNSAddOns()
	h.checkPasses()
	h.requireMTLS()
	h.probe()
}

func openProviders(t *testing.T, providers []provider) hosted {
	options := controlplane.Options{LoadBalancers: true, SeparateNetworks: true, Profiles: map[string]controlplane.Profile{}}
	for _, p := range providers {
		options.Clusters = append(options.Clusters, p.name)
		options.Profiles[p.name] = p.profile
	}
	f := ownWorld(t, options)
	h := hosted{&shop{t, f, "shop"}, map[*cluster]provider{}}
	for i, c := range f.clusters {
		h.providers[c] = providers[i]
		must.OK(t, c.real.Tag(t.Context(), envoyImage, officialEnvoy))
	}
	return h
}

// diagnosis returns what check says, and the pods and warnings of both clusters.
func (h hosted) diagnosis() string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	var out strings.Builder
	for _, c := range h.clusters {
		if _, err := h.federator(ctx, "check", "--context", c.context); err != nil {
			fmt.Fprintln(&out, err)
		} else {
			fmt.Fprintf(&out, "check finds no problem in %s\n", c.name)
		}
		for _, args := range []string{"get pods -A -o wide", "get events -A --field-selector type=Warning"} {
			text, err := h.world.Kubectl(ctx, c.name, strings.Fields(args)...)
			fmt.Fprintln(&out, text, err)
		}
	}
	return out.String()
}

// withInstall follows docs/install/kubernetes.md and docs/install/networks.md.
type withInstall struct{}

func (withInstall) form(h hosted) {
	first, second := h.clusters[0], h.clusters[1]
	flags := func(c *cluster) string {
		line := " --context " + c.context + " --network " + c.name + " " + h.providers[c].settings
		if !h.providers[c].usualReplicas {
			line += " --replicas 1 --gateway-replicas 1"
		}
		return line
	}
	h.succeeds("runs as region", "install --sidecars --trust-domain "+trustDomain+" --recovery-key-file "+h.dir+"/recovery.key"+flags(first))
	h.succeeds("is linked", "join --install --to "+first.context+flags(second))
	for _, c := range h.clusters {
		h.checkMissesDNSRule(c)
		h.succeeds("", "dns install --yes --context "+c.context)
	}
}

func (withInstall) upgrade(h hosted, c *cluster) {
	h.succeeds("", "install --context "+c.context+" --image "+imageRepository+":"+nextTag)
	h.succeeds("up to date", "install --dry-run --context "+c.context)
}

// withHelm follows docs/install/helm.md.
type withHelm struct{}

func (withHelm) form(h hosted) {
	install := func(c *cluster, flags ...string) {
		values := "sidecars.enabled=true dns.configureCoreDNS=true region=" + c.name + " network=" + c.name
		if !h.providers[c].usualReplicas {
			values += " replicas=1 gateway.replicas=1"
		}
		for value := range strings.FieldsSeq(values + " " + h.providers[c].settings) {
			flags = append(flags, "--set", value)
		}
		_, err := releases{shop: h.shop}.helm(c, append([]string{"install", "federator", root + "/deploy/chart", "--create-namespace"}, flags...)...)
		must.OK(h.T, err)
	}
	first, second := h.clusters[0], h.clusters[1]
	_, recipient, err := replica.NewRecoveryKey()
	must.OK(h.T, err)
	install(first, "--wait", "--set", "createBefore=2999-01-01,trustDomain="+trustDomain+",recoveryRecipient="+recipient)
	install(second)
	h.succeeds("is linked", "join --context "+second.context+" --to "+first.context)
}

func (withHelm) upgrade(h hosted, c *cluster) {
	_, err := releases{shop: h.shop}.helm(c, "upgrade", "federator", root+"/deploy/chart", "--reuse-values", "--wait", "--set", "image.tag="+nextTag)
	must.OK(h.T, err)
}

// runsOnly waits until every pod of federator itself has an image, and is ready. Applications keep their sidecars.
func (h hosted) runsOnly(image string) {
	for _, c := range h.clusters {
		eventually(h.T, 5*time.Minute, "the pods of "+c.name+" to be upgraded", func(ctx context.Context) error {
			selector := "app.kubernetes.io/name in (federator, federator-gateway, federator-node)"
			pods, err := c.Core.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: selector})
			if err != nil {
				return err
			}
			for _, pod := range pods.Items {
				for _, container := range append(pod.Spec.InitContainers, pod.Spec.Containers...) {
					if !podIsReady(&pod) || strings.HasPrefix(container.Image, imageRepository) && container.Image != image {
						return fmt.Errorf("pod %s with %s is %s", pod.Name, container.Image, stateOf(&pod))
					}
				}
			}
			return nil
		})
	}
}

// check runs that command. It returns an error with all warnings and errors, other than those that these tests
// cause: they choose a single replica, and make the server fail its readiness probe several times.
func (h hosted) check(ctx context.Context, clusters []*cluster, flags ...string) (*pb.CheckResponse, error) {
	args := append([]string{"check", "-o", "json"}, flags...)
	for _, c := range clusters {
		args = append(args, "--context", c.context)
	}
	out, err := h.federator(ctx, args...)
	report := &pb.CheckResponse{}
	if parseErr := protojson.Unmarshal([]byte(out), report); parseErr != nil {
		return nil, errors.Join(err, parseErr)
	}
	var problems []error
	for _, p := range report.GetProblems() {
		serverFlaps := p.GetCode() == "endpoint-flapping" && strings.HasSuffix(p.GetSubject(), h.namespace+"/"+webServer)
		if p.GetSeverity() != "info" && p.GetCode() != "few-replicas" && !serverFlaps {
			problems = append(problems, fmt.Errorf("%s %s: %s: found %s; %s", p.GetSeverity(), p.GetCode(), p.GetSubject(), p.GetFound(), p.GetAction()))
		}
	}
	return report, errors.Join(problems...)
}

func (h hosted) checkPasses() {
	h.Helper()
	eventually(h.T, 2*time.Minute, "check to pass", func(ctx context.Context) error {
		_, err := h.check(ctx, h.clusters)
		return err
	})
}

// checkMissesDNSRule expects check to report an error about the cluster's DNS, and the command that fixes it.
func (h hosted) checkMissesDNSRule(c *cluster) {
	h.Helper()
	report, err := h.check(h.Context(), []*cluster{c})
	if !slices.ContainsFunc(report.GetProblems(), func(p *pb.Problem) bool {
		return p.GetSeverity() == "error" && p.GetCode() == "dns-zone" && strings.Contains(p.GetAction(), "dns install")
	}) {
		h.Errorf("pods in %s cannot resolve clusterset names, but check does not say so; it finds: %v", c.name, err)
	}
}

// updateDNSAddOns has each provider overwrite its Corefile. Either the forwarding rule survives that, or check fails
// and names the command that restores it.
func (h hosted) updateDNSAddOns() {
	for _, c := range h.clusters {
		must.OK(h.T, c.real.UpdateDNSAddOn(h.Context()))
		if !h.providers[c].losesDNSRule {
			h.succeeds("needs no change", "dns install --context "+c.context)
			continue
		}
		h.refused(c, plainCaller)
		h.checkMissesDNSRule(c)
		h.succeeds("", "dns install --yes --context "+c.context)
	}
	for _, c := range h.clusters {
		h.answeredBy(c, c, plainCaller, injectedCaller)
	}
}

// probe runs the last step of the manual, which must remove all that it creates.
func (h hosted) probe() {
	objects := func(ctx context.Context, c *cluster) (string, error) {
		const kinds = "namespaces,pods,deployments,services,serviceexports,serviceimports,networkpolicies,serviceaccounts,rolebindings,mtlspolicies"
		return h.world.Kubectl(ctx, c.name, "get", "--all-namespaces", "-o", "name", kinds)
	}
	before := map[*cluster]string{}
	for _, c := range h.clusters {
		var err error
		before[c], err = objects(h.Context(), c)
		must.OK(h.T, err)
	}
	began := time.Now()
	report, err := h.check(h.Context(), h.clusters, "--probe")
	if err != nil || !slices.Contains(report.GetChecked(), "probe") {
		h.Errorf("check --probe checked %v, and finds: %v", report.GetChecked(), err)
	}
	h.Logf("check --probe took %s", time.Since(began).Round(time.Second))
	for _, c := range h.clusters {
		eventually(h.T, time.Minute, "the objects of the probe to be gone from "+c.name, func(ctx context.Context) error {
			after, err := objects(ctx, c)
			for object := range strings.Lines(after) {
				if !strings.Contains(before[c], object) {
					return fmt.Errorf("found %s", object)
				}
			}
			return err
		})
	}
}
