package enroll

import (
	"fmt"
	"slices"
	"testing"

	"github.com/federator/federator/peering/token"
)

// A machine stores the replica addresses that the region offers, in order and up to token.MaxAddresses. If the address at which
// it reached the region is not among those, that address is put first.
func TestMachineKeepsTheRegionsOrderAndTheAddressThatWorked(t *testing.T) {
	var many []string
	for i := range token.MaxAddresses + 1 {
		many = append(many, fmt.Sprint("replica", i))
	}
	last := many[token.MaxAddresses]
	for _, c := range []struct {
		offered []string
		worked  string
		want    []string
	}{
		{offered: []string{"keeper", "other"}, worked: "other", want: []string{"keeper", "other"}},
		{offered: []string{"keeper", "other"}, worked: "balancer", want: []string{"balancer", "keeper", "other"}},
		{worked: "balancer", want: []string{"balancer"}},
		{offered: many, worked: last, want: slices.Concat([]string{last}, many[:token.MaxAddresses-1])},
	} {
		if got := addressesToStore(c.offered, c.worked); !slices.Equal(got, c.want) {
			t.Errorf("offered %v, reached at %s: got %v, want %v", c.offered, c.worked, got, c.want)
		}
	}
}
