package takeback

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/setmerge"
)

func TestCommands(t *testing.T) {
	// set has an endpoint for each letter. Capitals are those of the set's own source, and the others those of machines.
	set := func(source, letters string) *catalog.EndpointSet {
		s := &catalog.EndpointSet{Source: source, Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}}}
		for _, letter := range []byte(letters) {
			e := catalog.Endpoint{ID: string(letter), Address: netip.AddrFrom4([4]byte{10, 0, 0, letter}), Health: catalog.Healthy}
			if letter >= 'a' {
				e.Origin = "machine/token/key"
			}
			s.Endpoints = append(s.Endpoints, e)
		}
		return s
	}
	machines := func(letters string) *catalog.EndpointSet { return set(setmerge.Machine, letters) }
	for name, c := range map[string]struct {
		stored, copied *catalog.EndpointSet
		committed      map[string]catalog.Health
		gone           string
		want           []string // the endpoints after each command
	}{
		"nothing has changed":                 {stored: machines("ab"), copied: machines("ab")},
		"a new service":                       {copied: machines("a"), want: []string{"a"}},
		"a new machine":                       {stored: machines("a"), copied: machines("ab"), want: []string{"ab"}},
		"the copy lacks a running machine":    {stored: machines("c"), copied: machines("a"), want: []string{"ac"}},
		"a machine has stopped":               {stored: machines("ab"), copied: machines("b"), gone: "a", want: []string{"b"}},
		"the last machine has stopped":        {stored: machines("a"), gone: "a", want: []string{""}},
		"the services file has it too":        {stored: set(setmerge.File, "Fa"), copied: machines("ab"), want: []string{"Fab"}},
		"an operator has applied the service": {stored: set("api", "F"), copied: machines("a")},
		"a machine has recovered": {
			stored:    machines("ab"),
			copied:    machines("ab"),
			committed: map[string]catalog.Health{"a": catalog.Unhealthy},
			want:      []string{"b", "ab"},
		},
	} {
		var got []string
		for _, cmd := range commands(c.stored, c.committed, c.copied, func(id string) bool { return id == c.gone }) {
			letters := ""
			for _, upsert := range cmd.Upserts {
				for _, e := range upsert.Endpoints {
					letters += e.ID
				}
			}
			got = append(got, letters)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
