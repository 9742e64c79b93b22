//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/support/must"
)

const publicName = "shop.example"

// outsideUsers find the application through its DNS provider. They keep an answer for its TTL, and use its addresses in turn.
type outsideUsers struct {
	provider  string            // the address of the DNS server
	ingresses map[string]string // the cluster of each load balancer's address

	mu        sync.Mutex
	addresses []string
	expires   time.Time
	calls     int
}

// startProvider runs gdnsd with the settings of docs/failover/outside-traffic.md. It checks every 3 s,
// follows after two checks, and has a TTL of 5 s.
func (a *adoption) startProvider() *outsideUsers {
	u := &outsideUsers{ingresses: map[string]string{}}
	balancer := func(c *cluster) string {
		address, ok := c.real.BalancerAddress("traefik", "traefik")
		if !ok {
			a.Fatalf("Traefik has no load balancer in %s", c.name)
		}
		u.ingresses[address.String()] = c.name
		return address.String()
	}
	config := strings.NewReplacer(
		"192.0.2.1", balancer(a.west), "198.51.100.1", balancer(a.central),
		"interval => 10", "interval => 3", "timeout => 3", "timeout => 2", "_thresh => 3", "_thresh => 2",
		"-m 2", "--noproxy '*' -m 1.5", "https:", "http:", "/healthz", "/",
	).Replace(a.sample("failover/outside-traffic.md", "extmon"))
	for address := range u.ingresses {
		if !strings.Contains(config, address) {
			a.Fatalf("the sample for gdnsd has other addresses than expected:\n%s", config)
		}
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(a.T, err)
	u.provider = free.Addr().String()
	must.OK(a.T, free.Close())

	dir, starter := a.dir+"/gdnsd", child.NewStarter()
	a.Cleanup(starter.Close)
	a.writeFile("gdnsd/config", fmt.Sprintf("options => { listen => %s, run_dir => %s/run, state_dir => %[2]s/state }\n%s", u.provider, dir, config))
	a.writeFile("gdnsd/zones/"+publicName, "@ SOA ns hostmaster 1 7200 1800 259200 60\n@ NS ns\nns A 127.0.0.1\n@ 5 DYNA multifo!web\n")
	gdnsd, err := child.Launch(starter.Start, dir+".log", exec.Command("gdnsd", "-c", dir, "start"))
	must.OK(a.T, err)
	a.Cleanup(func() {
		if gdnsd.Kill(); a.Failed() {
			a.Log(child.Tail(dir+".log", 30))
		}
	})
	for range u.ingresses {
		eventually(a.T, time.Minute, "the users to reach the application", func(ctx context.Context) error {
			_, _, err := u.call(ctx)
			return err
		})
	}
	return u
}

func (u *outsideUsers) nextAddress(ctx context.Context) (string, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if time.Now().After(u.expires) {
		reply, err := dns.ExchangeContext(ctx, new(dns.Msg).SetQuestion(publicName+".", dns.TypeA), u.provider)
		if err != nil {
			return "", err
		}
		if len(reply.Answer) == 0 {
			return "", fmt.Errorf("the provider answers %s without an address", dns.RcodeToString[reply.Rcode])
		}
		u.addresses, u.expires = nil, time.Now().Add(time.Duration(reply.Answer[0].Header().Ttl)*time.Second)
		for _, record := range reply.Answer {
			u.addresses = append(u.addresses, record.(*dns.A).A.String())
		}
		slices.Sort(u.addresses)
	}
	u.calls++
	return u.addresses[u.calls%len(u.addresses)], nil
}

// call returns the pod that has answered, and the cluster of the ingress.
func (u *outsideUsers) call(ctx context.Context) (pod, ingress string, err error) {
	address, err := u.nextAddress(ctx)
	if err != nil {
		return "", "", err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address, nil)
	if err != nil {
		return "", "", err
	}
	request.Host, ingress = publicName, u.ingresses[address]
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return "", ingress, fmt.Errorf("the ingress of %s: %w", ingress, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("the ingress of %s answers %s", ingress, response.Status)
	}
	return string(body), ingress, err
}
