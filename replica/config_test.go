package replica

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestLoadConfigExplainsErrors(t *testing.T) {
	for text, want := range map[string]string{
		"log:\n\tlevel: info\n":           `line 2: not valid YAML: found character that cannot start any token; the line is "\tlevel: info"`,
		"# f\xfcr uns\nzone: a.example\n": "invalid leading UTF-8 octet",
		// The curly quotes are valid UTF-8, so the only error is "zones" in place of "zone".
		"# “ours”\nzones: a.example\n": "line 2: zones: unknown field",

		"---\ndataDir: /a\n---\nzone: a.example\n":  "line 4: expected one YAML document",
		"zone: a.example\ndns:\n  ttl: 5\n":         "line 3: dns.ttl: expected a duration such as 10s",
		"listen:\n  dns: 127.0.0.1:53\n":            "line 2: listen.dns: expected a list",
		"listen:\n  xdsPort: many\n":                "line 2: listen.xdsPort: expected a whole number",
		"kubernetes: true\n":                        "line 1: kubernetes: expected keys and values",
		"log: {level: info}\nlog: {format: json}\n": "line 2: log: expected the key once",
		"zones: a\nlog: {levels: b}\n":              "line 2: log.levels: unknown field",
	} {
		path := filepath.Join(t.TempDir(), "agent.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := LoadConfig(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: expected %s, found %v", text, want, err)
		}
	}
}

func TestParseConfigReadsAFileAsPeopleSaveIt(t *testing.T) {
	for _, text := range []string{
		"---\n# empty\n---\nzone: a.example\nkubernetes: {enabled: true}\n---\n",
		"\ufeffzone: a.example\r\nkubernetes:\r\n  enabled: yes\r\ndns:\r\n",
		`{"zone": "a.example", "kubernetes": {"enabled": true}}`,
		"zone: &zone a.example\nkubernetes: {<<: {enabled: true}, context: *zone}\n",
	} {
		if c, err := ParseConfig("agent.yaml", []byte(text)); err != nil || c.Zone != "a.example" || !c.Kubernetes.Enabled {
			t.Errorf("%q: found %+v, %v", text, c, err)
		}
	}
}

func TestLoadConfigAcceptsBlankFile(t *testing.T) {
	for _, text := range []string{"", " \r\n", "{}", "# zone: clusterset.local\n"} {
		path := filepath.Join(t.TempDir(), "agent.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if c, err := LoadConfig(path); err != nil || !reflect.DeepEqual(c, Config{}) {
			t.Errorf("%q: expected the zero Config, found %+v, %v", text, c, err)
		}
	}
}
