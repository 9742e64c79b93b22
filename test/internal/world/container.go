package world

import (
	"github.com/federator/federator/test/internal/cgroup"
)

// Container is a machine whose new processes share limits, together with their children. It has the network and the files
// of the machine.
type Container struct {
	*Machine
	group *cgroup.Group
}

// Container returns a container on the machine. It is removed with its processes when the test ends.
func (m *Machine) Container(limits cgroup.Limits) *Container {
	m.w.Helper()
	group, err := cgroup.New(limits)
	m.w.Must(err)
	tb := m.w.TB
	tb.Cleanup(func() {
		if err := group.Remove(); err != nil {
			tb.Error(err)
		}
	})
	limited := *m
	limited.cgroups = group.Dirs()
	return &Container{Machine: &limited, group: group}
}

// OOMKilled reports whether the kernel has killed a process of the container for lack of memory.
func (c *Container) OOMKilled() bool {
	c.w.Helper()
	kills, err := c.group.OOMKills()
	c.w.Must(err)
	return kills > 0
}

// Throttled reports whether a process of the container has had to wait because of the limit on its CPU.
func (c *Container) Throttled() bool {
	c.w.Helper()
	periods, err := c.group.Throttled()
	c.w.Must(err)
	return periods > 0
}
