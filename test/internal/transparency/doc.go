// Package transparency checks that traffic arrives as it was sent.
//
// A case is an exchange between a client and a server, which both record what they see. [Run] plays
// every case once directly and once through each [Path], and compares the records. They may differ
// only as the list in differences.go says, which docs/reference/proxies.md prints.
//
// To test another kind of proxy, pass a [Path] to [Run]. TestTransparency in test/xds does that for the
// ports of Envoy and for the gateways, and those in test/sidecars and test/mesh for the sidecars of pods
// and of machines. These also run under each [Condition].
package transparency
