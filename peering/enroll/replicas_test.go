package enroll

import (
	"fmt"
	"slices"
	"testing"

	"github.com/federator/federator/peering/token"
)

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
		{[]string{"keeper", "other"}, "other", []string{"keeper", "other"}},
		{[]string{"keeper", "other"}, "balancer", []string{"balancer", "keeper", "other"}},
		{nil, "balancer", []string{"balancer"}},
		{many, last, slices.Concat([]string{last}, many[:token.MaxAddresses-1])},
	} {
		if got := addressesToStore(c.offered, c.worked); !slices.Equal(got, c.want) {
			t.Errorf("offered %v, reached at %s: got %v, want %v", c.offered, c.worked, got, c.want)
		}
	}
}
