//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
)

func TestMaintenanceOutlastsPanicModeAndARestart(t *testing.T) {
	f := newFleet(t)
	endpoints := f.Endpoints(2)
	out, other := fleet.Addresses(endpoints[:1])[0], fleet.Addresses(endpoints[1:])[0]
	f.Serve("west", fleet.ServicesFile(payments, endpoints...))
	f.Grow(1, "west", "east")
	all := f.Replicas("")
	west, east := all[0], all[1]
	answers := func(what string, addresses ...string) {
		t.Helper()
		await.Until(f, 30*time.Second, what, func() error {
			return errors.Join(west.Answers(fleet.ServiceName(payments), addresses...), east.Answers(fleet.ServiceName(payments), addresses...))
		})
	}
	prints := func(r *fleet.Replica, want string, command ...string) {
		t.Helper()
		await.Until(f, 30*time.Second, strings.Join(command, " "), func() error {
			if found := strings.Join(strings.Fields(r.CLI(command...).Out), " "); !strings.Contains(found, want) {
				return fmt.Errorf("expected %q, found %s", want, found)
			}
			return nil
		})
	}
	f.AnswersAll(20*time.Second, all, payments, "west", endpoints...)

	east.CLI("maintenance", "start", out).Fails(t, 2, "--reason")
	east.CLI("maintenance", "start", out, other, "--reason", "both").Fails(t, 1, "last healthy endpoint of "+payments, "--force")
	east.CLI("maintenance", "start", out, "--reason", "new disk").OK(t)
	answers("the machine to leave DNS", other)
	audited(t, east, "", "maintenance", "new disk", east.Name)
	prints(west, "new disk", "get", "maintenance")
	prints(west, "draining maintenance", "endpoints", payments)
	prints(west, "is in maintenance since", "resolve", payments)

	endpoints[1].Fail()
	prints(west, "no-healthy-endpoint", "check")
	for _, r := range all {
		r.Stop()
		r.Start()
		r.Ready()
	}
	answers("panic mode to use only the other endpoint", other)

	endpoints[1].Recover()
	west.CLI("maintenance", "stop", other).Fails(t, 1, "federator get maintenance")
	west.CLI("maintenance", "stop", out).OK(t)
	answers("the machine to return", out, other)

	west.CLI("maintenance", "start", other, "--service", payments, "--reason", "heap dump", "--for", "1s").OK(t)
	await.Until(f, time.Minute, "the expired entry to be deleted", func() error {
		if list := west.CLI("get", "maintenance").OK(t).Out; strings.Contains(list, "heap dump") {
			return errors.New(list)
		}
		return nil
	})
	answers("the endpoint to return by itself", out, other)
}
