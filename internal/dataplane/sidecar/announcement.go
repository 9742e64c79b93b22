package sidecar

// A permissive port waits only briefly for a TLS handshake, because a caller without a sidecar may be waiting for the
// server's greeting. So an Envoy that is going to speak first says that in the TTL of its packets, and the capture rules keep
// the connection from being accepted until its first bytes have arrived. The TTL grants nothing, and needs no other port.
const (
	// AnnouncingTTL says that the caller speaks first if the server has a sidecar.
	AnnouncingTTL = 200
	// CertainTTL says that the caller speaks first to any server. Its own capture rules then also delay the connection,
	// which a gateway cannot do.
	CertainTTL = AnnouncingTTL + 1
	// LeastAnnouncingTTL is what may be left of these on arrival. Systems start with 64, 128 or 255.
	LeastAnnouncingTTL = 160
)
