// Package admin changes the shape of a region at an operator's request. [Clusters] deletes a cluster from it, and [Leadership] moves
// its Raft leadership, for example before the maintenance of the leader's machine.
package admin
