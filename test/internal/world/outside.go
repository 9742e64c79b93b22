package world

import (
	"os"

	"github.com/federator/federator/test/support/nameserver"
)

// Outside is a machine that does not belong to the federation.
type Outside struct {
	*Machine
	// Names is the name server of the world. It has no records until the test sets some.
	Names *nameserver.Server

	resolvConf string
}

// Outside returns the machine "outside". The first call creates it in a region, and every process that is started from
// then on has its name server in /etc/resolv.conf.
func (w *World) Outside(region string) *Outside {
	w.Helper()
	w.mu.Lock()
	o := w.outside
	w.mu.Unlock()
	if o != nil {
		return o
	}
	o = &Outside{Machine: w.Machine(region, "outside")}
	packets, err := o.Host().ListenPacket("udp", o.Address()+":53")
	w.Must(err)
	o.Names = nameserver.On(w, packets)
	o.resolvConf = w.File("resolv.conf", "nameserver "+o.Address()+"\n")
	w.Must(os.Chmod(o.resolvConf, 0o644))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outside = o
	return o
}
