package machinecatalog

import (
	"crypto/sha256"
	"encoding/binary"
	"net/netip"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
)

// The 23 host bits of a virtual address are the number of an attempt, and a hash. The next attempt is used if
// another service has the same hash.
const (
	hashBits = 21
	attempts = 4
)

// names has the names of all services. A lookup hashes every digest, which takes one multiplication each.
type names struct {
	digests  []uint64
	names    []catalog.ServiceName
	position map[catalog.ServiceName]int
}

func newNames() names { return names{position: map[catalog.ServiceName]int{}} }

// set adds or removes a name, and reports whether it was added.
func (n *names) set(name catalog.ServiceName, present bool) (added bool) {
	i, known := n.position[name]
	switch {
	case present && !known:
		n.position[name] = len(n.names)
		n.digests = append(n.digests, digest(name))
		n.names = append(n.names, name)
	case !present && known:
		last := len(n.names) - 1
		n.digests[i], n.names[i] = n.digests[last], n.names[last]
		n.position[n.names[i]] = i
		delete(n.position, name)
		n.digests, n.names = n.digests[:last], n.names[:last]
	}
	return present && !known
}

// address returns the first address of a name that no other name has. It is invalid if there is none.
func (n *names) address(name catalog.ServiceName, key uint64) netip.Addr {
	for attempt := range uint32(attempts) {
		address := virtualAddress(attempt, hash(multiplier(key, attempt), digest(name)))
		others := n.at(address, key)
		free := len(others) == 0 || len(others) == 1 && others[0] == name
		if free && sidecar.VirtualNetwork().Contains(address.Next()) { // the last one is the broadcast address
			return address
		}
	}
	return netip.Addr{}
}

// at returns the names that have a virtual address.
func (n *names) at(address netip.Addr, key uint64) (found []catalog.ServiceName) {
	bits := binary.BigEndian.Uint32(address.AsSlice())
	factor := multiplier(key, bits>>hashBits%attempts)
	want := bits % (1 << hashBits)
	for i, d := range n.digests {
		if hash(factor, d) == want {
			found = append(found, n.names[i])
		}
	}
	return found
}

// The functions below are part of the protocol: a program keeps its addresses while the replicas are upgraded.

func digest(name catalog.ServiceName) uint64 {
	sum := sha256.Sum256([]byte(name.String()))
	return binary.BigEndian.Uint64(sum[:])
}

func multiplier(key uint64, attempt uint32) uint64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, key), attempt))
	return binary.BigEndian.Uint64(sum[:]) | 1
}

// hash is multiply-shift hashing. Two digests that were chosen without knowing the factor collide with a
// probability of at most 2 in 2^hashBits.
func hash(factor, digest uint64) uint32 { return uint32(factor * digest >> (64 - hashBits)) }

func virtualAddress(attempt, hash uint32) netip.Addr {
	address := sidecar.VirtualNetwork().Addr().As4()
	binary.BigEndian.PutUint32(address[:], binary.BigEndian.Uint32(address[:])|attempt<<hashBits|hash)
	return netip.AddrFrom4(address)
}
