package rotation

import (
	"slices"

	"github.com/federator/federator/federation/authorship"
	"github.com/federator/federator/identity"
)

// maxFormer limits the removed regions that a plan remembers.
const maxFormer = 64

// Former is a removed region. The objects that it wrote, such as policies, carry signatures of its CAs. The plan remembers those
// CAs so that the objects stay valid, unless a CA is tainted (declared stolen).
type Former struct {
	Region string           `json:"region"`
	CAs    []identity.KeyID `json:"cas,omitempty"`
	// Tainted is true if one of its CAs was tainted. That CA is not in CAs.
	Tainted bool `json:"tainted,omitempty"`
}

// keepFormer records the last CAs of a region that leaves the plan. A region signs its objects again with
// each new CA, so older CAs are not needed.
func (p *Plan) keepFormer(history *KeyHistory) {
	if history == nil {
		return
	}
	former := Former{Region: history.Region}
	for _, k := range history.Keys {
		former.Tainted = former.Tainted || k.Tainted
		if !k.Tainted {
			former.CAs = append(former.CAs, k.ID)
		}
	}
	former.CAs = last(former.CAs, maxListed)
	p.Former = last(append(p.Former, former), maxFormer)
}

// taintSignatures invalidates the signatures of a removed region, and describes the effect of a taint on a region's objects.
func (p *Plan) taintSignatures(region string) string {
	p.Former = slices.DeleteFunc(p.Former, func(f Former) bool { return f.Region == region })
	if p.Region(region) != nil {
		return "What was signed in the name of " + region + " is no longer valid. The region signs its objects again."
	}
	p.Former = last(append(p.Former, Former{Region: region, Tainted: true}), maxFormer)
	return "The policies, export rules, operators and other objects that " + region + " wrote last are dropped in every region. To keep some of them, first apply them in another region."
}

// Signers returns the keys that may sign objects. A new region appears in the trust list before it appears in the plan.
func (p *Plan) Signers(list identity.List) authorship.Keys {
	keys := authorship.Keys{Authority: p.Authority, CAs: map[identity.KeyID]string{}, Tainted: map[string]bool{}, Recovered: map[string]bool{}}
	for _, in := range list.Intermediates {
		keys.CAs[in.KeyID] = in.Region
	}
	for _, f := range p.Former { // oldest first
		for _, id := range f.CAs {
			keys.CAs[id] = f.Region
		}
		if f.Tainted || keys.Tainted[f.Region] || keys.Recovered[f.Region] {
			keys.Recovered[f.Region] = len(f.CAs) > 0 && p.Region(f.Region) == nil
			keys.Tainted[f.Region] = !keys.Recovered[f.Region]
		}
	}
	for _, history := range p.Regions {
		for _, k := range history.Keys {
			keys.CAs[k.ID] = history.Region
			if k.Tainted {
				delete(keys.CAs, k.ID)
				keys.Tainted[history.Region] = true
			}
		}
	}
	return keys
}
