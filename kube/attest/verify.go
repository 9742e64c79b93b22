package attest

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	authentication "k8s.io/api/authentication/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/podtoken"
)

// Errors that callers distinguish.
var (
	// ErrRefused means that the token is invalid. A retry will not help.
	ErrRefused = errors.New("the token does not prove that its bearer is a pod of this cluster")
	// ErrUnavailable means that the API server did not decide. A retry may succeed.
	ErrUnavailable = errors.New("the API server cannot review the token now")
)

// Audience returns the token audience for the replicas of a trust domain. It differs from the
// API server's audience, and from the bare trust domain, which other software may use.
func Audience(trustDomain string) string { return podtoken.Audience(trustDomain) }

// GatewayAudience is the token audience of federator's own gateways, whose manifests are applied
// before the cluster knows its trust domain. It is accepted only for their service account.
const GatewayAudience = podtoken.GatewayAudience

// Pod identifies the pod that a token was issued to, as reported by the API server.
type Pod struct {
	Namespace, ServiceAccount string
	Name, UID                 string
	// Node is the pod's node, and Credential is the token's ID in the API server's audit log.
	// Both are empty if the API server omits them.
	Node, Credential string
}

// The keys of the extra user information that an API server returns for a bound token.
const (
	podNameKey    = "authentication.kubernetes.io/pod-name"
	podUIDKey     = "authentication.kubernetes.io/pod-uid"
	nodeNameKey   = "authentication.kubernetes.io/node-name"
	credentialKey = "authentication.kubernetes.io/credential-id"
)

const (
	userPrefix  = podtoken.UserPrefix
	groupPrefix = "system:serviceaccounts:"
)

// Limits on the strings in an API server's response, in bytes.
const (
	maxName       = 253
	maxExtra      = 256
	maxErrorBytes = 300
)

// verifyReview returns the pod that a TokenReview for the audience identifies. It rejects any response
// that it does not understand.
func verifyReview(s *authentication.TokenReviewStatus, audience string) (Pod, error) {
	if !s.Authenticated || s.Error != "" {
		return Pod{}, refused("the API server says %s; a token is valid only in the cluster that issued it, "+
			"until it expires or its pod is deleted: read the token file again, and ask a replica of the pod's own cluster",
			quoteServerError(s.Error))
	}
	// An API server without audience support accepts every token, and returns no audiences.
	if !slices.Contains(s.Audiences, audience) {
		return Pod{}, refused("it is for the audiences %.200q: expected %s", s.Audiences, audience)
	}
	p, err := account(s.User)
	if err != nil {
		return Pod{}, err
	}
	if p.Name, err = singleValue(s.User.Extra, podNameKey); err == nil {
		p.UID, err = singleValue(s.User.Extra, podUIDKey)
	}
	if err == nil && !isName(p.Name) {
		err = fmt.Errorf("%q is not a valid name", p.Name)
	}
	if err != nil {
		return Pod{}, refused("it is bound to no pod (%v): "+
			"expected the token of a projected volume (serviceAccountToken), which the kubelet binds to the pod", err)
	}
	p.Node, _ = singleValue(s.User.Extra, nodeNameKey)
	p.Credential, _ = singleValue(s.User.Extra, credentialKey)
	return p, nil
}

// account extracts the service account from a user. It also checks the groups, because a custom
// authenticator could return such a user name without them.
func account(u authentication.UserInfo) (Pod, error) {
	rest, isAccount := strings.CutPrefix(u.Username, userPrefix)
	namespace, name, hasName := strings.Cut(rest, ":")
	if !isAccount || !hasName || catalog.ValidateLabel("namespace", namespace) != nil || !isName(name) {
		return Pod{}, refused("its user is %.100q: expected a service account (%sNAMESPACE:NAME)", u.Username, userPrefix)
	}
	if !slices.Contains(u.Groups, groupPrefix+namespace) {
		return Pod{}, refused("its user %.100q is not in the group %s%s, so it is not a service account", u.Username, groupPrefix, namespace)
	}
	return Pod{Namespace: namespace, ServiceAccount: name}, nil
}

// singleValue returns the value of a key that must have exactly one well-formed value.
func singleValue(extra map[string]authentication.ExtraValue, key string) (string, error) {
	values := extra[key]
	if len(values) != 1 {
		return "", fmt.Errorf("%s: expected one value, found %d", key, len(values))
	}
	v := values[0]
	if v == "" || len(v) > maxExtra || strings.ContainsFunc(v, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return "", fmt.Errorf("%s: expected 1 to %d printable characters", key, maxExtra)
	}
	return v, nil
}

// isName reports whether s is a DNS subdomain in the sense of Kubernetes.
func isName(s string) bool {
	if len(s) > maxName {
		return false
	}
	invalid := func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' }
	for part := range strings.SplitSeq(s, ".") {
		if part == "" || part[0] == '-' || part[len(part)-1] == '-' || strings.ContainsFunc(part, invalid) {
			return false
		}
	}
	return true
}

func refused(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrRefused, fmt.Errorf(format, args...))
}

// quoteServerError quotes and truncates an API server's error message.
func quoteServerError(s string) string {
	if s == "" {
		return "that it is not valid"
	}
	return fmt.Sprintf("%q", s[:min(len(s), maxErrorBytes)])
}
