// Package svid is a workload's side of its identity, in a pod or on a machine: its
// certificate and the trust bundle, in a directory or handed to the Workload API.
//
// A [Keeper] fetches the first certificate, with a key that it makes and that no
// replica sees, and renews it half-way through its life, with a new key.
// [Write] puts the three files in place the way the kubelet does with volumes: a
// directory of each version, and a link to the current one that is replaced in one
// step, so that certificate and key always belong together.
//
//	DIR/svid.pem   -> ..data/svid.pem     leaf and intermediate
//	DIR/key.pem    -> ..data/key.pem      PKCS #8, mode 0600
//	DIR/bundle.pem -> ..data/bundle.pem   every root of the trust domain
//	DIR/..data     -> ..svid-123
//
// A [Format] adds files for the JVM, or gives the key to another user. The keeper can
// tell the workload of new files, and [Check] finds out when that or a renewal fails.
//
// Where a replica is asked, and how it proves itself first, is package enroll.
package svid
