package service

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/file"
)

func (a *app) servicesCheckCmd() *cobra.Command {
	return a.CheckFileCmd("services", func(path string, data []byte) (summary string, warnings []string, err error) {
		s, err := file.ParseWith(data, "", file.Beside(path))
		if err != nil {
			return "", nil, err
		}
		if s.NoServices {
			warnings = append(warnings, `there is no "services:" key, so previously published services stay; use "services: []" to withdraw them`)
		}
		endpoints := 0
		for _, set := range s.Sets {
			endpoints += len(set.Endpoints) + len(set.Hosts)
			if len(set.Endpoints) > file.MaxServiceEndpoints {
				return "", nil, fmt.Errorf("service %s has %d endpoints and will not be published; split it into services of at most %d",
					set.Service, len(set.Endpoints), file.MaxServiceEndpoints)
			}
			if secret := secretHeader(set.Check); secret != "" {
				warnings = append(warnings, fmt.Sprintf("service %s: the header %s of its check is published to all regions; do not put secrets in it", set.Service, secret))
			}
		}
		warnings = append(warnings, localEndpointWarnings(s.Sets)...)
		return fmt.Sprintf("%d services, %d endpoints, %d client networks", len(s.Sets), endpoints, len(s.Prefixes)), warnings, nil
	})
}

// localEndpointWarnings names the first few endpoints that other machines cannot reach, and counts the rest.
func localEndpointWarnings(sets []catalog.EndpointSet) (warnings []string) {
	const maxListed = 10
	found := 0
	for _, set := range sets {
		for _, e := range set.Endpoints {
			if !e.Address.IsLoopback() && !e.Address.IsLinkLocalUnicast() {
				continue
			}
			found++
			if found <= maxListed {
				warnings = append(warnings, fmt.Sprintf("service %s: endpoint %s is reachable only from its own machine or link", set.Service, e.Address))
			}
		}
	}
	if found > maxListed {
		warnings = append(warnings, fmt.Sprintf("the same holds for %d more of the endpoints", found-maxListed))
	}
	return warnings
}

// secretHeader returns a header of a health check that usually holds a secret, or "".
func secretHeader(c *catalog.Check) string {
	if c == nil {
		return ""
	}
	for line := range strings.Lines(c.Detail.Headers) {
		switch name, _, _ := strings.Cut(line, ":"); strings.ToLower(name) {
		case "authorization", "cookie", "x-api-key", "x-auth-token":
			return name
		}
	}
	return ""
}
