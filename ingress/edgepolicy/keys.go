package edgepolicy

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lazyregexp"
	"github.com/federator/federator/internal/textfile"
)

const (
	// MaxKeys limits the API keys of a policy. Each worker thread of a gateway holds them all.
	MaxKeys = 10_000

	keyForm = "16 to 256 printable ASCII characters without spaces"
)

// A short key could be found from its digest by trying all of them.
var apiKey = lazyregexp.New(`^[!-~]{16,256}$`)

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Key is what a gateway knows of an API key.
type Key struct {
	// Digest is the SHA-256 digest of the key, in hexadecimal.
	Digest         string
	Consumer, Tier string
}

func digest(key []byte) (hexadecimal string, ok bool) {
	key = unquoted(bytes.TrimSpace(key))
	if !apiKey().Match(key) {
		return "", false
	}
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:]), true
}

// unquoted removes the quotes that files of environment variables often have. kubectl copies them into a Secret.
func unquoted(key []byte) []byte {
	if last := len(key) - 1; last > 0 && key[0] == key[last] && (key[0] == '"' || key[0] == '\'') {
		return key[1:last]
	}
	return key
}

// DigestsOfFile returns the digest of each consumer's key in a file with lines of the form CONSUMER=KEY. Its errors
// quote nothing from the file.
func DigestsOfFile(data []byte) (map[string]string, error) {
	digests := map[string]string{}
	for i, line := range strings.Split(lineEnds.Replace(string(textfile.Decode(data))), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		consumer, key, _ := strings.Cut(line, "=")
		consumer = strings.TrimSpace(consumer)
		sum, ok := digest([]byte(key))
		switch {
		case !ok || !consumerName.MatchString(consumer):
			return nil, fmt.Errorf("line %d: expected CONSUMER=KEY, with a key of %s", i+1, keyForm)
		case digests[consumer] != "":
			return nil, fmt.Errorf("line %d: the consumer is listed twice; put its second key into another file", i+1)
		case len(digests) == MaxKeys:
			return nil, fmt.Errorf("expected at most %d keys", MaxKeys)
		}
		digests[consumer] = sum
	}
	if len(digests) == 0 {
		return nil, errors.New("expected at least one line of the form CONSUMER=KEY")
	}
	return digests, nil
}

// SecretLookup returns the entries of a Secret in the policy's namespace, or false if it does not exist.
type SecretLookup func(name string) (data map[string][]byte, found bool)

// readKeys returns the keys in order of their digests. A key that is unusable or ambiguous is left out with a warning,
// so that one mistake in a Secret does not lock out all other consumers.
func readKeys(sources []KeySource, secrets SecretLookup) (keys []Key, warnings []string, err error) {
	for _, source := range sources {
		for consumer, sum := range source.Digests {
			keys = append(keys, Key{sum, consumer, source.Tier})
		}
		if source.Secret != "" {
			data, found := secrets(source.Secret)
			if !found {
				return nil, nil, fmt.Errorf("the Secret %s with its API keys does not exist", source.Secret)
			}
			usable, unusable := keysOfSecret(data, source.Tier)
			keys = append(keys, usable...)
			if len(unusable) > 0 {
				warnings = append(warnings, fmt.Sprintf("the Secret %s has entries that are ignored, because a key must be %s: %s",
					source.Secret, keyForm, some(unusable)))
			}
		}
		if len(keys) > MaxKeys {
			return nil, nil, fmt.Errorf("it has more than %d API keys", MaxKeys)
		}
	}
	keys, ambiguous := withoutAmbiguous(keys)
	if len(ambiguous) > 0 {
		warnings = append(warnings, "keys that belong to more than one consumer or tier are ignored: those of "+some(ambiguous))
	}
	return keys, warnings, nil
}

func keysOfSecret(data map[string][]byte, tier string) (keys []Key, unusable []string) {
	for consumer, key := range data {
		if sum, ok := digest(key); ok && consumerName.MatchString(consumer) {
			keys = append(keys, Key{sum, consumer, tier})
		} else {
			unusable = append(unusable, consumer)
		}
	}
	return keys, unusable
}

func withoutAmbiguous(all []Key) (keys []Key, consumers []string) {
	byDigest := map[string]Key{}
	ambiguous := map[string]bool{}
	for _, key := range all {
		if other, seen := byDigest[key.Digest]; seen && other != key {
			ambiguous[key.Digest] = true
			consumers = append(consumers, other.Consumer, key.Consumer)
		}
		byDigest[key.Digest] = key
	}
	for _, sum := range slices.Sorted(maps.Keys(byDigest)) {
		if !ambiguous[sum] {
			keys = append(keys, byDigest[sum])
		}
	}
	return keys, consumers
}

// some lists the first few names.
func some(names []string) string {
	slices.Sort(names)
	return brief.List(slices.Compact(names), 3)
}
