// Package resolver answers the DNS queries of one program with a sidecar.
//
// The name of a service gets a virtual address, by which the sidecar recognizes the service. The other names of the
// federation's zone are answered by a replica, and all the rest by the machine's own name servers.
package resolver

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/meshpb"
	"github.com/federator/federator/internal/lists"
)

const (
	// ttl is that of a virtual address, in seconds.
	ttl = 30
	// askTimeout limits a call to a replica. The C library repeats a query after 5 seconds.
	askTimeout = 4 * time.Second
	// describeTimeout limits the first call, which includes finding a replica.
	describeTimeout = 20 * time.Second
	// replicaTimeout limits a query to a replica's DNS port, and nameserverTimeout one to a name server of the machine.
	replicaTimeout, nameserverTimeout = time.Second, 5 * time.Second
	// stagger is the delay after which the next name server is asked as well.
	stagger = time.Second
)

// Resolver is safe for concurrent use.
type Resolver struct {
	replica  meshpb.NamesClient
	services *services
	unknown  unknownNames
	// zone has a dot at each end.
	zone        string
	replicaDNS  atomic.Pointer[string]
	nameservers atomic.Pointer[[]string]
}

// New asks a replica for the zone. key is that of the sidecar's node.
func New(ctx context.Context, replica meshpb.NamesClient, key uint64, log *slog.Logger) (*Resolver, error) {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	about, err := replica.Describe(ctx, &meshpb.DescribeRequest{})
	if err != nil {
		return nil, err
	}
	r := &Resolver{replica: replica, services: newServices(replica, key, log), zone: "." + dns.CanonicalName(about.GetZone())}
	r.replicaDNS.Store(new(about.GetDnsAddress()))
	r.nameservers.Store(new([]string))
	r.unknown.arrived, r.unknown.counts = make(chan struct{}, 1), map[unknownName]uint32{}
	return r, nil
}

// SetNameservers replaces the servers that get the queries for other zones.
func (r *Resolver) SetNameservers(addresses []netip.Addr, port uint16) {
	servers := lists.Map(addresses, func(a netip.Addr) string { return netip.AddrPortFrom(a, port).String() })
	r.nameservers.Store(&servers)
}

// answer returns the response to a query that arrived over "udp" or "tcp". It is nil if there is none: the program
// then sees the same timeout as without a sidecar. background starts work that may outlast the call.
func (r *Resolver) answer(ctx context.Context, network string, query []byte, background func(func())) (response []byte) {
	var parsed dns.Msg
	if parsed.Unpack(query) != nil || parsed.Response || parsed.Opcode != dns.OpcodeQuery || len(parsed.Question) != 1 {
		return r.askNameservers(ctx, network, query)
	}
	question := parsed.Question[0]
	full := strings.ToLower(question.Name)
	defer func() {
		if hasCode(response, dns.RcodeSuccess) {
			r.unknown.found(full)
		}
	}()
	inZone, ok := strings.CutSuffix("."+full, r.zone)
	if !ok || question.Qclass != dns.ClassINET {
		return r.askNameservers(ctx, network, query)
	}
	name, isService := serviceName(inZone)
	if !isService || question.Qtype != dns.TypeA && question.Qtype != dns.TypeAAAA {
		response = r.askReplica(ctx, network, query)
		// Longer names are those of single endpoints and regions, which come and go.
		if question.Qtype == dns.TypeA && strings.Count(inZone, ".") <= 3 && hasCode(response, dns.RcodeNameError) {
			r.unknown.missing(full, inZone, false, time.Now())
		}
		return response
	}
	found, err := r.services.find(ctx, name, background)
	if err == nil && found.exists && !found.address.IsValid() {
		return r.askReplica(ctx, network, query)
	}
	if err == nil && !found.exists && question.Qtype == dns.TypeA { // a lookup usually asks for AAAA as well
		r.unknown.missing(full, inZone, found.existed, time.Now())
	}
	packed, _ := respond(&parsed, found, err).Pack() // the question was just unpacked
	return packed
}

func hasCode(response []byte, code int) bool {
	return len(response) >= headerBytes && int(response[3]&0xF) == code
}

// serviceName reads .SERVICE.NAMESPACE.svc.
func serviceName(inZone string) (name catalog.ServiceName, ok bool) {
	labels := strings.Split(inZone, ".")
	if len(labels) != 4 || labels[3] != "svc" {
		return name, false
	}
	name = catalog.ServiceName{Name: labels[1], Namespace: labels[2]}
	return name, name.Validate() == nil
}

// respond answers for a service. Without a replica it fails, because the addresses of endpoints would bypass the routes.
func respond(query *dns.Msg, found service, err error) *dns.Msg {
	response := new(dns.Msg).SetReply(query)
	response.Authoritative, response.RecursionAvailable, response.Compress = true, true, true
	if query.IsEdns0() != nil {
		response.SetEdns0(dns.MinMsgSize, false)
	}
	switch question := query.Question[0]; {
	case err != nil:
		response.Rcode = dns.RcodeServerFailure
	case !found.exists:
		response.Rcode = dns.RcodeNameError
	case question.Qtype == dns.TypeA:
		header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: ttl}
		response.Answer = []dns.RR{&dns.A{Hdr: header, A: found.address.AsSlice()}}
	}
	return response
}

// askReplica asks the replica's DNS port. If that has gone, it finds that of another one. The machine's name servers
// come last, because they may forward the zone to replicas that the machine cannot reach.
func (r *Resolver) askReplica(ctx context.Context, network string, query []byte) []byte {
	server := *r.replicaDNS.Load()
	if response, err := exchange(ctx, network, server, query, replicaTimeout); err == nil {
		return response
	}
	describing, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	if about, err := r.replica.Describe(describing, &meshpb.DescribeRequest{}); err == nil && about.GetDnsAddress() != server {
		r.replicaDNS.Store(new(about.GetDnsAddress()))
		if response, err := exchange(ctx, network, about.GetDnsAddress(), query, replicaTimeout); err == nil {
			return response
		}
	}
	return r.askNameservers(ctx, network, query)
}

// askNameservers asks the servers in their order, as the C library would, and returns the first useful response.
func (r *Resolver) askNameservers(ctx context.Context, network string, query []byte) (response []byte) {
	type result struct {
		response []byte
		err      error
	}
	servers := *r.nameservers.Load()
	results := make(chan result, len(servers))
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timedOut := false
	for pending := 0; pending > 0 || len(servers) > 0; {
		var next <-chan time.Time
		if len(servers) > 0 {
			server := servers[0]
			asking.Go(func() {
				response, err := exchange(ctx, network, server, query, nameserverTimeout)
				results <- result{response, err}
			})
			servers, pending, next = servers[1:], pending+1, time.After(stagger)
		}
		select {
		case <-next:
		case got := <-results:
			pending--
			timedOut = timedOut || errors.Is(got.err, context.DeadlineExceeded)
			if got.err == nil && !refuses(got.response) {
				return got.response
			}
			if got.err == nil {
				response = got.response
			}
		}
	}
	if response == nil && !timedOut { // the program would have been told at once that no server is there
		return failure(query)
	}
	return response
}

// refuses reports whether the C library would try the next server after a response.
func refuses(response []byte) bool {
	code := int(response[3] & 0xF)
	return code == dns.RcodeServerFailure || code == dns.RcodeRefused || code == dns.RcodeNotImplemented
}

func failure(query []byte) []byte {
	var parsed dns.Msg
	if parsed.Unpack(query) != nil || parsed.Response {
		return nil
	}
	packed, _ := new(dns.Msg).SetRcode(&parsed, dns.RcodeServerFailure).Pack() // without it there is no response
	return packed
}
