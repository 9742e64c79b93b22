package zonerecords

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/internal/lists"
)

const (
	// ChallengeLabel is the first label of a challenge's name (RFC 8555).
	ChallengeLabel = "_acme-challenge"
	// Lifetime is how long a challenge is served unless its client deletes it. cert-manager publishes a value only once, and
	// then waits for as long as it takes to see it, for example until the zone has been delegated.
	Lifetime = 30 * 24 * time.Hour
	// MaxChallenges limits the values of one key. An order has at most 100 names.
	MaxChallenges = 128

	challengesKind catalog.ObjectKind = "acme-challenges"
)

// validValue accepts the digest of a DNS-01 challenge, which has 43 such characters.
var validValue = regexp.MustCompile(`^[-\w]{1,64}$`)

// KeyName identifies an update key, and says whose rights it has.
type KeyName struct{ Name, Namespace, Cluster string }

// String returns the name in TSIG records, without the final dot. Only a cluster can have dots.
func (k KeyName) String() string { return k.Name + "." + k.Namespace + "." + k.Cluster }

// ParseKeyName is the reverse of [KeyName.String].
func ParseKeyName(text string) (k KeyName) {
	k.Name, text, _ = strings.Cut(text, ".")
	k.Namespace, k.Cluster, _ = strings.Cut(text, ".")
	return k
}

// ObjectKey returns that of the object with the key's [Challenges].
func (k KeyName) ObjectKey() catalog.ObjectKey {
	return catalog.ObjectKey{Kind: challengesKind, Name: k.String()}
}

// Challenge is one TXT record.
type Challenge struct {
	// Host is the name that it proves, relative to the zone.
	Host    string    `json:"host"`
	Value   string    `json:"value"`
	Expires time.Time `json:"expires"`
}

// Name returns that of the record, relative to the zone.
func (c Challenge) Name() string { return strings.TrimSuffix(ChallengeLabel+"."+c.Host, ".") }

// Validate reports whether the value can be that of a challenge.
func (c Challenge) Validate() error {
	if !validValue.MatchString(c.Value) {
		return fmt.Errorf("expected the digest of a challenge, with up to 64 letters, digits, hyphens and underscores, found %.80q", c.Value)
	}
	return nil
}

// Challenges is the stored spec of one key's values, oldest first.
type Challenges struct {
	Values []Challenge `json:"values"`
}

// ReadChallenges returns the values of an object that have not expired. The object may be nil.
func ReadChallenges(o *catalog.Object, now time.Time) []Challenge {
	var stored Challenges
	if o == nil || o.Deleted || json.Unmarshal(o.Spec, &stored) != nil || len(stored.Values) > MaxChallenges {
		return nil
	}
	return lists.Filter(stored.Values, func(c Challenge) bool { return now.Before(c.Expires) && c.Validate() == nil })
}

// Proved returns the host names for which a challenge is a proof: the name itself, and the wildcard below it.
func Proved(host string) [2]string { return [2]string{host, strings.TrimSuffix("*."+host, ".")} }

// MayPublish returns an error unless the export rules let the key's cluster publish a result of [publiczone.Relative].
func MayPublish(c *catalog.Catalog, key KeyName, relative string) error {
	service, err := publiczone.ServiceOf(relative)
	if err != nil {
		return err
	}
	if verdict := c.ExportRules().Verdict(c.Conditions().ClusterRegion[key.Cluster], key.Cluster, service); verdict.Refused() {
		return fmt.Errorf("the export rule %s does not let cluster %s publish %s", verdict.Naming[0], key.Cluster, service)
	}
	return nil
}

// MayProve returns an error if a key may not prove a host name, as far as every region can tell. Each reader enforces this.
func MayProve(c *catalog.Catalog, key KeyName, host string) error {
	names := Proved(host)
	for _, name := range names {
		if holder := publiczone.Holder(c, name); holder != "" && holder != key.Namespace {
			return fmt.Errorf("the name or the wildcard below it, which the challenge also proves, belongs to namespace %s", holder)
		}
	}
	if err := MayPublish(c, key, names[0]); err != nil && MayPublish(c, key, names[1]) != nil {
		return err
	}
	return nil
}
