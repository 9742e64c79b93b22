//go:build linux

package controlplane

import (
	"time"

	"github.com/federator/federator/test/support/proxyrules"
)

// Profile says how a cluster differs from one of kubeadm, which is the zero value.
type Profile struct {
	PodCIDRs PodCIDRs
	// DNS takes effect with [Options.DNS].
	DNS DNSAddOn
	// BalancersByName makes [BalancersByName] the initial state of the load balancers.
	BalancersByName bool
	// AdmissionsEnforcer adds two expressions to the namespaceSelector of every mutating webhook, as the field manager
	// [AdmissionsEnforcer], unless the configuration opts out.
	AdmissionsEnforcer bool
	// PrivateControlPlane lets this machine, and so the API server, connect only to the ports 443 and 10250 of pods. The
	// test then reaches pods with [Cluster.Dial] and [Cluster.Fetch].
	PrivateControlPlane bool
	// SecurityContextConstraints admits pods as OpenShift does. See scc.go.
	SecurityContextConstraints bool
	// CNIBinaryDir is the nodes' directory of CNI plugins, below /opt, /home or /var/lib. If it is set, the network is
	// configured in /etc/cni/net.d, and pods may write to both directories without changing this machine.
	CNIBinaryDir string
	// NetworkPolicies are enforced. See networkpolicy.go.
	NetworkPolicies bool
	// OtherProxies are those that the provider offers in place of kube-proxy. The nodes run kube-proxy anyway, so tests apply
	// these rules to the cluster's EndpointSlices.
	OtherProxies []proxyrules.Rule
	// NodeAnnotations are KEY=VALUE pairs that the network plugin puts on every node.
	NodeAnnotations []string
	// IPTables runs kube-proxy in that mode, instead of nftables. With MasqueradeAll, servers see the node's address in place of a pod's.
	IPTables, MasqueradeAll bool
	// SecondNode adds a node, which gets half of the pods' addresses. Load balancers and faults use only the first.
	SecondNode bool
	// NodeGrace is how long after its last heartbeat a node and its pods stop being ready. The default is 20 s, and that of
	// Kubernetes 50 s.
	NodeGrace time.Duration
}

// PodCIDRs is how the field spec.podCIDRs of the nodes relates to the addresses of their pods.
type PodCIDRs int

const (
	// TruePodCIDRs contain the addresses of the node's pods.
	TruePodCIDRs PodCIDRs = iota
	// NoPodCIDRs leaves the field empty, as where pods get addresses of a cloud's network.
	NoPodCIDRs
	// UnusedPodCIDRs are allocated, but the network plugin ignores them, as Calico's own IPAM does.
	UnusedPodCIDRs
)

// unusedPodCIDR is the range of [UnusedPodCIDRs] in every cluster. It is the default of RKE2.
const unusedPodCIDR = "10.42.0.0/16"

// EKS imitates Amazon EKS with the VPC CNI and the CoreDNS add-on. An update of that add-on reverts the Corefile; see
// [Cluster.UpdateDNSAddOn].
func EKS() Profile {
	return Profile{PodCIDRs: NoPodCIDRs, BalancersByName: true}
}

// AKS imitates Azure Kubernetes Service with Azure CNI, which can use Cilium.
func AKS() Profile {
	return Profile{PodCIDRs: NoPodCIDRs, DNS: CoreDNSOfAKS, AdmissionsEnforcer: true, OtherProxies: []proxyrules.Rule{proxyrules.Cilium117()}}
}

// GKE imitates a private cluster of Google Kubernetes Engine with kube-dns and network policy enforcement. Its
// Dataplane V2 is Cilium.
func GKE() Profile {
	return Profile{
		DNS:                 KubeDNS,
		PrivateControlPlane: true,
		CNIBinaryDir:        "/home/kubernetes/bin",
		NetworkPolicies:     true,
		OtherProxies:        []proxyrules.Rule{proxyrules.Cilium117()},
	}
}

// OpenShift imitates OpenShift 4 with OVN-Kubernetes. It has neither CRI-O, nor SELinux, nor Multus.
func OpenShift() Profile {
	return Profile{
		PodCIDRs:                   NoPodCIDRs,
		DNS:                        DNSOperator,
		SecurityContextConstraints: true,
		CNIBinaryDir:               "/var/lib/cni/bin",
		NetworkPolicies:            true,
		OtherProxies:               []proxyrules.Rule{proxyrules.OVN11(), proxyrules.OVN13()},
		NodeAnnotations:            []string{"k8s.ovn.org/node-subnets={}"},
	}
}

// RKE2 imitates RKE2 with Calico.
func RKE2() Profile {
	return Profile{PodCIDRs: UnusedPodCIDRs, DNS: CoreDNSOfRKE2, CNIBinaryDir: "/opt/cni/bin", NetworkPolicies: true}
}
