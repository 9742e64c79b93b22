// Package hostendpoints gives addresses to the endpoints that are written as host names, and reports the names that
// do not resolve.
//
// Every replica resolves the names of its own cluster, so that a new health owner has current answers. No replica
// remembers an earlier answer: while a lookup fails, the name keeps the addresses that the region has published.
package hostendpoints
