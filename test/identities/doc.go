// Package identities tries what leaves the federation, on the built program and with clients of other
// makes: JWT SVIDs, tokens of machines, foreign trust domains, and CAs above the root.
package identities
