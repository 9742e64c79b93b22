// Package inpod runs a replica in a pod of a Kubernetes StatefulSet. The replica joins its region
// automatically, follows changes of the pod's addresses, and leaves when the StatefulSet is scaled down.
// Package kube/pod reads and writes the Kubernetes objects for this.
package inpod
