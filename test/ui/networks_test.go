//go:build e2e && !race

package ui

import "testing"

func TestThePageOfTwoNetworksWithoutGateways(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	west := f.Init("west")
	url, _ := serve(f, "ui", "--socket", west.Sock)
	b := newTab(t)
	b.open(url)
	b.sees("no services yet")
	b.lacks("#gateways, #paths")

	east, token := f.Place("east", "east-0"), west.Token()
	east.Join(token, "--network", "gcp").OK(t)
	east.Start()
	b.has("#health:is(.bad, .warn)")
	b.sees("No local gateway", "network gcp", "There is no gateway in default and gcp")
	b.fits()
	b.visit("/problems", "no call enters or leaves this network")
}
