package capture

import (
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// timeouts say for how long Linux tracks an idle connection in some states of TCP.
type timeouts struct {
	name                            string
	established, finWait, closeWait time.Duration
}

const day = 24 * time.Hour

var (
	// programTimeouts keep the program's connections to its sidecar redirected for nearly as long as Linux can. It would
	// forget one that is half-closed after a minute, and reset it when the answer comes.
	programTimeouts = timeouts{name: "long_timeouts", established: 20 * day, finWait: 20 * day, closeWait: 20 * day}
	// sidecarTimeouts are the defaults of Linux. The sidecar's own connections have keepalive probes.
	sidecarTimeouts = timeouts{name: "sidecar_timeouts", established: 5 * day, finWait: 2 * time.Minute, closeWait: time.Minute}
)

// setTimeouts sets for how long the connections of the program and of its sidecar are tracked.
//
// Both are forgotten as soon as they are reset. For ten seconds, Linux would otherwise take a new connection with the same
// addresses and ports for the old one, and skip the NAT rules. The guards drop such a SYN, which would delay the call.
//
// It does nothing if the kernel lacks CONFIG_NF_CONNTRACK_TIMEOUT. namespace is that of the table.
//
// Without these timeouts, Linux forgets the redirection of an idle connection after 5 days, or after a minute once it is
// half-closed. The next data from the server then resets it.
func (r *ruleset) setTimeouts(namespace string, outboundPort uint16) {
	err := transact(namespace, func(conn *nftables.Conn) error {
		trial := conn.AddTable(&nftables.Table{Family: nftables.TableFamilyINet, Name: "federator-trial"})
		programTimeouts.addTo(conn, trial)
		conn.DelTable(trial)
		return nil
	})
	if err != nil {
		return
	}
	add := r.chain("timeouts", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityFilter)
	add(toPort(outboundPort), inState(expr.CtStateBitNEW), redirected(true), programTimeouts.addTo(r.conn, r.table))
	add(r.ofSidecar(), inState(expr.CtStateBitNEW), sidecarTimeouts.addTo(r.conn, r.table))
}

// encodingTimeouts guards a global map that the library writes when it encodes timeouts. The map keeps what was written, so
// every policy must set the same states.
var encodingTimeouts sync.Mutex

// addTo adds the timeouts to a table, and returns the action that applies them to a new connection.
func (t timeouts) addTo(conn *nftables.Conn, table *nftables.Table) match {
	object := &nftables.NamedObj{Table: table, Name: t.name, Type: nftables.ObjTypeCtTimeout, Obj: &expr.CtTimeout{
		L3Proto: unix.NFPROTO_INET,
		L4Proto: unix.IPPROTO_TCP,
		Policy: expr.CtStatePolicyTimeout{
			expr.CtStateTCPESTABLISHED: uint32(t.established.Seconds()),
			expr.CtStateTCPFINWAIT:     uint32(t.finWait.Seconds()),
			expr.CtStateTCPCLOSEWAIT:   uint32(t.closeWait.Seconds()),
			expr.CtStateTCPCLOSE:       0,
		},
	}}
	encodingTimeouts.Lock()
	defer encodingTimeouts.Unlock()
	conn.AddObj(object)
	return match{&expr.Objref{Type: int(object.Type), Name: object.Name}}
}
