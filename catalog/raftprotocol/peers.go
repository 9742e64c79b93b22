package raftprotocol

import "fmt"

// The oldest release that this build works with, and the highest protocol of that release.
const (
	OldestPeerRelease = "0.8.0"
	OldestPeer        = KeptConnections
)

// CheckPeer returns the refusal of a peer whose highest protocol is below [OldestPeer]. It accepts 0, which means that the
// protocol is not known.
func CheckPeer(peer string, highest int) error {
	if highest == 0 || highest >= OldestPeer {
		return nil
	}
	return fmt.Errorf("%s is too old: it supports Raft protocols up to %d, and releases after %s require %d; upgrade it to %[3]s first",
		peer, highest, OldestPeerRelease, OldestPeer)
}
