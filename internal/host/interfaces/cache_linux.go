package interfaces

import (
	"sync"

	"golang.org/x/sys/unix"
)

// Cache repeats [Look] only after the kernel has announced a change. That is for a caller that looks all the time, because the cost of
// Look grows with the square of the interfaces. The zero value is ready to use, and safe for concurrent use.
type Cache struct {
	mu      sync.Mutex
	socket  int
	isOpen  bool
	machine *Machine // nil if the last look failed
}

// Look returns the current network configuration, which the caller must not change.
func (c *Cache) Look() (Machine, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if changed := c.takeChanges(); c.machine != nil && !changed {
		return *c.machine, nil
	}
	c.machine = nil
	m, err := Look()
	if err == nil {
		c.machine = &m
	}
	return m, err
}

// takeChanges discards the kernel's announcements, and reports whether there may have been any since the last call.
func (c *Cache) takeChanges() (changed bool) {
	if !c.isOpen {
		c.open()
		return true
	}
	for {
		if _, err := unix.Read(c.socket, make([]byte, 1)); err != nil {
			return changed || err != unix.EAGAIN // another error says that announcements were lost
		}
		changed = true
	}
}

func (c *Cache) open() {
	socket, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return
	}
	const groups = unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR | unix.RTMGRP_IPV4_ROUTE | unix.RTMGRP_IPV6_ROUTE
	if err := unix.Bind(socket, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		_ = unix.Close(socket)
		return
	}
	c.socket, c.isOpen = socket, true
}

// Close releases the cache's socket.
func (c *Cache) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isOpen {
		_ = unix.Close(c.socket)
		c.isOpen = false
	}
}
