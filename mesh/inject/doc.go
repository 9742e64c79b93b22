// Package inject adds the transparent sidecar to Kubernetes pods. [Pod] is the change as a pure function, and
// package webhook is the admission webhook with which the replicas apply it.
//
// A pod gets two native sidecar containers before its own init containers. The first, federator-agent, installs
// the capture rules, writes Envoy's bootstrap, keeps the certificate valid and answers the kubelet's probes. The
// second, federator-proxy, is a stock Envoy. The kubelet starts the pod's own containers only once
// connections are captured and Envoy has its configuration.
//
// There is no third container for the privileged step, because the kubelet spends up to a second on each one.
// The agent gives up its privileges instead.
package inject
