package external

import (
	"cmp"

	"github.com/federator/federator/catalog/policy/traffic"
)

const (
	// Kind is the kind in files and in Kubernetes.
	Kind traffic.Kind = "ExternalService"
	// Region is the region and the cluster of every external service in load reports and access logs.
	Region = "external"
)

// Spec is the spec of an ExternalService.
//
// +kubebuilder:validation:XValidation:rule="self.ports.all(p, p.protocol == 'TLS') || !self.hosts.exists(h, h.startsWith('*'))",message="a wildcard requires that every port has the protocol TLS, which is only passed through"
// +kubebuilder:validation:XValidation:rule="!has(self.via) || self.ports.all(p, p.protocol != 'TCP') || has(self.networks) && size(self.networks) > 0",message="with via, a TCP port requires networks"
type Spec struct {
	// Hosts are the names that programs use, such as api.payments.example. A wildcard such as *.storage.example
	// requires that every port has the protocol TLS.
	// +required
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=200
	// +kubebuilder:validation:items:Pattern=`^(\*\.)?([a-z0-9_]([-a-z0-9_]*[a-z0-9_])?\.)+[a-z]([-a-z0-9_]*[a-z0-9])?$`
	Hosts []string `json:"hosts"`
	// Ports are those that programs dial.
	// +required
	// +listType=map
	// +listMapKey=port
	// +listMapKey=protocol
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	Ports []Port `json:"ports"`
	// Networks contain all addresses of the hosts. With them, sidecars do not inspect the connections to other
	// addresses. They are written as 203.0.113.0/24, or as a single address.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=49
	// +kubebuilder:validation:items:XValidation:rule="isIP(self) || isCIDR(self) && [cidr(self)] == [cidr(self).masked()]",message="expected an IP address, or a network such as 203.0.113.0/24 whose host bits are zero"
	Networks []string `json:"networks,omitempty"`
	// Via is the name of an EgressGateway. The calls then leave only through that gateway, and fail if it cannot carry them.
	// +optional
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`
	Via string `json:"via,omitempty" protocol:"17"`
	// Timeouts limit connections and requests.
	// +optional
	Timeouts *Timeouts `json:"timeouts,omitempty"`
	// Retry repeats failed requests. On a port of TLS or TCP, only failed connections are repeated.
	// +optional
	Retry *traffic.Retry `json:"retry,omitempty"`
	// CircuitBreaker limits what each sidecar has in progress with one host name.
	// +optional
	CircuitBreaker *traffic.CircuitBreaker `json:"circuitBreaker,omitempty"`
	// OutlierDetection makes a sidecar fail the requests to a host name at once while that keeps failing.
	// It applies to ports of HTTP.
	// +optional
	OutlierDetection *traffic.OutlierDetection `json:"outlierDetection,omitempty"`
	// Fault delays or fails a share of the requests until it expires. It applies to ports of HTTP.
	// +optional
	Fault *traffic.Fault `json:"fault,omitempty" protocol:"17"`
	// AccessLog makes sidecars log each request or connection.
	// +optional
	AccessLog *traffic.AccessLog `json:"accessLog,omitempty"`
}

// Protocol is what a program speaks on a port, and so how a sidecar recognizes the service.
// +kubebuilder:validation:Enum=HTTP;TLS;TCP
type Protocol string

// The protocols.
const (
	// HTTP is plain HTTP/1 or HTTP/2, which is recognized by its Host header.
	HTTP Protocol = "HTTP"
	// TLS is the program's own TLS, which is recognized by its server name, and passed through.
	TLS Protocol = "TLS"
	// TCP is anything else. It is recognized by the dialed address.
	TCP Protocol = "TCP"
)

// Port is a port that programs dial.
//
// +kubebuilder:validation:XValidation:rule="!has(self.tls) || self.protocol == 'HTTP'",message="tls requires the protocol HTTP"
type Port struct {
	// Port is its number.
	// +required
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port"`
	// Protocol is HTTP, TLS or TCP.
	// +required
	Protocol Protocol `json:"protocol"`
	// TLS makes the sidecar send the program's plain HTTP over TLS, and verify the server.
	// +optional
	TLS *Origination `json:"tls,omitempty"`
}

// Origination is the TLS that a sidecar starts.
type Origination struct {
	// Port is the server's port for TLS. The default is 443.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
	// CACertificates are the trusted authorities in PEM. The default is those of the sidecar's operating system.
	// +optional
	// +kubebuilder:validation:MaxLength=16384
	CACertificates string `json:"caCertificates,omitempty"`
	// ClientCertificateRef is the certificate that the sidecar presents. The requests of a sidecar without it fail.
	// +optional
	ClientCertificateRef *CertificateRef `json:"clientCertificateRef,omitempty" protocol:"17"`
}

// CertificateRef names a client certificate.
type CertificateRef struct {
	// Name is a Secret in the pod's annotation federator.dev/client-certificates, or on a machine a name of
	// "run --client-certificate".
	// +required
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]{0,126}[a-z0-9])?$`
	Name string `json:"name"`
}

// ClientCertificate returns the name of the client certificate, or "". o may be nil.
func (o *Origination) ClientCertificate() string {
	if o == nil || o.ClientCertificateRef == nil {
		return ""
	}
	return o.ClientCertificateRef.Name
}

// Timeouts limit connections and requests.
type Timeouts struct {
	traffic.Timeouts `json:",inline"`
	// Connect limits each attempt to connect, including a TLS handshake of the sidecar. The default is 10s.
	// +optional
	Connect *traffic.Duration `json:"connect,omitempty"`
	// Idle closes a connection of TLS or TCP that has carried no data for this long. By default it stays open.
	// +optional
	Idle *traffic.Duration `json:"idle,omitempty"`
}

// Number returns the port that programs dial.
func (p Port) Number() uint16 { return uint16(p.Port) }

// Target returns the port to which a sidecar connects.
func (p Port) Target() uint16 {
	if p.TLS == nil {
		return p.Number()
	}
	return uint16(cmp.Or(p.TLS.Port, 443))
}

// Settings returns the sections that a TrafficPolicy has too.
func (s *Spec) Settings() traffic.Settings {
	settings := traffic.Settings{Retry: s.Retry, CircuitBreaker: s.CircuitBreaker, OutlierDetection: s.OutlierDetection, Fault: s.Fault}
	if t := s.Timeouts; t != nil && t.Timeouts != (traffic.Timeouts{}) {
		settings.Timeouts = &t.Timeouts
	}
	return settings
}
