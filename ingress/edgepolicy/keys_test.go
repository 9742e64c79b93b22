package edgepolicy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// From: printf %s 0123456789abcdef | sha256sum
const key, keyDigest = "0123456789abcdef", "9f9f5111f7b27a781f1f1ddde5ebc2dd2b796bfc7365c9c28b548e564176929f"

func TestDigestsOfFile(t *testing.T) {
	for _, text := range []string{"# customers\r\n\r\nacme=KEY\r\n", "# customers\racme=KEY\r", "\ufeffacme=KEY", `acme="KEY"`, "acme = 'KEY' "} {
		got, err := DigestsOfFile([]byte(strings.Replace(text, "KEY", key, 1)))
		if diff := cmp.Diff(map[string]string{"acme": keyDigest}, got); err != nil || diff != "" {
			t.Errorf("%q: %v %s", text, err, diff)
		}
	}
	utf16 := "\xff\xfe" + strings.Join(strings.Split("acme="+key, ""), "\x00") + "\x00"
	if got, err := DigestsOfFile([]byte(utf16)); got["acme"] != keyDigest {
		t.Errorf("UTF-16: found %v, %v", got, err)
	}
	for text, want := range map[string]string{
		"":                               "at least one line",
		key:                              "line 1: expected CONSUMER=KEY",
		"a=" + key + "\nb=0123456789":    "line 2: expected CONSUMER=KEY",
		"a=" + key + "\na=" + key + "00": "line 2: the consumer is listed twice",
	} {
		_, err := DigestsOfFile([]byte(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "0123") {
			t.Errorf("%q: expected the error %q without a key, found %v", text, want, err)
		}
	}
}

func FuzzDigestsOfFile(f *testing.F) {
	f.Add([]byte("# customers\nacme=" + key + "\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		digests, err := DigestsOfFile(data)
		var c checker
		c.keySource("source", KeySource{Digests: digests})
		if err == nil && len(c) > 0 {
			t.Errorf("the digests of a file are invalid: %v", c)
		}
	})
}

func TestOneBadKeyLocksOutOnlyItsConsumer(t *testing.T) {
	secrets := map[string]map[string][]byte{
		"free": {"acme": []byte(key + "\n"), "short": []byte("1234"), "twin": []byte(key + "twin")},
		"paid": {"other": []byte(key + "twin")},
	}
	lookup := func(name string) (map[string][]byte, bool) { return secrets[name], secrets[name] != nil }
	keys, warnings, err := readKeys([]KeySource{{Secret: "free", Tier: "free"}, {Secret: "paid"}, {Secret: "free", Tier: "free"}}, lookup)
	if diff := cmp.Diff([]Key{{keyDigest, "acme", "free"}}, keys); err != nil || diff != "" {
		t.Error(err, diff)
	}
	if text := fmt.Sprint(warnings); !strings.Contains(text, ": short") || !strings.Contains(text, "other, twin") || strings.Contains(text, "123") {
		t.Errorf("expected warnings that name the consumers and no key, found %s", text)
	}
	if _, _, err := readKeys([]KeySource{{Secret: "missing"}}, lookup); err == nil {
		t.Error("a missing Secret is no error")
	}
	for i := range MaxKeys {
		secrets["paid"][fmt.Sprint(i)] = fmt.Append(nil, key, i)
	}
	if _, _, err := readKeys([]KeySource{{Secret: "paid"}}, lookup); err == nil {
		t.Error("too many keys are no error")
	}
}
