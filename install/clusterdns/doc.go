// Package clusterdns makes a cluster's DNS forward the federation's zone, and finds out whether that DNS works. Its edits are pure
// functions on text. Package install applies them, and reports the problems.
//
// In a CoreDNS Corefile, it adds a forwarding block between two marker lines, and can remove it again to restore the file byte for
// byte. It refuses to edit a file that it cannot parse, whose markers are damaged, or in which another block or plugin serves the
// zone. It never changes a line that it did not write.
//
// Some providers do not allow edits of the Corefile. An [AddOn] is one field of one object, from which such a provider configures
// its DNS server: the stub domains of kube-dns, the servers of OpenShift's DNS operator, or the Helm values of RKE2's CoreDNS.
package clusterdns
