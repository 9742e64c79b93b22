package mesh

import (
	"fmt"
	"slices"
	"testing"
)

func TestNameserversAreThoseOfTheCLibrary(t *testing.T) {
	for text, want := range map[string]string{
		"": "[127.0.0.1 ::1]",
		"# nameserver 10.0.0.9\nsearch example.com\nnameserver 10.0.0.2 # first\nnameserver\tfe80::1%eth0\nnameserver 10.0.0.2\n": "[10.0.0.2 fe80::1%eth0]",
		"nameserver dns.example\nnameserver\nnameserver ::ffff:10.0.0.3":                                                          "[10.0.0.3]",
	} {
		if got := fmt.Sprint(nameservers(text)); got != want {
			t.Errorf("%q: found %s, want %s", text, got, want)
		}
	}
}

func TestOnlyTheHostsLineSelectsResolved(t *testing.T) {
	for text, want := range map[string]bool{
		"passwd: files\nhosts:  files resolve [!UNAVAIL=return] dns\n": true,
		"# hosts: resolve\nhosts: files dns # not resolve\n":           false,
	} {
		if got := slices.Contains(hostSources(text), "resolve"); got != want {
			t.Errorf("%q: found %t", text, got)
		}
	}
}
