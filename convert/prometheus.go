package convert

import (
	"cmp"
	"errors"
	"net"
	"strconv"
	"strings"
)

// prometheus reads file_sd files, each of which is a list of target groups.
func (c *conversion) prometheus(input *value) error {
	var errs []error
	for _, document := range input.children {
		if document.shape == objectShape || document.scalar != "" {
			return errorAt(document, "expected a file_sd file, which is a list of targets and labels")
		}
		for _, group := range document.items() {
			errs = append(errs, c.targetGroup(group))
		}
	}
	return errors.Join(errs...)
}

func (c *conversion) targetGroup(group *value) error {
	targets := group.all("targets")
	if len(targets) == 0 {
		c.report(group, "a group without targets is left out")
		return nil
	}
	labels, given := group.object("labels"), ""
	for _, key := range []string{"job", "service", "app"} {
		if given == "" || given == labels.peekText(key) {
			given = labels.text(key)
		}
	}
	given = cmp.Or(given, c.Name)
	if given == "" {
		return errorAt(group, "the group has no label job, service or app: pass the name of its service with --name")
	}
	name, err := c.serviceName(group, labels.text("namespace"), given)
	if err != nil {
		return err
	}
	scheme := "http"
	if given := labels.peekText("__scheme__"); given == "http" || given == "https" {
		scheme = labels.text("__scheme__")
	}
	zone := c.label(labels.peek("zone"))
	c.apply(labels, keyRules{others: "labels other than its name, namespace and zone are left out"})
	var errs []error
	for _, target := range targets {
		errs = append(errs, c.target(name, target, scheme, zone))
	}
	return errors.Join(errs...)
}

func (c *conversion) target(name string, target *value, scheme, zone string) error {
	text := target.take()
	host, number, err := net.SplitHostPort(text)
	if err != nil { // Prometheus uses the default port of the scheme
		host, number = strings.Trim(text, "[]"), strconv.Itoa(int(defaultPort(scheme)))
	}
	address, err := parseAddress(target, host)
	if err != nil {
		return errorAt(target, "service %s: expected ADDRESS:PORT with an IP address or a host name, found %q", name, text)
	}
	n, err := strconv.ParseUint(number, 10, 16)
	if err != nil || n == 0 {
		return errorAt(target, "service %s: expected a port from 1 to 65535, found %q", name, text)
	}
	c.add(name, []port{{Name: scheme, Number: uint16(n), source: target}}, &endpoint{Address: address, Zone: zone, source: target})
	return nil
}

func defaultPort(scheme string) uint16 {
	if scheme == "https" {
		return 443
	}
	return 80
}
