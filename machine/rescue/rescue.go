// Package rescue frees clients from endpoints that no longer answer. Without it, a new connection keeps retransmitting its SYN to the
// endpoint that kube-proxy first chose, and a kept one hangs until TCP gives up after 15 minutes.
//
//	the catalog ─> UsesOf ─> a machine's leases, or a node's stream ─> Rescuer ─> conntrack, and the clients' sockets
//
// A reset gives the client the familiar ECONNRESET. An orderly close could make a response that was cut off look complete.
package rescue

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/conntrack"
	"github.com/federator/federator/mesh/sockets"
)

const (
	// every is the pause between two rounds. A client repeats its SYN after a second at the earliest.
	every = 250 * time.Millisecond
	// actFor is how long after a change of its state an endpoint's connections are looked at. It is not known when kube-proxy or a
	// resolver stops sending new ones there. An older state causes nothing.
	actFor = 10 * time.Second
)

// Clients are those whose connections a rescuer may reset.
type Clients struct {
	// IsNode is true if connections to a service's address are translated in this network namespace, so that conntrack knows their
	// endpoints.
	IsNode bool
	// Open returns the namespaces of the clients with some addresses, or of all clients for nil. The rescuer closes them.
	Open func(addresses map[netip.Addr]bool) []sockets.Namespace
	// Files returns the files of the clients' sockets in a namespace, by inode. Other sockets are left alone.
	Files func(sockets.Namespace) map[uint32]sockets.File
}

// ProgramClients are the sockets of one program in this process's own network namespace.
func ProgramClients(files func() map[uint32]sockets.File) Clients {
	return Clients{
		Open:  func(map[netip.Addr]bool) []sockets.Namespace { return []sockets.Namespace{{}} },
		Files: func(sockets.Namespace) map[uint32]sockets.File { return files() },
	}
}

// Rescuer acts on the states of endpoints.
type Rescuer struct {
	clients Clients
	log     *slog.Logger
	changed chan struct{}

	mu sync.Mutex
	// marks has the endpoints that are not serving. err is the result of the last round.
	marks map[netip.AddrPort]mark
	err   error
}

type mark struct {
	state State
	since time.Time
}

// New returns a rescuer for which all endpoints serve.
func New(clients Clients, log *slog.Logger) *Rescuer {
	return &Rescuer{clients: clients, log: log, changed: make(chan struct{}, 1), marks: map[netip.AddrPort]mark{}}
}

// Mark takes the state of an endpoint. The zero state, like [Serving], removes its mark.
func (r *Rescuer) Mark(endpoint netip.AddrPort, state State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case state <= Serving || state > Lost:
		delete(r.marks, endpoint)
	case state != r.marks[endpoint].state:
		r.marks[endpoint] = mark{state, time.Now()}
		wait.Wake(r.changed)
	}
}

// Replace takes the states of all endpoints that do not serve.
func (r *Rescuer) Replace(states map[netip.AddrPort]State) {
	r.mu.Lock()
	maps.DeleteFunc(r.marks, func(endpoint netip.AddrPort, _ mark) bool { return states[endpoint] == 0 })
	r.mu.Unlock()
	for endpoint, state := range states {
		r.Mark(endpoint, state)
	}
}

// Dialed returns the peers of the connections that the clients have opened, in order.
func (r *Rescuer) Dialed() (peers []netip.AddrPort) {
	for _, namespace := range r.clients.Open(nil) {
		all, err := namespace.List()
		r.note(err)
		files := r.clients.Files(namespace)
		namespace.Close()
		listens := map[uint16]bool{}
		for _, s := range all {
			if s.State == sockets.Listen {
				listens[s.Local.Port()] = true
			}
		}
		for _, s := range all {
			if _, isOfClient := files[s.Inode]; isOfClient && !listens[s.Local.Port()] {
				peers = append(peers, s.Remote)
			}
		}
	}
	slices.SortFunc(peers, netip.AddrPort.Compare)
	return slices.Compact(peers)
}

// Err returns why the last round could not do all its work.
func (r *Rescuer) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// Run blocks until ctx ends. It costs nothing while no state has changed lately.
func (r *Rescuer) Run(ctx context.Context) {
	var swept time.Time
	for ctx.Err() == nil {
		states, worst := r.recent()
		var next <-chan time.Time
		if len(states) > 0 {
			began := time.Now()
			// A list of sockets walks the node's whole table, so the pods that conntrack does not point to are searched less often.
			sweeps := !r.clients.IsNode || worst == Lost && time.Since(swept) > actFor/4
			if sweeps {
				swept = began
			}
			r.note(r.round(states, worst, sweeps))
			next = time.After(max(every, time.Since(began)))
		}
		select {
		case <-ctx.Done():
		case <-r.changed:
		case <-next:
		}
	}
}

// recent returns the states that have changed lately, and the worst of them.
func (r *Rescuer) recent() (states map[netip.AddrPort]State, worst State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	states = map[netip.AddrPort]State{}
	for endpoint, m := range r.marks {
		if time.Since(m.since) < actFor {
			states[endpoint] = m.state
			worst = max(worst, m.state)
		}
	}
	return states, worst
}

func (r *Rescuer) note(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil && r.err == nil {
		r.log.Warn("could not free clients from a lost endpoint", "error", err)
	}
	r.err = err
}

// connection is one as its client's socket has it.
type connection struct{ local, remote netip.AddrPort }

// round takes the actions that the states allow. With sweeps, it also looks at the clients that conntrack knows nothing of.
func (r *Rescuer) round(states map[netip.AddrPort]State, worst State, sweeps bool) error {
	var errs []error
	translated := map[connection]State{}
	clients := map[netip.Addr]bool{}
	if r.clients.IsNode {
		errs = append(errs, conntrack.DeleteUnanswered(func(server netip.AddrPort) bool { return states[server] >= Left }))
	}
	if worst < Detoured {
		return errors.Join(errs...)
	}
	if r.clients.IsNode {
		entries, err := conntrack.List(func(server netip.AddrPort) bool { return states[server] >= Detoured })
		errs = append(errs, err)
		for _, e := range entries {
			if e.IsEstablished {
				translated[connection{e.Client, e.Dialed}] = states[e.Server]
				clients[e.Client.Addr()] = true
			}
		}
	}
	if sweeps {
		clients = nil
	}
	for _, namespace := range r.clients.Open(clients) {
		errs = append(errs, r.reset(namespace, func(s sockets.TCP) State {
			return max(states[s.Remote], translated[connection{s.Local, s.Remote}])
		}))
		namespace.Close()
	}
	return errors.Join(errs...)
}

// isDue reports whether a socket whose endpoint is in a state must be reset.
func isDue(s sockets.TCP, state State) bool {
	isUsed := s.Open && (s.State == sockets.Established || s.State == sockets.SynSent)
	return isUsed && (state == Lost || state == Detoured && s.Retries > 0)
}

func (r *Rescuer) reset(namespace sockets.Namespace, stateOf func(sockets.TCP) State) error {
	all, err := namespace.List()
	files := sync.OnceValue(func() map[uint32]sockets.File { return r.clients.Files(namespace) })
	for _, s := range all {
		if !isDue(s, stateOf(s)) {
			continue
		}
		if file, isOfClient := files()[s.Inode]; isOfClient {
			if abortErr := sockets.Abort(s, file); abortErr != nil && namespace.Reset(s.ID) != nil {
				err = abortErr
			} else {
				r.log.Debug("reset a connection to a lost endpoint", "client", s.Local, "dialed", s.Remote)
			}
		}
	}
	return err
}
