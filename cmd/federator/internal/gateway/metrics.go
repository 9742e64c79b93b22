package gateway

import (
	"net/netip"

	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/lists"
)

// metricsFlag is --metrics-from. Every kind of gateway has it, because its machine often has a public address.
type metricsFlag struct{ networks []string }

func (m *metricsFlag) add(f *pflag.FlagSet) {
	private := []string{"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "127.0.0.0/8", "fc00::/7", "::1/128"}
	f.StringSliceVar(&m.networks, "metrics-from", private, "the `networks` that may read the metrics, besides the replicas")
	usage.DescribeDefaults(f, map[string]string{"metrics-from": "all private addresses"})
}

// readers returns the networks of the flag, the machine itself, and the replicas, which read when certificates expire.
func (m *metricsFlag) readers(own netip.Addr, replicas []string) ([]netip.Prefix, error) {
	all := []netip.Prefix{netip.PrefixFrom(own, own.BitLen())}
	for _, text := range m.networks {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, usage.Errorf("--metrics-from %q: expected a network, for example 192.0.2.0/24", text)
		}
		all = lists.AppendNew(all, network.Masked())
	}
	for _, text := range replicas {
		if at, err := netip.ParseAddrPort(text); err == nil {
			all = lists.AppendNew(all, netip.PrefixFrom(at.Addr(), at.Addr().BitLen()))
		}
	}
	return all, nil
}
