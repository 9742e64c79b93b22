package state

import (
	"cmp"

	"github.com/federator/federator/catalog/raftprotocol"
)

// HandOver freezes the registry and the trust list of the authority region, so that another region can copy them without missing
// a change. Both stay published until [MoveAuthority] drops them.
type HandOver struct {
	To string `json:"to"`
	// Secrets stores the signed plan that names the successor in the same command.
	Secrets PutSecrets `json:"secrets"`
}

func (*HandOver) kind() Type { return typeHandOver }

func (*HandOver) requiredProtocol() int { return raftprotocol.Handover }

func (h *HandOver) audit() (target, detail string) {
	return h.To, "succeeds this region as the authority region"
}

func (h *HandOver) validate() error { return cmp.Or(checkLabel("region", h.To), h.Secrets.validate()) }

func (h *HandOver) apply(c *change) (any, error) {
	if err := c.requireAuthority(); err != nil {
		return nil, err
	}
	if h.To == c.about.Region {
		return nil, ErrInvalid.withf("region %s is the authority region already", h.To)
	}
	if _, err := h.Secrets.apply(c); err != nil {
		return nil, err
	}
	c.onCommit(func() { c.about.Successor = h.To })
	return nil, nil
}
