package capture

import (
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// trackingTime is nearly the longest for which Linux can track an idle connection.
const trackingTime = 20 * 24 * time.Hour

// trackIdleCalls keeps the program's connections to its sidecar redirected while they are idle. Linux would forget one that
// is half-closed after a minute, and reset it when the answer comes. Its other connections have keepalive probes.
//
// It does nothing if the kernel lacks CONFIG_NF_CONNTRACK_TIMEOUT. namespace is that of the table.
func (r *ruleset) trackIdleCalls(namespace string, outboundPort uint16) {
	err := transact(namespace, func(conn *nftables.Conn) error {
		trial := conn.AddTable(&nftables.Table{Family: nftables.TableFamilyINet, Name: "federator-trial"})
		addLongTimeouts(conn, trial)
		conn.DelTable(trial)
		return nil
	})
	if err != nil {
		return
	}
	timeouts := addLongTimeouts(r.conn, r.table)
	add := r.chain("idle_calls", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityFilter)
	add(toPort(outboundPort), inState(expr.CtStateBitNEW), redirected(true), match{&expr.Objref{Type: int(timeouts.Type), Name: timeouts.Name}})
}

// encodingTimeouts guards a global map that the library writes when it encodes timeouts.
var encodingTimeouts sync.Mutex

func addLongTimeouts(conn *nftables.Conn, table *nftables.Table) *nftables.NamedObj {
	seconds := uint32(trackingTime / time.Second)
	timeouts := &nftables.NamedObj{Table: table, Name: "long_timeouts", Type: nftables.ObjTypeCtTimeout, Obj: &expr.CtTimeout{
		L3Proto: unix.NFPROTO_INET,
		L4Proto: unix.IPPROTO_TCP,
		Policy: expr.CtStatePolicyTimeout{
			expr.CtStateTCPESTABLISHED: seconds,
			expr.CtStateTCPFINWAIT:     seconds,
			expr.CtStateTCPCLOSEWAIT:   seconds,
		},
	}}
	encodingTimeouts.Lock()
	defer encodingTimeouts.Unlock()
	conn.AddObj(timeouts)
	return timeouts
}
