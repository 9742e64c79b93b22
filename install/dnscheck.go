package install

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/install/clusterdns"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/connectiontest"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

var (
	codeDNSZone = problem.ClusterDNS.Declare("dns-zone", problem.Error|problem.Warning|problem.Info,
		"Cluster DNS does not forward the zone", problem.See("../clients/cluster-dns.md"))
	codeDNSCorefile  = problem.ClusterDNS.Declare("dns-corefile", problem.Error, "Corefile is invalid")
	codeDNSNodeLocal = problem.ClusterDNS.Declare("dns-node-local", problem.Warning|problem.Info, "NodeLocal DNSCache needs a rule",
		problem.See("../clients/cluster-dns.md#nodelocal-dnscache"))
	codeDNSUnknown = problem.ClusterDNS.Declare("dns-unknown", problem.Warning, "Cluster DNS was not checked")
)

// lookup is the result of resolving a name of the zone in a pod. It is zero if that could not be tried.
type lookup struct {
	resolved bool
	failure  string
}

// lookupTimeout limits a lookup, including the time to start its program in the pod.
const lookupTimeout = connectiontest.LookupTimeout + 5*time.Second

// tryLookup resolves a name of the zone in a replica's pod, which uses the cluster's DNS like any other. That shows
// whether the configuration has taken effect, and it works for DNS servers that federator does not know.
func tryLookup(ctx context.Context, c *laptop.Cluster, pod, zone string) lookup {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	line := testFrom(ctx, c, pod, "--lookup", zone)
	if cause, failed := strings.CutPrefix(line, connectiontest.Failed); failed {
		return lookup{failure: "in pod " + pod + ", " + brief.ASCII(cause)}
	}
	return lookup{resolved: line == connectiontest.Resolved}
}

// usesCloudDNS reports whether the failed query went to the metadata server, which is the resolver with Cloud DNS for GKE.
func (l lookup) usesCloudDNS() bool { return strings.Contains(l.failure, " on 169.254.169.254:53") }

const cloudDNSAdvice = `the cluster uses Cloud DNS, which cannot reach a cluster IP; follow "GKE with Cloud DNS" in docs/clients/cluster-dns.md`

// maxLogsRead is the number of CoreDNS pods whose logs check reads. All of them load the same Corefile.
const maxLogsRead = 3

// lookAtEffect checks whether the DNS configuration works. servedZone is the zone of the replicas, or "" if none responds.
func (f *DNSFacts) lookAtEffect(ctx context.Context, c *laptop.Cluster, replicas []Pod, servedZone string) {
	if i := slices.IndexFunc(replicas, func(p Pod) bool { return p.Ready }); i >= 0 && servedZone != "" {
		f.lookup = tryLookup(ctx, c, replicas[i].Name, strings.TrimSuffix(servedZone, "."))
	}
	options := &corev1.PodLogOptions{TailLines: new(int64(200)), LimitBytes: new(int64(256 << 10))}
	for _, name := range f.pods[:min(len(f.pods), maxLogsRead)] {
		log, _ := c.Core.CoreV1().Pods(metav1.NamespaceSystem).GetLogs(name, options).DoRaw(ctx) // the user may lack the permission
		if line := clusterdns.Rejection(string(log)); line != "" {
			f.rejection = "pod " + name + " logs: " + brief.Clip(brief.ASCII(line), 300, "...")
			return
		}
	}
}

// examine reports whether pods can resolve the zone. servedZone is the zone of the replicas, or "" if none responds.
// It compares the configuration with the result of a real lookup. A lookup that was not tried has neither resolved nor failed.
func (f *DNSFacts) examine(l *problemList, at installed.Target, servedZone string) {
	zone := cmp.Or(strings.TrimSuffix(servedZone, "."), DefaultZone)
	install := "run " + at.Federator("dns install", "")
	expected := "the cluster's DNS to forward " + zone + " to federator"
	note := func(severity, found, action string) {
		l.note(severity, codeDNSZone, expected, found, action)
	}
	if f.examineCorefile(l, at, zone) {
		return
	}
	servers, hasAnyRule, configErr := f.servers(zone)
	knowsBothAddresses := len(servers) > 0 && len(f.Service) > 0 // those in the rule, and those of the Service federator-dns
	misdirected := hasAnyRule && knowsBothAddresses && !clusterdns.SameServers(servers, f.Service)
	hasFederatorRule, upToDate := f.Has(zone)
	outdated := hasFederatorRule && !upToDate && f.Unseen == "" // Unseen is set if the rule's target Service is unreadable
	switch {
	case f.lookup.usesCloudDNS():
		note(severe, f.lookup.failure, cloudDNSAdvice)
	case configErr != nil && f.lookup.failure != "":
		note(severe, f.lookup.failure, configErr.Error())
	case configErr != nil && !f.lookup.resolved:
		l.note(warning, codeDNSUnknown, expected, "that cannot be verified: "+configErr.Error(),
			"in a pod, run: nslookup -type=TXT dns-version."+zone)
	case configErr != nil: // names resolve, so the configuration does not matter
	case !hasAnyRule && !f.lookup.resolved:
		note(severe, "no forwarding rule, so pods cannot resolve the names of exported services",
			install+"\n"+`if you have done that before, the provider has reverted the rule; see docs/clients/cluster-dns.md`)
	case !hasAnyRule && !f.NodeLocal: // NodeLocal DNSCache may have a rule of its own, which is not read
		note(warning, "no forwarding rule; names still resolve, either until the DNS server reloads, or through a resolver outside the cluster", install)
	case misdirected && (hasFederatorRule || !f.lookup.resolved): // a user's rule may forward elsewhere, as long as it works
		action := install + " again"
		if !hasFederatorRule {
			action = "correct that rule, or remove it and " + install
		}
		note(severe, fmt.Sprintf("it forwards the zone to %s, but the Service federator-dns is at %s", strings.Join(servers, " "), joinAddresses(f.Service)), action)
	case f.lookup.failure != "":
		steps := append(f.warnings(zone), "a new rule takes effect within two minutes; otherwise check that no NetworkPolicy or firewall "+
			"blocks port 53 from the DNS pods to the replicas, and see docs/clients/cluster-dns.md")
		note(severe, "there is a forwarding rule, but "+f.lookup.failure, strings.Join(steps, "\n"))
	case outdated && hasAnyRule:
		note(warning, "a forwarding rule that differs from the one that federator writes", install+" again")
	case f.Other == "" && clusterdns.SharesBlock(f.nodeLocalCorefile, zone): // the cache of cluster.local has CoreDNS's default minimum
		l.note(warning, codeDNSNodeLocal, "NodeLocal DNSCache to keep the replicas' TTL",
			"it keeps every answer for at least 5 s, which delays failover", nodeLocalAdvice(zone))
	case f.needsNodeLocalRule() && !f.lookup.resolved:
		l.note(info, codeDNSNodeLocal, "pods that send their DNS queries to CoreDNS",
			"pods send their queries to NodeLocal DNSCache", f.warnings(zone)[0])
	}
}

// examineCorefile reports a Corefile that CoreDNS cannot load, and returns true if it has reported one.
func (f *DNSFacts) examineCorefile(l *problemList, at installed.Target, zone string) bool {
	const effect = "; CoreDNS will fail when it restarts, and then no name resolves"
	found := ""
	action := "correct the Corefile; " + at.Federator("dns delete", "") + " removes federator's rule from it"
	_, parseErr := clusterdns.ParseCorefile(f.Corefile)
	if parseErr == nil {
		_, parseErr = clusterdns.ParseCorefile(f.Custom[customKey])
	}
	switch {
	case f.oldCoreDNS != "" && f.addOn == nil && strings.Contains(f.markedBlock(), "serve_stale"): // that version is too old for the cache
		found = "CoreDNS " + f.oldCoreDNS + " cannot parse the cache plugin in the rule for " + zone
		action = "run " + at.Federator("dns install", "") + " again, which writes a rule for this version, or upgrade CoreDNS to 1.9.4 or later"
	case f.rejection != "":
		found = f.rejection
	case parseErr != nil:
		found = "the Corefile is invalid: " + parseErr.Error()
	default:
		return false
	}
	l.note(severe, codeDNSCorefile, "a Corefile that CoreDNS can load", found+effect, action)
	return true
}

// markedBlock returns the text that federator has added to the Corefile, or to coredns-custom.
func (f *DNSFacts) markedBlock() string {
	_, block, _ := strings.Cut(f.editedText(), "# BEGIN federator.dev")
	block, _, _ = strings.Cut(block, "# END federator.dev")
	return block
}

// servers returns where the cluster's DNS forwards the zone, whoever wrote the rule.
func (f *DNSFacts) servers(zone string) (servers []string, found bool, err error) {
	if err := f.checkEditable(); err != nil {
		return nil, false, err
	}
	if f.addOn != nil { // kube-dns, OpenShift or RKE2, which are configured through another object
		if servers, found, err = f.addOn.Servers(zone); found || err != nil {
			return servers, found, err
		}
	}
	texts := []string{f.Corefile}
	for key, text := range f.Custom {
		if f.Includes != "" && strings.HasSuffix(key, ".server") { // the Corefile imports these keys of coredns-custom
			texts = append(texts, text)
		}
	}
	for _, text := range texts {
		if servers, found = clusterdns.ServersInCorefile(text, zone); found {
			break
		}
	}
	return servers, found, nil
}
