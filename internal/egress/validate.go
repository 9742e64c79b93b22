package egress

// Validate returns the first mistake of a policy that an operator applies.
func (p *Policy) Validate() []error {
	if _, err := p.exceptions(); err != nil {
		return []error{err}
	}
	return nil
}
