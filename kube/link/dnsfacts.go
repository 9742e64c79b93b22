package link

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/kube/installed"
	"github.com/federator/federator/kube/corefile"
	"github.com/federator/federator/kube/laptop"
)

// The standard names of a cluster's DNS objects.
const (
	dnsName     = "coredns"
	dnsKey      = "Corefile"
	customName  = "coredns-custom"
	customKey   = "federator.server"
	dnsSelector = "k8s-app=kube-dns"
	// DefaultZone is the zone that federator answers unless its configuration says
	// otherwise.
	DefaultZone = "clusterset.local"
)

// DNSFacts describe a cluster's DNS configuration.
type DNSFacts struct {
	at installed.Target
	// Problem says why the configuration cannot be read. The other fields are then empty.
	Problem string
	// Missing is true if there is no ConfigMap coredns. Other then names the DNS server that
	// seems to run instead.
	Missing bool
	Other   string
	// Corefile is the configuration. Custom is the content of the ConfigMap coredns-custom, and
	// HasCustom is true if that exists.
	Corefile  string
	Custom    map[string]string
	HasCustom bool
	// Includes is the Corefile's import pattern for server blocks. If it is set, the provider
	// manages the Corefile and would revert changes to it.
	Includes string
	// NodeLocal is true if the cluster runs NodeLocal DNSCache.
	NodeLocal bool
	// Service holds the addresses of the Service federator-dns. It is empty if the Service does
	// not exist, or cannot be read for the reason in Unseen.
	Service []netip.Addr
	Unseen  string
}

// lookDNS collects the facts about a cluster's DNS.
func lookDNS(ctx context.Context, c *laptop.Cluster) DNSFacts {
	f := DNSFacts{at: installed.TargetOf(c)}
	system := c.Core.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	found, err := system.Get(ctx, dnsName, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		f.Missing = true
		if _, err := system.Get(ctx, "kube-dns", metav1.GetOptions{}); err == nil {
			f.Other = "kube-dns"
		}
	case err != nil:
		f.Problem = refusal(f.at, err, inSystem("get")).Error()
		return f
	default:
		f.Corefile = found.Data[dnsKey]
	}
	if parsed, err := corefile.Parse(f.Corefile); err == nil {
		f.Includes = parsed.IncludesServers()
	}
	if custom, err := system.Get(ctx, customName, metav1.GetOptions{}); err == nil {
		f.Custom, f.HasCustom = custom.Data, true
	}
	if _, err := c.Core.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(ctx, "node-local-dns", metav1.GetOptions{}); err == nil {
		f.NodeLocal = true
	}
	s, err := c.Core.CoreV1().Services(c.Namespace).Get(ctx, "federator-dns", metav1.GetOptions{})
	switch {
	case err == nil:
		f.Service = addressesOf(s)
	case !apierrors.IsNotFound(err):
		f.Unseen = refusal(f.at, err, Right{Verb: "get", Resource: "services", Namespace: c.Namespace}).Error()
	}
	return f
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

// Has reports whether the forwarding rule is installed, and whether it has the current
// addresses.
func (f *DNSFacts) Has(zone string) (installed, right bool) {
	text := f.Corefile
	if f.Includes != "" {
		text = f.Custom[customKey]
	}
	if !corefile.Marked(text) {
		return false, false
	}
	want, err := corefile.Add(text, f.stub(zone))
	return true, err == nil && want == text
}

var cachePlugin = regexp.MustCompile(`(?s)    cache [^}]*}\n`)

// lacksCache reports whether the forwarding rule is right except for its cache, which earlier releases did not write.
func (f *DNSFacts) lacksCache(zone string) bool {
	plain := cachePlugin.ReplaceAllString(f.stub(zone).Block(), "")
	return strings.Contains(f.Corefile, plain) || strings.Contains(f.Custom[customKey], plain)
}

// stub returns the forwarding rule, on the port that the cluster's DNS serves.
func (f *DNSFacts) stub(zone string) corefile.Stub {
	s := corefile.Stub{Zone: zone, To: f.Service}
	if parsed, err := corefile.Parse(f.Corefile); err == nil {
		s.Port = parsed.Port()
	}
	return s
}

// Change is a change of one key of a ConfigMap in kube-system.
type Change struct {
	ConfigMap, Key string
	Before, After  string
	// Create is true if the ConfigMap must be created, and Delete if the key must be deleted.
	Create, Delete bool
	// Warnings are steps that the user must take in addition.
	Warnings []string
}

// None reports whether there is nothing to change.
func (c *Change) None() bool { return c.Before == c.After && !c.Delete }

// Diff shows it as diff -u does.
func (c *Change) Diff() string {
	return fmt.Sprintf("ConfigMap kube-system/%s, %s:\n%s", c.ConfigMap, c.Key, corefile.Diff(c.Before, c.After))
}

// PlanDNS returns the change that adds the forwarding rule.
func PlanDNS(f DNSFacts, zone string) (Change, error) {
	if err := f.usable(); err != nil {
		return Change{}, err
	}
	if f.Unseen != "" {
		return Change{}, fmt.Errorf("cannot read the Service federator-dns, which is the target of the forwarding rule: %s", f.Unseen)
	}
	if len(f.Service) == 0 {
		return Change{}, fmt.Errorf("there is no Service federator-dns with an address in this cluster; install federator first: %s", f.at.Federator("install", ""))
	}
	s := f.stub(zone)
	c := Change{ConfigMap: dnsName, Key: dnsKey, Before: f.Corefile, Warnings: f.warnings(zone)}
	if f.Includes != "" {
		if err := f.checkZoneUnused(zone); err != nil {
			return Change{}, err
		}
		c = Change{ConfigMap: customName, Key: customKey, Before: f.Custom[customKey], Create: !f.HasCustom, Warnings: c.Warnings}
	}
	var err error
	if c.After, err = corefile.Add(c.Before, s); err != nil {
		return Change{}, fmt.Errorf("ConfigMap kube-system/%s, key %s: %w; nothing was changed", c.ConfigMap, c.Key, err)
	}
	return c, nil
}

// checkZoneUnused returns an error if a provider's Corefile or another custom block already serves the
// zone.
func (f *DNSFacts) checkZoneUnused(zone string) error {
	if err := corefile.Taken(f.Corefile, zone); err != nil {
		return fmt.Errorf("ConfigMap kube-system/%s: %w; nothing was changed", dnsName, err)
	}
	for _, key := range slices.Sorted(maps.Keys(f.Custom)) {
		if key == customKey || !strings.HasSuffix(key, ".server") {
			continue
		}
		if err := corefile.Taken(f.Custom[key], zone); err != nil {
			return fmt.Errorf("ConfigMap kube-system/%s, key %s: %w; nothing was changed", customName, key, err)
		}
	}
	return nil
}

func (f *DNSFacts) warnings(zone string) []string {
	var out []string
	if f.NodeLocal {
		out = append(out, fmt.Sprintf("this cluster has NodeLocal DNSCache, which forwards only the cluster's own domain to CoreDNS: add a block for %s to its ConfigMap kube-system/node-local-dns too, with forward . %s", zone, joinAddresses(f.Service)))
	}
	if parsed, err := corefile.Parse(f.Corefile); err == nil && !parsed.Reloads() {
		out = append(out, "the Corefile has no reload plugin, so restart CoreDNS to apply the change: "+f.at.Kubectl("-n kube-system rollout restart deployment coredns"))
	}
	return out
}

func joinAddresses(addresses []netip.Addr) string {
	texts := make([]string, len(addresses))
	for i, a := range addresses {
		texts[i] = a.String()
	}
	return strings.Join(texts, " ")
}

func (f *DNSFacts) usable() error {
	switch {
	case f.Problem != "":
		return fmt.Errorf("the cluster's DNS cannot be looked at: %s", f.Problem)
	case f.Missing && f.Other == "kube-dns":
		return fmt.Errorf("this cluster has kube-dns and no CoreDNS: add the zone to the key stubDomains of its ConfigMap kube-system/kube-dns, with the address of the Service federator-dns")
	case f.Missing:
		return fmt.Errorf("there is no ConfigMap kube-system/coredns: the cluster's DNS is not CoreDNS, or is installed elsewhere; configure it manually to forward the zone to the Service federator-dns")
	}
	return nil
}

// PlanNoDNS returns the change that removes the forwarding rule.
func PlanNoDNS(f DNSFacts) (Change, error) {
	if err := f.usable(); err != nil {
		return Change{}, err
	}
	if before, ok := f.Custom[customKey]; ok {
		after, err := corefile.Remove(before)
		if err != nil {
			return Change{}, fmt.Errorf("ConfigMap kube-system/%s, key %s: %w; nothing was changed", customName, customKey, err)
		}
		return Change{ConfigMap: customName, Key: customKey, Before: before, After: after, Delete: after == ""}, nil
	}
	after, err := corefile.Remove(f.Corefile)
	if err != nil {
		return Change{}, fmt.Errorf("ConfigMap kube-system/%s: %w; nothing was changed", dnsName, err)
	}
	return Change{ConfigMap: dnsName, Key: dnsKey, Before: f.Corefile, After: after}, nil
}

// Problems dns-zone, dns-node-local: CoreDNS does not [forward the zone](kubernetes.md#4-forward-the-dns-zone) to federator, or pods use
// NodeLocal DNSCache.

// examine reports whether the cluster's DNS forwards the zone to federator. served is the zone of the replicas, or "".
func (f *DNSFacts) examine(l *problemList, at installed.Target, served string) {
	if f.usable() != nil {
		return
	}
	zone := DefaultZone
	if served != "" {
		zone = strings.TrimSuffix(served, ".")
	}
	switch has, right := f.Has(zone); {
	case !has:
		l.noteIn(checksDNS, info, "dns-zone", "the cluster's DNS to forward "+zone, "no forwarding rule, so pods cannot resolve the names of exported services", at.Federator("dns install", ""))
	case f.Unseen != "": // where it is to lead
	case !right && f.lacksCache(zone):
		l.noteIn(checksDNS, info, "dns-zone", "a forwarding rule that keeps answering while the replicas are down", "the rule of an earlier release, which has no cache",
			"run "+at.Federator("dns install", "")+" again")
	case !right:
		l.noteIn(checksDNS, warning, "dns-zone", "the cluster's DNS to forward "+zone+" to "+joinAddresses(f.Service), "it forwards the zone to another address", "run "+at.Federator("dns install", "")+" again")
	case f.NodeLocal:
		l.noteIn(checksDNS, info, "dns-node-local", "pods that send their DNS queries to CoreDNS", "pods send their queries to NodeLocal DNSCache", f.warnings(zone)[0])
	}
}
