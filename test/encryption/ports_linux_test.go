//go:build e2e

package encryption

import (
	"fmt"

	"github.com/federator/federator/test/support/suite"
)

// namePorts makes port 80 of a service strict, and then starts an endpoint that serves it under another name or number.
func (s *site) namePorts() {
	cases := []struct{ first, second []string }{
		{[]string{"http=80"}, []string{"web=8080"}},
		{[]string{"80"}, []string{"8080"}},
		{[]string{"http=80"}, []string{"8080"}},
		{[]string{"http=80"}, []string{"http=8080"}},
		{[]string{"http=80", "admin=8080"}, []string{"http=8080", "admin=80"}},
	}
	if !suite.Full.Selected() {
		cases = cases[:1]
	}
	for i, c := range cases {
		s.Step(fmt.Sprint(c.first, c.second), func() {
			service := fmt.Sprint("shop/ports-", i)
			first := s.serve(s.NewMachine("west").As("shop/web"), service, c.first)
			s.Admin("west", "mtls", "require", service, "--port", "80", "--force")
			s.awaitStrict(first.address(80))

			second := s.serve(s.NewMachine("west").As("shop/web"), service, c.second)
			if _, err := get(s.stranger, second.address(8080), "")(s.Context()); err == nil {
				s.Fatal("the second endpoint answers plaintext")
			}
			s.AwaitAnswer(get(s.caller, second.address(8080), ""), "served")
			s.AwaitAnswer(get(s.caller, second.address(8080), marker), "served")
		})
	}
}
