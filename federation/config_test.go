package federation

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestLoadConfigExplainsErrors(t *testing.T) {
	for text, want := range map[string]string{
		"log:\n\tlevel: info\n":           "line 2: indented with a tab",
		"# f\xfcr uns\nzone: a.example\n": "line 1: byte 0xfc is not UTF-8",
		// The curly quotes are valid UTF-8, so the only error is "zones" in place of "zone".
		"# “ours”\nzones: a.example\n": "unknown field",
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
