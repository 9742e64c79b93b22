package convert

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// probe is the part of a check that depends on its type.
type probe struct {
	Path       string            `yaml:"path,omitempty"`
	Address    string            `yaml:"address,omitempty"` // only in a registration file
	Port       string            `yaml:"port,omitempty"`
	Service    string            `yaml:"service,omitempty"`
	Host       string            `yaml:"host,omitempty"`
	Status     string            `yaml:"status,omitempty"`
	Headers    map[string]string `yaml:"headers,omitempty"`
	TLS        bool              `yaml:"tls,omitempty"`
	ServerName string            `yaml:"serverName,omitempty"`
	SkipVerify bool              `yaml:"skipVerify,omitempty"`
}

// readProbe reads what a check sends and to which port. It reports whether the target is valid.
func (r *consulReader) readProbe(c *instanceCheck, o *value, in *instance) bool {
	p := &probe{}
	var target *value
	var host string
	switch {
	case o.has("http"):
		target = o.peek("http")
		host = r.readHTTP(c, p, o, in)
	case o.has("tcp"):
		target, c.TCP, p.TLS = o.peek("tcp"), p, o.flag("tcpusetls")
		host, c.number = splitHostPort(target.take())
	default:
		target, c.GRPC, p.TLS = o.peek("grpc"), p, o.flag("grpcusetls")
		host, p.Service, _ = strings.Cut(target.take(), "/")
		host, c.number = splitHostPort(host)
	}
	if c.number == 0 {
		return false
	}
	if r.Registration {
		p.Address = checkAddress(host, in)
	}
	if p.Address == "" && !in.isOwnHost(host) {
		r.remark(target, "its check connected to %s, and now connects to the address of each endpoint: remove the check if that is another machine", host)
	}
	if p.TLS || c.HTTPS != nil {
		p.ServerName, p.SkipVerify = o.text("tlsservername"), o.flag("tlsskipverify")
		// By default a check expects a certificate for its Host header, or else for the endpoint's address.
		if p.ServerName == "" && (host != in.endpoint.Address || p.Host != "") {
			p.ServerName = host
		}
	}
	return true
}

// readHTTP reads an HTTP check and returns the host of its URL.
func (r *consulReader) readHTTP(c *instanceCheck, p *probe, o *value, in *instance) (host string) {
	u, err := url.Parse(o.text("http"))
	switch {
	case err != nil:
		return ""
	case u.Scheme == "http":
		c.HTTP = p
	case u.Scheme == "https":
		c.HTTPS = p
	default:
		return ""
	}
	c.number = defaultPort(u.Scheme)
	if u.Port() != "" {
		_, c.number = splitHostPort(u.Host)
	}
	if u.User != nil {
		r.remark(o.peek("http"), "the user and password in the URL of its check are left out, because all regions can read a check")
	}
	if strings.EqualFold(o.peekText("method"), "GET") {
		o.text("method")
	}
	// Consul keeps an instance that answers 2xx or 429 in DNS. It follows redirects, which
	// federator does not, so a redirect counts as healthy in their place.
	p.Path, p.Status = u.RequestURI(), "200-399,429"
	if o.flag("disableredirects") {
		p.Status = "200-299,429"
	}
	r.readHeaders(p, o)
	if _, err := netip.ParseAddr(u.Hostname()); err != nil && !in.isOwnHost(u.Hostname()) {
		p.Host = cmp.Or(p.Host, u.Host)
	}
	return u.Hostname()
}

// credentialHeader matches the names of headers that usually carry a secret.
var credentialHeader = regexp.MustCompile(`(?i)auth|cookie|token|secret|password|key`)

// readHeaders reads the headers of an HTTP check. The values of one name are joined.
func (r *consulReader) readHeaders(p *probe, o *value) {
	p.Headers = map[string]string{}
	for _, headers := range o.objects("header") {
		for _, header := range headers.fields() {
			if credentialHeader.MatchString(header.key) && !r.Registration { // the headers of a registration stay on its machine
				r.remark(header, "a header of its check may contain a credential and was copied, but all regions can read a check: remove it, or use a credential that permits only the check")
			}
			for _, item := range header.items() {
				switch isHost := strings.EqualFold(header.key, "host"); {
				case item.shape != scalarShape:
				case isHost && p.Host == "":
					p.Host = item.take()
				case !isHost && p.Headers[header.key] == "":
					p.Headers[header.key] = item.take()
				case !isHost:
					p.Headers[header.key] += ", " + item.take()
				}
			}
		}
	}
}

// isOwnHost reports whether the host of a check's target is the instance itself, as its
// Consul agent addresses it.
func (in *instance) isOwnHost(host string) bool {
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return host == "" || strings.EqualFold(host, "localhost") || strings.EqualFold(host, in.endpoint.Address)
	}
	return ip.IsLoopback() || ip.IsUnspecified() || ip.Unmap().String() == in.endpoint.Address
}

// splitHostPort returns the port 0 if the address has no valid one.
func splitHostPort(address string) (string, uint16) {
	host, text, _ := net.SplitHostPort(address)
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return host, 0
	}
	return host, uint16(number)
}
