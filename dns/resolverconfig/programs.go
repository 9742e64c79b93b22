package resolverconfig

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/internal/lists"
)

// The timeouts are a compromise. No lookup may take a second while all replicas are down, but a replica holds an answer back for up
// to 1.5 s if it names a region in doubt. A resolver that gives up earlier serves its last answer, and keeps using the replica.

// unbound lists no other region, because Unbound chooses at random among all servers that answer within 400 ms.
func unbound(in Input) string {
	var b strings.Builder
	fmt.Fprintf(&b, `# /etc/unbound/unbound.conf.d/federator.conf
server:
    domain-insecure: "%[1]s"
    private-domain: "%[1]s"
`, in.Zone)
	if slices.ContainsFunc(in.Own, func(a netip.AddrPort) bool { return a.Addr().IsLoopback() }) {
		b.WriteString("    do-not-query-localhost: no\n")
	}
	fmt.Fprintf(&b, `    # A minimum TTL would delay every failover.
    cache-min-ttl: 0
    # Use the last answer, but only if no replica answers in time.
    serve-expired: yes
    serve-expired-client-timeout: 400
    serve-expired-reply-ttl: 1
    serve-expired-ttl: 86400
    # Ask a replica again soon after it has failed.
    infra-host-ttl: 5
    infra-keep-probing: yes
    # Leave out subnetcache: it keeps equal queries apart, so an outage would crowd out other names.
    # If you set module-config yourself, delete this line.
    module-config: "validator iterator"
forward-zone:
    name: "%s"
`, in.Zone)
	for _, a := range in.Own {
		fmt.Fprintf(&b, "    forward-addr: %s@%d\n", a.Addr(), a.Port())
	}
	return b.String()
}

// dnsmasq asks all servers, because it has no timeout after which it would try another.
func dnsmasq(in Input) string {
	var b strings.Builder
	fmt.Fprintf(&b, `# /etc/dnsmasq.d/federator.conf
# Ask all replicas at once, and use the first answer.
all-servers
rebind-domain-ok=/%s/
`, in.Zone)
	for i, a := range slices.Concat(in.Own, in.Others) {
		if i == len(in.Own) {
			fmt.Fprintf(&b, "# Other regions answer if these are down. This machine must be in: %s\n", join(in.ClientNetworks))
		}
		fmt.Fprintf(&b, "server=/%s/%s#%d\n", in.Zone, a.Addr(), a.Port())
	}
	return b.String()
}

// coreDNS is like the block of package install/clusterdns, which explains the cache.
func coreDNS(in Input) string {
	return fmt.Sprintf(`# Add this to the Corefile. It requires CoreDNS 1.14.5.
%s:53 {
    errors
    # Use the last answer, but only if no replica answers.
    cache 1 {
        denial 9984 1 0
        serve_stale 24h verify
        servfail 0
    }
    forward . %s {
        read_timeout 250ms
        max_connect_attempts 3
        failfast_all_unhealthy_upstreams
        failover REFUSED
    }
}
`, in.Zone, join(in.Own))
}

func resolved(in Input) string {
	return fmt.Sprintf(`# /etc/systemd/resolved.conf.d/federator.conf
# It requires Unbound on this machine: federator dns config unbound
[Resolve]
DNS=127.0.0.1
Domains=~%s
`, in.Zone)
}

func nginx(in Input) string {
	return fmt.Sprintf(`# /etc/nginx/conf.d/federator.conf
# It requires a resolver on this machine: federator dns config unbound
resolver 127.0.0.1 ipv6=off;

server {
    listen 80;
    location / {
        set $service %s.%s.svc.%s;
        proxy_pass http://$service:%d;
        proxy_connect_timeout 1s;
    }
}
`, in.Service.Name, in.Service.Namespace, in.Zone, in.Port)
}

func haproxy(in Input) string {
	var b strings.Builder
	b.WriteString("# Add this to /etc/haproxy/haproxy.cfg.\nresolvers clusterset\n")
	for i, a := range in.Own {
		fmt.Fprintf(&b, "    nameserver replica%d tcp@%s\n", i+1, a)
	}
	name := fmt.Sprintf("_%s._tcp.%s.%s.svc.active.%s", in.PortName, in.Service.Name, in.Service.Namespace, in.Zone)
	fmt.Fprintf(&b, `    accepted_payload_size 65535
    # Keep the last known servers while no replica answers.
    hold timeout 24h
    hold refused 24h
    hold other 24h

defaults
    mode http
    timeout connect 1s
    timeout client 30s
    timeout server 30s
    # If a connection fails, try another server at once.
    retries 3
    option redispatch 1

listen %[1]s
    bind :80
    balance roundrobin
    server-template %[1]s 200 %[2]s resolvers clusterset resolve-prefer ipv4 init-addr none
`, in.Service.Name, name)
	return b.String()
}

func join[T fmt.Stringer](values []T) string { return strings.Join(lists.Strings(values), " ") }
