package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"

	"github.com/federator/federator/install/clusterdns"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

// The standard names of a cluster's DNS objects.
const (
	dnsName     = "coredns"
	dnsKey      = "Corefile"
	customName  = "coredns-custom"
	customKey   = "federator.server"
	dnsSelector = "k8s-app=kube-dns"
	// DefaultZone is the zone that federator answers unless its configuration says otherwise.
	DefaultZone = "clusterset.local"
)

// DNSFacts describe a cluster's DNS, for the commands that add, remove and check the rule that forwards a zone to federator.
type DNSFacts struct {
	at installed.Target
	// Problem says why the configuration cannot be read. The other fields are then empty.
	Problem string
	// Missing is true if there is no ConfigMap coredns. Other then names the DNS server or the
	// distribution that was found instead, if any.
	Missing bool
	Other   string
	// Corefile is the configuration. Custom is the content of the ConfigMap coredns-custom, and HasCustom is true if that exists.
	Corefile  string
	Custom    map[string]string
	HasCustom bool
	// Includes is the Corefile's import pattern for server blocks. If it is set, the provider
	// manages the Corefile and would revert changes to it.
	Includes string
	// NodeLocal is true if the cluster runs NodeLocal DNSCache.
	NodeLocal bool
	// nodeLocalCorefile is its configuration, or "" if that cannot be read.
	nodeLocalCorefile string
	// Service holds the addresses of the Service federator-dns. It is empty if the Service does
	// not exist, or cannot be read for the reason in Unseen.
	Service []netip.Addr
	Unseen  string

	// addOn is the configuration of the DNS server that Other names, or nil. On RKE2, Helm renders the Corefile from it.
	addOn *clusterdns.AddOn
	// pods are the CoreDNS pods. oldCoreDNS is their version, if that is too old for the rule's cache.
	pods       []string
	oldCoreDNS string
	// acceptsTimeouts is true if all of them can parse the rule's timeouts.
	acceptsTimeouts bool
	// Only the check command fills these two. rejection says why CoreDNS has not loaded its Corefile.
	lookup    lookup
	rejection string
}

// LookDNS collects the facts about a cluster's DNS.
func LookDNS(ctx context.Context, c *laptop.Cluster) DNSFacts {
	f := DNSFacts{at: installed.TargetOf(c)}
	system := c.Core.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	found, err := system.Get(ctx, dnsName, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		f.Missing = true
		if err := f.lookAtAddOn(ctx, c); err != nil {
			return DNSFacts{at: f.at, Problem: err.Error()}
		}
	case err != nil:
		f.Problem = explainDenial(f.at, err, onSystemConfigMaps("get")).Error()
		return f
	default:
		f.Corefile = found.Data[dnsKey]
	}
	if f.Corefile != "" {
		f.lookAtCoreDNS(ctx, c)
	}
	if parsed, err := clusterdns.ParseCorefile(f.Corefile); err == nil {
		f.Includes = parsed.IncludesServers()
	}
	if custom, err := system.Get(ctx, customName, metav1.GetOptions{}); err == nil {
		f.Custom, f.HasCustom = custom.Data, true
	}
	if _, err := c.Core.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(ctx, "node-local-dns", metav1.GetOptions{}); err == nil {
		f.NodeLocal = true
		if config, err := system.Get(ctx, "node-local-dns", metav1.GetOptions{}); err == nil {
			f.nodeLocalCorefile = config.Data[dnsKey]
		}
	}
	s, err := c.Core.CoreV1().Services(c.Namespace).Get(ctx, "federator-dns", metav1.GetOptions{})
	switch {
	case err == nil:
		f.Service = addressesOf(s)
	case !apierrors.IsNotFound(err):
		f.Unseen = explainDenial(f.at, err, Right{Verb: "get", Resource: "services", Namespace: c.Namespace}).Error()
	}
	return f
}

// lookAtAddOn finds the configuration of a cluster that has no ConfigMap coredns.
func (f *DNSFacts) lookAtAddOn(ctx context.Context, c *laptop.Cluster) error {
	kind := clusterdns.KubeDNS()
	rke2, err := c.Core.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, clusterdns.RKE2CoreDNS, metav1.GetOptions{})
	isRKE2 := err == nil
	switch {
	case isRKE2:
		kind = clusterdns.RKE2()
		f.Corefile = rke2.Data[dnsKey]
	case serves(ctx, c, clusterdns.OpenShift().Resource):
		kind = clusterdns.OpenShift()
	}
	addOn, err := clusterdns.Read(ctx, c.Dynamic, kind)
	if err != nil {
		return explainDenial(f.at, err, onAddOn(kind, "get"))
	}
	if addOn.Exists || isRKE2 { // on RKE2, the object is created together with the rule
		f.addOn = addOn
		f.Other = kind.Name
	}
	return nil
}

// serves reports whether the API server has a resource. That requires no permission.
func serves(ctx context.Context, c *laptop.Cluster, r schema.GroupVersionResource) bool {
	client := discovery.ToDiscoveryInterfaceWithContext(c.Core.Discovery())
	list, err := client.ServerResourcesForGroupVersionWithContext(ctx, r.GroupVersion().String())
	return err == nil && slices.ContainsFunc(list.APIResources, func(a metav1.APIResource) bool { return a.Name == r.Resource })
}

func onAddOn(k *clusterdns.Kind, verb string) Right {
	return Right{Verb: verb, Group: k.Resource.Group, Resource: k.Resource.Resource, Namespace: k.Namespace}
}

func (f *DNSFacts) lookAtCoreDNS(ctx context.Context, c *laptop.Cluster) {
	var containers []corev1.Container
	if d, err := c.Core.AppsV1().Deployments(metav1.NamespaceSystem).Get(ctx, dnsName, metav1.GetOptions{}); err == nil {
		containers = d.Spec.Template.Spec.Containers
	}
	if pods, err := c.Core.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: dnsSelector}); err == nil {
		for _, p := range pods.Items {
			if p.DeletionTimestamp == nil && p.Status.Phase != corev1.PodFailed {
				f.pods = append(f.pods, p.Name)
				containers = append(containers, p.Spec.Containers...)
			}
		}
	}
	f.acceptsTimeouts = len(containers) > 0
	for _, container := range containers {
		f.oldCoreDNS = cmp.Or(f.oldCoreDNS, clusterdns.OldCoreDNS(container.Image))
		f.acceptsTimeouts = f.acceptsTimeouts && clusterdns.AcceptsTimeouts(container.Image)
	}
}

func addressesOf(s *corev1.Service) []netip.Addr {
	var out []netip.Addr
	for _, text := range s.Spec.ClusterIPs {
		if a, err := netip.ParseAddr(text); err == nil {
			out = append(out, a)
		}
	}
	return out
}

// Has reports whether the forwarding rule is installed, and whether it has the current addresses.
func (f *DNSFacts) Has(zone string) (installed, upToDate bool) {
	if f.addOn != nil {
		servers, found, _ := f.addOn.Servers(cmp.Or(f.addOn.Zone, zone)) // an invalid text has no rule
		installed = found && f.addOn.Zone != ""                          // Zone is set only if federator wrote the rule
		return installed, found && f.addOn.Zone == zone && clusterdns.SameServers(servers, f.Service)
	}
	text := f.editedText()
	if !clusterdns.Marked(text) {
		return false, false
	}
	want, err := f.addRule(text, zone)
	return true, err == nil && want == text
}

// editedText returns the text in which federator's rule belongs: its key of coredns-custom, or the Corefile.
func (f *DNSFacts) editedText() string {
	if f.Includes != "" {
		return f.Custom[customKey]
	}
	return f.Corefile
}

// addRule adds federator's server block to a text. An old CoreDNS gets the block without the cache plugin.
func (f *DNSFacts) addRule(text, zone string) (string, error) {
	stub := f.stub(zone)
	added, err := clusterdns.AddToCorefile(text, stub)
	if f.oldCoreDNS != "" {
		added = strings.Replace(added, stub.Block(), cachePlugin.ReplaceAllString(stub.Block(), ""), 1)
	}
	return added, err
}

var cachePlugin = regexp.MustCompile(`(?s)    cache [^}]*}\n`)

// stub returns the forwarding rule, on the port that the cluster's DNS serves.
func (f *DNSFacts) stub(zone string) clusterdns.Stub {
	s := clusterdns.Stub{Zone: zone, To: f.Service, HasTimeouts: f.acceptsTimeouts && f.addOn == nil}
	if parsed, err := clusterdns.ParseCorefile(f.Corefile); err == nil {
		s.Port = parsed.Port()
	}
	return s
}

// Change is a change of one key of a ConfigMap in kube-system. On OpenShift and RKE2 it changes another object:
// ConfigMap is then empty, and Key is the path of the field.
type Change struct {
	ConfigMap, Key string
	Before, After  string
	// Create is true if the ConfigMap must be created, and Delete if the key must be deleted.
	Create, Delete bool
	// Warnings are steps that the user must take in addition.
	Warnings []string

	edit *clusterdns.Edit // nil for a Corefile
}

func changeOf(e *clusterdns.Edit, err error) (Change, error) {
	if err != nil {
		return Change{}, fmt.Errorf("%w; nothing was changed", err)
	}
	c := Change{Key: strings.Join(e.Field, "."), Before: e.Text, After: e.After, Create: !e.Exists, edit: e}
	if e.ObjectKind == "ConfigMap" {
		c.ConfigMap = e.Object
		c.Key = e.Field[len(e.Field)-1]
	}
	return c, nil
}

// None reports whether there is nothing to change.
func (c *Change) None() bool { return c.Before == c.After && !c.Delete }

// Diff formats the change as a unified diff.
func (c *Change) Diff() string {
	if c.edit != nil {
		return fmt.Sprintf("%s, %s:\n%s", c.edit.Kind, c.Key, clusterdns.Diff(c.Before, c.After))
	}
	return fmt.Sprintf("ConfigMap kube-system/%s, %s:\n%s", c.ConfigMap, c.Key, clusterdns.Diff(c.Before, c.After))
}

// PlanDNS returns the change that adds the forwarding rule.
func PlanDNS(f DNSFacts, zone string) (Change, error) {
	if err := f.checkEditable(); err != nil {
		return Change{}, err
	}
	if f.Unseen != "" {
		return Change{}, fmt.Errorf("cannot read the Service federator-dns, which is the target of the forwarding rule: %s", f.Unseen)
	}
	if len(f.Service) == 0 {
		return Change{}, fmt.Errorf("there is no Service federator-dns with an address in this cluster; install federator first: %s", f.at.Federator("install", ""))
	}
	if f.addOn != nil {
		return f.planAddOn(zone)
	}
	c := Change{ConfigMap: dnsName, Key: dnsKey, Before: f.Corefile, Warnings: f.warnings(zone)}
	if f.Includes != "" {
		if err := f.checkZoneUnused(zone); err != nil {
			return Change{}, err
		}
		c = Change{ConfigMap: customName, Key: customKey, Before: f.Custom[customKey], Create: !f.HasCustom, Warnings: c.Warnings}
	}
	var err error
	if c.After, err = f.addRule(c.Before, zone); err != nil {
		return Change{}, fmt.Errorf("ConfigMap kube-system/%s, key %s: %w; nothing was changed", c.ConfigMap, c.Key, err)
	}
	return c, nil
}

func (f *DNSFacts) planAddOn(zone string) (Change, error) {
	// CoreDNS does not start with two blocks for one zone, and RKE2's chart can add one outside the value that federator edits.
	if _, addOnHasRule, _ := f.addOn.Servers(zone); !addOnHasRule && f.Corefile != "" {
		if err := clusterdns.Taken(f.Corefile, zone); err != nil && !f.hasStaleRule(zone) {
			return Change{}, fmt.Errorf("ConfigMap kube-system/%s: %w; nothing was changed", clusterdns.RKE2CoreDNS, err)
		}
	}
	if f.oldCoreDNS != "" {
		return Change{}, fmt.Errorf("the rule requires CoreDNS 1.9.4 or later, but this cluster has %s; upgrade %s", f.oldCoreDNS, f.Other)
	}
	c, err := changeOf(f.addOn.Add(f.stub(zone)))
	c.Warnings = f.warnings(zone)
	return c, err
}

// hasStaleRule reports whether RKE2's Corefile still has federator's rule, because Helm has not yet applied its removal.
func (f *DNSFacts) hasStaleRule(zone string) bool {
	return strings.Contains(f.Corefile, f.stub(zone).Block())
}

// checkZoneUnused returns an error if a provider's Corefile or another custom block already serves the zone.
func (f *DNSFacts) checkZoneUnused(zone string) error {
	if err := clusterdns.Taken(f.Corefile, zone); err != nil {
		return fmt.Errorf("ConfigMap kube-system/%s: %w; nothing was changed", dnsName, err)
	}
	for _, key := range slices.Sorted(maps.Keys(f.Custom)) {
		if key == customKey || !strings.HasSuffix(key, ".server") {
			continue
		}
		if err := clusterdns.Taken(f.Custom[key], zone); err != nil {
			return fmt.Errorf("ConfigMap kube-system/%s, key %s: %w; nothing was changed", customName, key, err)
		}
	}
	return nil
}

func (f *DNSFacts) warnings(zone string) []string {
	var out []string
	if f.needsNodeLocalRule() {
		out = append(out, "this cluster has NodeLocal DNSCache, which forwards only the cluster's own domain to CoreDNS: "+nodeLocalAdvice(zone))
	}
	if parsed, err := clusterdns.ParseCorefile(f.Corefile); err == nil && !f.Missing && !parsed.Reloads() {
		out = append(out, "the Corefile has no reload plugin, so restart CoreDNS to apply the change: "+f.at.Kubectl("-n kube-system rollout restart deployment coredns"))
	}
	if f.oldCoreDNS != "" {
		out = append(out, "CoreDNS "+f.oldCoreDNS+" gets a rule without a cache, so names will not resolve while all replicas are down; "+
			"run "+f.at.Federator("dns install", "")+" again after an upgrade to 1.9.4 or later")
	}
	if f.addOn != nil && f.addOn.Managed {
		out = append(out, fmt.Sprintf("%s comes from a manifest on the servers or from Rancher, which will revert the rule: add it there too", f.addOn.Kind))
	}
	return out
}

func nodeLocalAdvice(zone string) string {
	return "give " + zone + ` a server block of its own, as in "NodeLocal DNSCache" in docs/clients/cluster-dns.md`
}

// needsNodeLocalRule reports whether NodeLocal DNSCache must be configured too. It reads the stub domains of kube-dns itself.
func (f *DNSFacts) needsNodeLocalRule() bool {
	return f.NodeLocal && f.Other != clusterdns.KubeDNS().Name
}

func joinAddresses(addresses []netip.Addr) string {
	return strings.Join(lists.Strings(addresses), " ")
}

func (f *DNSFacts) checkEditable() error {
	switch {
	case f.Problem != "":
		return fmt.Errorf("the cluster's DNS cannot be looked at: %s", f.Problem)
	case f.Missing && f.addOn == nil:
		return errors.New("there is no ConfigMap kube-system/coredns, and the cluster's DNS is not that of GKE, OpenShift or RKE2 either: " +
			`forward the zone to the Service federator-dns manually; see docs/clients/cluster-dns.md, also for EKS Auto Mode`)
	}
	return nil
}

// PlanNoDNS returns the change that removes the forwarding rule.
func PlanNoDNS(f DNSFacts) (Change, error) {
	if err := f.checkEditable(); err != nil {
		return Change{}, err
	}
	if f.addOn != nil {
		return changeOf(f.addOn.Remove())
	}
	if before, ok := f.Custom[customKey]; ok {
		after, err := clusterdns.RemoveFromCorefile(before)
		if err != nil {
			return Change{}, fmt.Errorf("ConfigMap kube-system/%s, key %s: %w; nothing was changed", customName, customKey, err)
		}
		return Change{ConfigMap: customName, Key: customKey, Before: before, After: after, Delete: after == ""}, nil
	}
	after, err := clusterdns.RemoveFromCorefile(f.Corefile)
	if err != nil {
		return Change{}, fmt.Errorf("ConfigMap kube-system/%s: %w; nothing was changed", dnsName, err)
	}
	return Change{ConfigMap: dnsName, Key: dnsKey, Before: f.Corefile, After: after}, nil
}
