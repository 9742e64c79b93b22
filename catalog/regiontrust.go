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
// trust domains. A region without a RegionTrust trusts all regions, but names none; see [RootAccess].
type RegionTrust struct {
	All     bool     `json:"all,omitempty"`
	Regions []string `json:"regions,omitempty"`
	// Unset is true for a region without a RegionTrust.
	Unset bool `json:"-"`
}

// Has reports whether another region is trusted.
func (t RegionTrust) Has(region string) bool { return t.All || slices.Contains(t.Regions, region) }

// RootAccess says which regions may reach the root's keys: the authority region, and those that it has named in its [RegionTrust].
//
// An admin of a region can obtain all its keys: with a backup for a key of their own, by adding a voter, or by a handover. An admin
// can also issue a certificate of that region's CA, and change its list of trusted regions, which both lead to the same. The authority
// region therefore takes such requests only from the regions that it names. Each named region does so too, whatever its own list says,
// or it would be a way around. The issuer of the caller's certificate decides, which no other region can forge, and not the role, which
// any trusted region can write.
//
// All other requests follow the ordinary trust, so an upgrade disables no operator or foreign trust domain. The rule follows the
// authority role in a handover or a takeover.
type RootAccess struct {
	Authority string
	Trust     RegionTrust // of the authority region
}

// Has reports whether a region may reach the root's keys.
func (a RootAccess) Has(region string) bool {
	return region == a.Authority || !a.Trust.Unset && a.Trust.Has(region)
}

// Admits reports whether a region may give its own keys or credentials to the admins and tokens of the region from.
func (a RootAccess) Admits(region, from string) bool {
	return from == region || a.Has(from) || !a.Has(region)
}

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
		t = RegionTrust{All: true, Unset: true} // the region is known, and has no list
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
