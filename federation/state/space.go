package state

import (
	"fmt"
	"math"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// space is the free space of a file system, in bytes.
type space struct {
	free uint64 // for a process without privileges
	size uint64

	freeFiles, files uint64 // free and total inodes; 0 if the file system has no limit
}

func spaceOf(dir string) (space, error) {
	var usage unix.Statfs_t
	if err := unix.Statfs(dir, &usage); err != nil {
		return space{}, fmt.Errorf("measure the free space of %s: %w", dir, err)
	}
	block := uint64(usage.Bsize) // the type of Bsize depends on the platform
	return space{free: block * uint64(usage.Bavail), size: block * usage.Blocks, freeFiles: uint64(usage.Ffree), files: uint64(usage.Files)}, nil
}

// spaceTimeout is how long a caller waits for the free space. On a network file system that hangs, statfs hangs too.
const spaceTimeout = 200 * time.Millisecond

// spaceMeter measures the free space without blocking its callers.
type spaceMeter struct {
	dir     string
	measure func(dir string) (space, error)

	mu   sync.Mutex
	last space
	err  error
	// measured is closed when the running measurement ends, and is nil if none runs.
	measured chan struct{}
}

// read returns a new measurement, or the last one if the file system does not answer.
func (m *spaceMeter) read() (space, error) {
	m.mu.Lock()
	if m.measured == nil {
		m.measured = make(chan struct{})
		go m.update()
	}
	measured := m.measured
	m.mu.Unlock()
	select {
	case <-measured:
	case <-time.After(spaceTimeout):
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.last, m.err
}

func (m *spaceMeter) update() {
	usage, err := m.measure(m.dir)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last, m.err = usage, err
	close(m.measured)
	m.measured = nil
}

// A disk is low on bytes or inodes only when both the absolute and the relative threshold are
// crossed. A small volume may be small on purpose, and a tenth of a large one may be plenty.
const (
	lowBytes = 1 << 30
	lowFiles = 1000
	lowPart  = 10 // the relative threshold is the total divided by this
)

func (s space) low() bool { return s.free < lowBytes && s.free < s.size/lowPart }

// fewFiles reports whether the disk is running out of inodes.
func (s space) fewFiles() bool { return s.freeFiles < lowFiles && s.freeFiles < s.files/lowPart }

func (s space) lowSpaceError(dir string) error {
	switch {
	case s.low():
		return &Error{Code: "disk-low", Message: fmt.Sprintf("%d MiB of %d MiB are free on the disk of %s", s.free>>20, s.size>>20, dir)}
	case s.fewFiles():
		return &Error{Code: "disk-low", Message: fmt.Sprintf("the disk of %s is running out of inodes, with room for %d more files of %d (df -i): find and delete unneeded small files", dir, s.freeFiles, s.files)}
	}
	return nil
}

// diskFree is the free space of the data directory's disk in bytes, NaN if it cannot be measured.
func (n *Node) diskFree() float64 {
	usage, err := n.space.read()
	if err != nil || usage.size == 0 {
		return math.NaN()
	}
	return float64(usage.free)
}
