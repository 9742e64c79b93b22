package operator

import (
	"cmp"
	"strings"

	"github.com/federator/federator/replica/diagnose"
)

// Unreached records that one replica could not reach another replica of its region at an address.
type Unreached struct {
	Replica string
	By      string // the replica that tried
	Address string
	Error   string
}

// Compare orders by Replica, Address and By.
func (u Unreached) Compare(o Unreached) int {
	return cmp.Or(strings.Compare(u.Replica, o.Replica), strings.Compare(u.Address, o.Address), strings.Compare(u.By, o.By))
}

func (u Unreached) String() string {
	return diagnose.Unreached(u).String()
}
