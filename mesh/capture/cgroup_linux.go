package capture

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/google/nftables/expr"
)

// hashSeed is arbitrary. Without one, the kernel would choose a random seed.
const hashSeed = 1

// ifSocket adds the rule that applies an action to a packet that matches, and that belongs to a socket of the cgroup.
//
// It also requires the cgroup's parent. A saved ruleset may be loaded after a boot, when other cgroups have the same IDs.
func (r *programRules) ifSocket(c Cgroup, add func(...match), condition, action match) {
	for level := c.MinLevel; level <= c.MaxLevel; level++ {
		add(slices.Concat(condition, r.inCgroup(level, c.ID), r.inCgroup(level-1, r.ParentCgroup)), action)
	}
}

// inCgroup matches a packet whose socket has a cgroup as its ancestor at a level.
//
// It compares a hash of the ID. nft would list the ID itself as a path, and refuse the whole ruleset once that path is gone.
func (r *programRules) inCgroup(level uint32, id uint64) match {
	socket := &expr.Socket{Key: expr.SocketKeyCgroupv2, Level: level, Register: register}
	key := binary.NativeEndian.AppendUint64(nil, id)
	if !r.hashed {
		return match{socket, equals(key...)}
	}
	hash := &expr.Hash{
		Type:           expr.HashTypeJenkins,
		SourceRegister: register,
		DestRegister:   register,
		Length:         uint32(len(key)),
		Modulus:        math.MaxUint32,
		Seed:           hashSeed,
	}
	scaled := uint64(jenkins(key)) * math.MaxUint32 >> 32 // the kernel applies a modulus like this
	return match{socket, hash, equals(native(uint32(scaled))...)}
}

// jenkins computes Bob Jenkins's hash lookup3 of eight bytes, as nftables does.
func jenkins(key []byte) uint32 {
	const initial = 0xdeadbeef + 8 + hashSeed
	state := [3]uint32{initial + binary.LittleEndian.Uint32(key), initial + binary.LittleEndian.Uint32(key[4:]), initial}
	for i, rotation := range []int{14, 11, 25, 16, 4, 14, 24} {
		to, from := (i+2)%3, (i+1)%3
		state[to] = (state[to] ^ state[from]) - bits.RotateLeft32(state[from], rotation)
	}
	return state[2]
}
