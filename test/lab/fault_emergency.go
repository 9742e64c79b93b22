package lab

import (
	"errors"
	"os"

	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/support/smalldisk"
)

// halfBroken returns a path between two regions that loses one kind of packet, while a workload of the first fails. The regions
// are otherwise left alone, because a replica that restarts meanwhile can only learn the health from its stalled stream.
func halfBroken(what string, workload *Workload, other string, change func(*wan.Link)) Fault {
	both := [][2]string{{workload.Region, other}, {other, workload.Region}}
	return halfBrokenPath{Together{&Weather{Words: what + " lost", Pairs: both, Strains: true, Change: change}, SickAlone{Sick{workload}}}, other}
}

type halfBrokenPath struct {
	Together
	other string
}

// Touches implements [Fault].
func (f halfBrokenPath) Touches() []string { return append(f.Together.Touches(), f.other) }

// OldDisk is that a replica is put back to a copy of its data directory. Begin makes the copy, and End starts the replica from it.
type OldDisk struct{ Replica *replica }

func (f OldDisk) String() string { return "put back to an older copy: " + f.Replica.String() }

// Touches implements [Fault]. Raft needs the other voters while this one lacks what it has acknowledged.
func (f OldDisk) Touches() []string { return []string{f.Replica.Region} }

// Begin implements [Fault].
func (f OldDisk) Begin(w *World) error {
	return f.whileKilled(w, func(dir, saved string) error { return copyDir(dir, saved) })
}

// End implements [Fault].
func (f OldDisk) End(w *World) error {
	return f.whileKilled(w, func(dir, saved string) error { return errors.Join(swapDir(saved, dir), os.RemoveAll(saved)) })
}

func (f OldDisk) whileKilled(w *World, do func(dir, saved string) error) error {
	killed := Killed{[]*replica{f.Replica}}
	if err := killed.Begin(w); err != nil {
		return err
	}
	return errors.Join(do(f.Replica.Dir, f.Replica.Dir+".old"), killed.End(w))
}

// HungDisk is that no write to a replica's disk completes. The replica must go on answering lookups.
type HungDisk struct {
	Replica *replica
	thaw    func() error
}

func (f *HungDisk) String() string { return "hung: the disk of " + f.Replica.String() }

// Touches implements [Fault].
func (f *HungDisk) Touches() []string { return []string{f.Replica.String()} }

// Begin implements [Fault].
func (f *HungDisk) Begin(*World) (err error) {
	f.thaw, err = smalldisk.Freeze(f.Replica.Dir)
	return err
}

// End implements [Fault].
func (f *HungDisk) End(*World) error { return f.thaw() }
