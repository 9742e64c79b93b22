package catalog

import (
	"encoding/json"
	"slices"
	"time"
)

// Kinds of object that hold a region's own settings. Each is named after its region, and is
// accepted only from that region.
const (
	KindRegionTrust ObjectKind = "regiontrust" // Spec is a [RegionTrust]
	KindRemoval     ObjectKind = "removal"     // Spec is a [Removal]
)

// RegionTrust lists the regions from which a region accepts join tokens, operators and foreign
// trust domains. A region without a RegionTrust trusts all regions.
type RegionTrust struct {
	All     bool     `json:"all,omitempty"`
	Regions []string `json:"regions,omitempty"`
}

// Has reports whether another region is trusted.
func (t RegionTrust) Has(region string) bool { return t.All || slices.Contains(t.Regions, region) }

// NeedsTrust reports whether objects of the kind are accepted only from trusted regions. Those kinds grant access: to operators,
// or to foreign trust domains ("trustdomain" and "bundle"). All other kinds must be the same in every region.
func (k ObjectKind) NeedsTrust() bool {
	return k == KindOperator || k == KindProvenance || k == "trustdomain" || k == "bundle"
}

// Removal is an operator's confirmation that another region may be removed from the federation although it is reachable.
type Removal struct {
	Region string    `json:"region"`
	Epoch  uint64    `json:"epoch"`
	Until  time.Time `json:"until"`
}

// RegionTrust returns the regions that a region trusts. The list is empty while that region's
// state is unknown.
func (c *Catalog) RegionTrust(region string) (t RegionTrust, known bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.records.regionTrust(region), c.records.regions[region] != nil
}

func (rs *regionRecords) regionTrust(region string) (t RegionTrust) {
	if rs.regions[region] != nil && !rs.readSetting(region, KindRegionTrust, &t) {
		t.All = true // the region is known, and has no list
	}
	return t
}

// Trusts reports whether the local region trusts a region.
func (c *Catalog) Trusts(region string) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.records.trusts(region)
}

func (rs *regionRecords) trusts(region string) bool {
	return region == rs.region || rs.regionTrust(rs.region).Has(region)
}

// Removal returns the latest removal that an operator of the local region has confirmed, or the zero value.
func (c *Catalog) Removal() (r Removal) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	c.records.readSetting(c.region, KindRemoval, &r)
	return r
}

// readSetting decodes one of a region's own settings from its records, and reports whether it exists.
func (rs *regionRecords) readSetting(region string, kind ObjectKind, into any) bool {
	r := rs.regions[region].record(key(RecordObject, ObjectKey{kind, region}.String()))
	if r == nil || r.Object.Deleted || r.Object.Version.Region != region {
		return false
	}
	_ = json.Unmarshal(r.Object.Spec, into) // an unreadable spec trusts no region and confirms nothing
	return true
}
