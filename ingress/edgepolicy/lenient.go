package edgepolicy

// Release 0.7 accepted any audience if a provider had none, and tokens without an expiry unless it said otherwise. Since then
// no provider is stored without both choices: "federator apply" writes them out, and the CRD requires them. So a stored provider
// that lacks one was written for 0.7, and keeps the meaning that it had.

// RequiresExpiration reports whether tokens without the claim exp are refused.
func (p Provider) RequiresExpiration() bool {
	return p.RequireExpiration == nil || *p.RequireExpiration
}

// writeOutDefaults prepares a new policy for storage.
func (p *Policy) writeOutDefaults() {
	if p.JWT == nil {
		return
	}
	for i, provider := range p.JWT.Providers {
		p.JWT.Providers[i].RequireExpiration = new(provider.RequiresExpiration())
	}
}

// keepOldDefaults gives the providers of a stored policy the explicit values of release 0.7.
func (p *Policy) keepOldDefaults() {
	if p.JWT == nil {
		return
	}
	for i := range p.JWT.Providers {
		provider := &p.JWT.Providers[i]
		if len(provider.Audiences) == 0 {
			provider.AnyAudience = true
		}
		if provider.RequireExpiration == nil {
			provider.RequireExpiration = new(false)
		}
	}
}

// printStored shows those values, so that applying the output changes nothing for clients.
func printStored(_ string, p Policy) any {
	p.keepOldDefaults()
	return p
}
