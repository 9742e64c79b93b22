// Package clusters has the end-to-end tests on Kubernetes clusters with nodes, which package controlplane starts. The
// image of federator contains the program that the other suites test. The tests have the build tag e2e.
//
// # The shared federation
//
// Most tests call need, and share one federation, which the first of them starts: the clusters us-west, eu-central and
// asia-east, each a region of that name. eu-central is installed by the command install, and the others from
// deploy/clusters. Their nodes have no pod CIDRs, and a second field manager edits their webhooks. The tests run in the
// order of their files, and leave the federation as they found it. These do not require suite.Full, and CI runs the
// first test of formed_test.go, and namespaces_test.go:
//
//	formed_test.go      installation, joining, and a second installation
//	namespaces_test.go  exports, imports and failover; with suite.Full also policies, drills and identities
//	sidecars_test.go    injected pods that call each other with mTLS, by a route
//	ingress_test.go     a Gateway that uses mTLS and fails over
//	plainclient_test.go a pod without a sidecar loses no call while a Deployment scales and rolls
//	probe_test.go       check --probe; with suite.Full also its failure and its interruption
//	privileges_test.go  the permissions that are granted are the ones that are used
//
// # Clusters of their own
//
// A test that installs federator in another way calls ownClusters, and requires suite.Full. These tests run in parallel,
// after the shared federation has been removed. Those that can use the same clusters are subtests in sets_test.go.
//
// The tests in providers_test.go follow the manual in clusters that imitate EKS, AKS, GKE, OpenShift and RKE2. Those in
// adoption_test.go follow docs/failover/keep-name.md, with Traefik and gdnsd. That in upgrade_test.go follows the
// changelog's steps from the latest release. Those in darkregion_test.go and nodecost_test.go measure the nodes' daemon.
//
// # Flags
//
// With -kubeconfig FILE the tests run on existing clusters, such as those of test/kind. The contexts must be named like
// the clusters, with or without the prefix kind-. The images must be loaded, and pods must reach the pods of the other
// clusters. Most tests are then skipped; test/kind/README.md lists them.
//
// -conformance passes flags to a conformance suite, for example -conformance '-run-test MeshBasic'.
package clusters
