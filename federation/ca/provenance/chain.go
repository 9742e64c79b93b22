// Package provenance records which certificates were used to create each credential, and revokes
// the credentials that descend from a tainted CA, which is one that an operator has declared stolen. It also
// suspends those that an operator has created concurrently with its deletion; see suspension.go.
//
// A credential is a join token, a machine token, an ACME key, an operator or a replica. Its [Chain] has a link
// for the operator certificate that created it, and all links of that operator's own chain. A
// replica inherits the chain of its join token, and passes it on to whatever is created through its
// local socket. Inheritance makes revocation transitive without a search, and independent of
// whether the credentials in between still exist.
//
// Chains are last-writer-wins objects, so every region has them and older builds carry them
// unread. A credential whose chain is empty has no object.
package provenance

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/identity"
)

// Link is one use of an operator certificate.
type Link struct {
	// CA is the start of the key ID of the CA that signed the certificate.
	CA string `json:"ca"`
	// At is the last such use in Unix seconds, rounded up.
	At int64 `json:"at"`
}

const (
	// caDigits is the length of [Link.CA].
	caDigits = 24
	// maxLinks limits a chain, and maxTagged the part of it that fits into an audit entry.
	maxLinks, maxTagged = 128, 10
)

func linkOf(ca identity.KeyID, at time.Time) Link {
	return Link{CA: ca.String()[:caDigits], At: at.Unix() + 1}
}

// Chain lists the CAs of the operator certificates behind a credential. It has one link for each CA, the most recent first.
type Chain []Link

// with returns the union of two chains. The oldest links are dropped if it is too long.
func (c Chain) with(other Chain) Chain {
	all := slices.Concat(c, other)
	slices.SortFunc(all, func(a, b Link) int { return cmp.Or(cmp.Compare(b.At, a.At), strings.Compare(a.CA, b.CA)) })
	var merged Chain
	for _, l := range all {
		if len(merged) < maxLinks && !slices.ContainsFunc(merged, func(m Link) bool { return m.CA == l.CA }) {
			merged = append(merged, l)
		}
	}
	return merged
}

// Tainted reports whether one of the certificates was used while its CA counts as stolen.
func (c Chain) Tainted(plan *rotation.Plan) bool {
	return slices.ContainsFunc(c, func(l Link) bool { return len(l.CA) == caDigits && plan.WasStolen(l.CA, time.Unix(l.At, 0)) })
}

const tagPrefix = "; credentials "

// Tag appends the chain to the origin of an audit entry. The origin is free text, so older releases can still read the Raft log.
func (c Chain) Tag(origin string) string {
	if len(c) == 0 {
		return origin
	}
	var links []string
	for _, l := range c[:min(len(c), maxTagged)] {
		links = append(links, fmt.Sprintf("%.*s@%d", caDigits, l.CA, uint32(l.At)))
	}
	return origin + tagPrefix + strings.Join(links, ",")
}

// Untag is the reverse of [Chain.Tag]. It skips links that it cannot read.
func Untag(tagged string) (origin string, c Chain) {
	origin, links, _ := strings.Cut(tagged, tagPrefix)
	for text := range strings.SplitSeq(links, ",") {
		ca, seconds, _ := strings.Cut(text, "@")
		if at, err := strconv.ParseInt(seconds, 10, 64); err == nil {
			c = append(c, Link{CA: ca, At: at})
		}
	}
	return origin, c
}

// Credential names a credential as TYPE/NAME.
type Credential string

// The types of credentials.
const (
	typeToken    = "token"
	typeMachine  = "machine"
	typeOperator = "operator"
	typeReplica  = "replica"
	typeACME     = "acme"
)

// Token names a join token.
func Token(id string) Credential { return Credential(typeToken + "/" + id) }

// Machine names a machine token.
func Machine(id string) Credential { return Credential(typeMachine + "/" + id) }

// Operator names an operator's role and all its certificates.
func Operator(name string) Credential { return Credential(typeOperator + "/" + name) }

// ACMEKey names one secret of an ACME key. The secret is random, so its hash reveals nothing.
func ACMEKey(namespace, name string, secret []byte) Credential {
	hash := sha256.Sum256(secret)
	return Credential(fmt.Sprintf("%s/%s/%s/%x", typeACME, namespace, name, hash[:8]))
}

// Replica names a replica.
func Replica(region, name string) Credential {
	return Credential(typeReplica + "/" + region + "/" + name)
}

func (c Credential) split() (kind, name string) {
	kind, name, _ = strings.Cut(string(c), "/")
	return kind, name
}

// replica returns the region and the name of a replica's credential, or empty strings for other credentials.
func (c Credential) replica() (region, name string) {
	if kind, rest := c.split(); kind == typeReplica {
		region, name, _ = strings.Cut(rest, "/")
	}
	return region, name
}
