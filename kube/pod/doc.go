// Package pod handles the Kubernetes side of a replica that runs in a StatefulSet: finding its external addresses, joining its
// region, and leaving it. It does not depend on the replica. Package inpod connects the two.
//
// A pod with an empty disk creates the ConfigMap federator-waiting-POD, and waits for a join token in the key "token" of the
// Secret federator-join-POD. Either a member of the same cluster ([Inviter]) or an operator creates the Secret. The pod deletes
// both objects after joining, even if it crashed in between, and Kubernetes deletes them with the pod. A pod gets its Secret by
// name, and never lists or watches Secrets. The ConfigMap names the pod's disk, so that the [Inviter] can tell an unfinished
// join from a lost disk.
//
// Without its own Secret, the pod with ordinal 0 uses the token in the Secret federator-join. That
// Secret is for GitOps, and is never changed or deleted.
//
// The pod with ordinal 0 creates the trust domain instead if the ConfigMap federator-init
// exists and is unused. That ConfigMap holds only the public recovery key.
package pod
