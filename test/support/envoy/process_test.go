package envoy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAdminIsFoundOnPortsAndSockets(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	for _, bootstrap := range []string{
		`admin: {address: {socket_address: {address: 127.0.0.1, port_value: 0}}}`,
		`{"admin": {"address": {"pipe": {"path": "` + socket + `"}}}}`,
	} {
		e := Start(t, Options{Bootstrap: bootstrap, Flags: []string{"--disable-hot-restart", "-l", "error"}})
		e.Await("the admin interface", func() error {
			_, err := e.Admin("/ready")
			return err
		})
		if _, err := e.Admin("/missing"); err == nil {
			t.Error("expected an error for a page that does not exist")
		}
	}
}

func TestValidateReportsWhatEnvoyRejects(t *testing.T) {
	file := filepath.Join(t.TempDir(), "envoy.yaml")
	if err := os.WriteFile(file, []byte("no_such_field: 1"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Validate(t, file); err == nil || !strings.Contains(err.Error(), "no_such_field") {
		t.Errorf("expected an error that names the field, found %v", err)
	}
}
