// Package acme lets ACME clients such as cert-manager, certbot and lego publish DNS-01 challenges in the public zone. It is no
// ACME client itself, and never sees a certificate's key.
//
//	client ─ RFC 2136 with TSIG ─> server.go ─> update.go, rights.go ─> store.go ─> Raft ─> zonerecords.Table in every region
//
// A key belongs to one namespace in one cluster, and is sealed in the Raft state of that cluster's region. So an update needs
// only that region's quorum.
package acme
