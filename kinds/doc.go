// Package kinds is how a kind of object is declared, and how its documents are read and printed.
//
// Each kind has one [Declaration], in its feature: its names, the Go type of its spec, its validation, the role that may
// write it, the Raft protocols that it and its fields require, its Kubernetes resource and its table columns. The kinds
// that belong to no feature are declared here. Package builtin lists all of them, and everything else reads that list:
//
//	declarations ──> builtin ─┬─> Loader, and the commands apply, get, delete and validate
//	                          ├─> objectapi, which stores what operators apply
//	                          ├─> objectsync, which watches Kubernetes
//	                          ├─> the manual, and the tests of the CRDs and RBAC rules in deploy
//	                          └─> kindindex (generated) ──> the protocol gate and size limits of catalog and state
//
// To add a kind, declare it, list it in package builtin, and run "make manual". A CRD also needs a type in package
// v1alpha1, and the tests in deploy then name the manifests that lack it.
//
// A [Loader] reads documents in the shape of Kubernetes objects:
//
//	apiVersion: federator.dev/v1alpha1
//	kind: ExportRule
//	metadata:
//	  name: payments
//	spec:
//	  services: [payments/*]
//	  clusters: [us-1]
//
// It also reads the short form with kind, name and spec, and services files. [Object.YAML]
// writes a document that the loader reads back unchanged.
package kinds
