package network

import "testing"

// Need returns a network that ends with the test. It ends the test on a machine that cannot have one.
func Need(t testing.TB, seed uint64, regions ...string) *Network {
	t.Helper()
	n, err := New(seed, regions...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Errorf("close the network of the lab: %v", err)
		}
	})
	return n
}
