package svid

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// maxAgents bounds the addresses that are tried.
const maxAgents = 64

// lookupTimeout bounds the DNS lookup of one name, so that the other addresses are still tried.
const lookupTimeout = 12 * time.Second

// Agents resolves the HOST:PORT pairs of replicas to the addresses at which a pod requests its certificate. A host can be a
// headless Service, whose addresses are shuffled. Failed lookups are an error only if no address is left.
func Agents(ctx context.Context, lookup func(ctx context.Context, host string) ([]string, error),
	shuffle func(n int, swap func(i, j int)), pairs []string) ([]string, error) {
	var out []string
	var errs []error
	for _, pair := range pairs {
		host, port, err := net.SplitHostPort(pair)
		if err != nil || host == "" {
			return nil, fmt.Errorf("agent %q: expected HOST:PORT, for example federator-peers.federator-system.svc:7443", pair)
		}
		addresses := []string{host}
		if net.ParseIP(host) == nil {
			if addresses, err = lookupWithin(ctx, lookup, host); err != nil {
				errs = append(errs, fmt.Errorf("agent %s: %w; check that federator is installed in this cluster and that this pod can query DNS", pair, err))
				continue
			}
		}
		shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
		for _, a := range addresses {
			out = append(out, net.JoinHostPort(a, port))
		}
	}
	if len(out) == 0 {
		return nil, errors.Join(errs...)
	}
	return out[:min(len(out), maxAgents)], nil
}

// lookupWithin uses at most half of the time that ctx has left.
func lookupWithin(ctx context.Context, lookup func(context.Context, string) ([]string, error), host string) ([]string, error) {
	timeout := lookupTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return lookup(ctx, host)
}
