// Package svid fetches and renews a workload's certificate and trust bundle, in a pod or
// on a machine. It writes them to a directory or passes them to the Workload API.
//
// A [Keeper] generates a private key, which never leaves the workload, and fetches a
// certificate for it. Halfway through the certificate's lifetime, it renews the
// certificate with a new key.
//
// [Write] updates the files atomically, as the kubelet does for volumes. Each version has
// its own directory, and one symbolic link selects the current version, so the certificate
// and the key always match.
//
//	DIR/svid.pem   -> ..data/svid.pem     leaf and intermediate
//	DIR/key.pem    -> ..data/key.pem      PKCS #8, mode 0600
//	DIR/bundle.pem -> ..data/bundle.pem   every root of the trust domain
//	DIR/..data     -> ..svid-123
//
// A [Format] adds files for the JVM, or sets the owner of the key. The Keeper can notify
// the workload of new files. [CheckOptions.Check] reports when that notification or a renewal fails.
//
// Package enroll implements the requests to the replicas.
package svid
