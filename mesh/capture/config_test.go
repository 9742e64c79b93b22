package capture

import (
	"fmt"
	"strings"
	"testing"
)

func TestListsAreSortedAndMistakesAreNamed(t *testing.T) {
	ports := func(list string) (any, error) { return ParsePorts(list) }
	networks := func(list string) (any, error) { return ParseNetworks(list) }
	for _, c := range []struct {
		parse      func(string) (any, error)
		list, want string
	}{
		{ports, " ", "[]"},
		{ports, "5432, 25,25", "[25 5432]"},
		{ports, "0", `port "0": expected`},
		{ports, "65536", `port "65536": expected`},
		{ports, "80,", `port "": expected`},
		{ports, "80-90", `port "80-90": expected`},
		{ports, strings.Repeat("1,", MaxPorts) + "1", "expected at most 256 ports, found 257"},
		{ports, strings.Repeat(" ", 5000), "expected a list of ports of at most 4096 bytes"},
		{networks, "2001:db8::1, 10.1.2.3/8,10.0.0.0/8, 192.0.2.1", "[10.0.0.0/8 192.0.2.1/32 2001:db8::1/128]"},
		{networks, "example.com", `network "example.com": expected`},
		{networks, "fe80::1%eth0", `network "fe80::1%eth0": expected`},
		{networks, "::ffff:10.0.0.1", `network "::ffff:10.0.0.1": expected`},
		{networks, strings.Repeat("::1,", MaxNetworks) + "::1", "expected at most 64 networks, found 65"},
	} {
		got, err := c.parse(c.list)
		if err != nil {
			got = err
		}
		if !strings.HasPrefix(fmt.Sprint(got), c.want) {
			t.Errorf("%.40q: got %v, want %s", c.list, got, c.want)
		}
	}
}

func FuzzParsedListsAreValid(f *testing.F) {
	f.Add("25, 5432", "10.0.0.0/8,::1")
	f.Fuzz(func(t *testing.T, portList, networkList string) {
		ports, _ := ParsePorts(portList)
		networks, _ := ParseNetworks(networkList)
		if err := (Config{ExcludeInboundPorts: ports, ExcludeOutboundNetworks: networks}).Validate(); err != nil {
			t.Fatal(err)
		}
	})
}
