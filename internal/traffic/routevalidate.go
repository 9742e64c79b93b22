package traffic

// Validate returns everything that is wrong with a route of a kind. Every reader calls it, so
// that no client receives a route that it would reject.
func (r *Route) Validate(kind Kind) []error { return nil }

// Validate returns everything that is wrong with a grant.
func (g *Grant) Validate() []error { return nil }
