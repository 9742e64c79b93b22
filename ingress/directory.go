package ingress

import "github.com/federator/federator/catalog/policy/traffic"

// Directory has the Gateways that a replica serves. It is safe for concurrent use, and its results are never changed.
type Directory interface {
	// Ready reports whether every source has been read once. Until then no gateway is served.
	Ready() bool
	// Gateway returns an accepted Gateway, or nil.
	Gateway(name traffic.Name) *Gateway
	// Gateways returns all of them, in order of their names.
	Gateways() []*Gateway
	// KeyPair returns the valid key pair in a Secret, or nil. Only a Gateway that refers to it may get it.
	KeyPair(secret traffic.Name) *KeyPair
	// Watch returns a new watcher of changes.
	Watch() Watcher
}

// Watcher collects the changes of a [Directory] for one reader.
type Watcher interface {
	// Changed is readable when Take has something to return.
	Changed() <-chan struct{}
	// Take returns what has changed since its last call.
	Take() Changes
	Close()
}

// Changes names the results of a [Directory] that may differ from before.
type Changes struct {
	Gateways, KeyPairs []traffic.Name
}

// KeyPair is a certificate chain and its private key, in PEM. It is never stored, logged or printed.
type KeyPair struct {
	Chain, Key []byte
}
