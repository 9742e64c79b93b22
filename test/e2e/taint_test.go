//go:build e2e

package e2e

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
)

func TestAnOperatorOfATaintedCAIsToldWhy(t *testing.T) {
	f := newFleet(t)
	west := f.Init("west")
	prints(f, west, "waiting for: nobody", "ca", "status")
	ada := filepath.Join(f.Dir, "ada")
	west.CLI("operator", "create", "ada", "--role", "admin", "--out", ada).OK(t)
	remote := []string{"--address", west.Peer, "--identity", ada}
	f.Run(append(remote, "svid", "token", "create", "shop/db")...).OK(t)
	prints(f, west, `are revoked: machine/\w+`, "ca", "taint", "intermediate", "--region", "west", "--since", "1h", "--dry-run")
	west.CLI("ca", "keep", "operator/nobody").Fails(t, 1, "does not exist")
	west.CLI("ca", "taint", "intermediate", "--region", "west", "--yes").OK(t)
	await.Until(f, time.Minute, "the operator to be told of the taint", func() error {
		if result := f.Run(append(remote, "status")...); result.Code != 1 || !strings.Contains(result.Err, "the CA of west was tainted") || !strings.Contains(result.Err, "federator operator create") {
			return errors.New(result.Err)
		}
		return nil
	})
	prints(f, west, `operator/ada .*machine/`, "audit", "--tainted")
	west.Stop()
	f.Run(append(remote, "status")...).Fails(t, 4, "no agent answers")
}
