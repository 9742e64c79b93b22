package edgefilters

import (
	_ "embed"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/xds/translate"
)

// Envoy's own filter for API keys needs the keys in its configuration, and knows no tiers. The script compares digests,
// so that no key leaves the replica or the machine on which "federator apply" read it.
var (
	//go:embed sha256.lua
	sha256Script string
	//go:embed tokens.lua
	tokensScript string
	//go:embed claims.lua
	claimsScript string
	//go:embed identity.lua
	identifyScript string
	//go:embed flood.lua
	floodScript string
)

const (
	scriptName = "identity"
	// floodScriptName is for the rules that need only flood.lua, which does not look at requests.
	floodScriptName = "flood"
	// maxNamespaceKeys limits the API keys of one namespace on one Gateway, and so the memory that a tenant can use.
	// The routes of the policies beyond it answer 500.
	maxNamespaceKeys = 5 * edgepolicy.MaxKeys
)

// identityScript returns the script with the keys of some policies. They are in one string, because Lua limits the
// number of constants. Validation has left no character in them that could end it.
func identityScript(policies []*edgepolicy.Resolved) *luav3.Lua {
	var script strings.Builder
	script.WriteString("local key_lines = [[\n")
	counts := map[string]int{}
	for _, p := range policies {
		counts[p.Namespace] += len(p.Keys)
		if counts[p.Namespace] > maxNamespaceKeys {
			continue
		}
		script.WriteString("policy " + p.ID() + " \n")
		for _, key := range p.Keys {
			script.WriteString(key.Digest + " " + key.Consumer + " " + key.Tier + "\n")
		}
	}
	script.WriteString("]]\n" + sha256Script + tokensScript + claimsScript + identifyScript + floodScript)
	return &luav3.Lua{
		SourceCodes: map[string]*corev3.DataSource{scriptName: translate.InlineText(script.String()), floodScriptName: translate.InlineText(floodScript)},
		// Otherwise Envoy would choose the route again after a header has changed, and skip the policies of the new one.
		ClearRouteCache: wrapperspb.Bool(false),
	}
}

// fields is a table of the script.
type fields = map[string]any

// identityPlan tells the script what to do with the requests of a rule. identity.lua describes the fields.
func identityPlan(e *edgepolicy.Effective) *luav3.LuaPerRoute {
	var tokens, keys, remove, forward, counts []any
	for _, p := range e.Tokens {
		tokens = append(tokens, tokenPlan(p, e.IsOptional(p)))
	}
	for _, p := range e.Keys {
		keys = append(keys, fields{"policy": p.ID(), "header": p.Spec.APIKeys.HeaderName()})
	}
	for _, header := range e.Unverified {
		remove = append(remove, header)
	}
	// The script skips a header that is already set, so a route's policy cannot replace a claim that its Gateway forwards.
	for _, b := range e.Claims {
		for _, f := range b.Policy.Spec.JWT.ForwardClaims {
			header := strings.ToLower(f.Header)
			forward = append(forward, fields{"header": header, "claim": claimPath(b.Token, f.Claim)})
		}
	}
	for _, l := range limitsOf(e.Limits) {
		if l.needsScript() {
			counts = append(counts, l.plan())
		}
	}
	script := floodScriptName
	plan := fields{}
	if len(tokens)+len(keys)+len(remove)+len(counts) > 0 {
		script = scriptName
		plan = fields{"tokens": tokens, "keys": keys, "remove": remove, "forward": forward, "counts": counts}
	}
	if len(e.Limits) > 0 {
		plan["guard"] = guardPlan(e.Limits)
	}
	if len(plan) == 0 {
		return nil
	}
	context, _ := structpb.NewStruct(plan) // it fails only for types and text that are not used here
	return &luav3.LuaPerRoute{Override: &luav3.LuaPerRoute_Name{Name: script}, FilterContext: context}
}

// claimPath returns the keys that lead to a claim in [jwtMetadata].
func claimPath(token *edgepolicy.Resolved, claim edgepolicy.Claim) []any {
	path := []any{token.ID()}
	for _, key := range claim.Path() {
		path = append(path, key)
	}
	return path
}
