package catalog

// size counts the endpoint sets of a region and their endpoints.
type size struct{ sets, endpoints int }

// add adds a record to the counts, or subtracts it if sign is -1.
func (s *size) add(r *Record, sign int) {
	if r != nil && r.Set != nil {
		s.sets += sign
		s.endpoints += sign * len(r.Set.Endpoints)
	}
}

// Size returns how many endpoint sets and endpoints all regions have published, including those that
// export rules refuse. It adds up one counter for each region, and scans no records.
func (c *Catalog) Size() (sets, endpoints int) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, st := range c.records.regions {
		sets += st.size.sets
		endpoints += st.size.endpoints
	}
	return sets, endpoints
}
