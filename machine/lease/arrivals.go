package lease

import (
	"net/netip"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/wait"
)

// Order tells a machine how to treat the callers of one endpoint. An endpoint without one is in service.
type Order struct {
	Key Key `json:"key"`
	// Share is the part of its traffic that an evacuation, a drill or maintenance has taken away, in parts per million.
	Share uint32 `json:"share,omitempty"`
	// Close is the part of its kept connections that the machine should close, in the same unit.
	Close uint32 `json:"close,omitempty"`
	// CloseAllAfter is how long from now on a connection may stay because a call may be under way. Zero sets no limit.
	CloseAllAfter time.Duration `json:"closeAllAfter,omitempty"`
	// TakesOver is true if a drill or an evacuation may move the service's traffic here, so that a replica waits for the callers to arrive.
	TakesOver bool `json:"takesOver,omitempty"`
	// SendsBack is true while it takes traffic whose kept connections were closed elsewhere. When that ends, the machine closes the
	// connections that it has got meanwhile, or they would stay here for ever.
	SendsBack bool `json:"sendsBack,omitempty"`
	// SendsAllBackAfter is then like CloseAllAfter.
	SendsAllBackAfter time.Duration `json:"sendsAllBackAfter,omitempty"`
	// Ignored are the networks whose connections are neither reported nor closed.
	Ignored []netip.Prefix `json:"ignored,omitempty"`
	// Evict is set for the server of a single-writer service that must lose its callers. The connections from Spared stay too.
	Evict  Eviction     `json:"evict,omitempty"`
	Spared []netip.Addr `json:"spared,omitempty"`
}

// Eviction says for how long a machine closes every connection of an endpoint, even during a call.
type Eviction uint8

// The kinds of eviction.
const (
	// EvictForSwitch lasts for [EvictFor], at the start of a planned switch.
	EvictForSwitch Eviction = iota + 1
	// EvictDeposed lasts as long as its order, because another region is the primary.
	EvictDeposed
)

// EvictFor is the time in which clients that knew the old primary's address may still connect. Its DNS answers had a TTL of zero,
// but kube-proxy and Envoy need a moment.
const EvictFor = 400 * time.Millisecond

// Orders returns those of the connected replica, and the TTL of its DNS answers. They are nil without a connection, so that a
// machine that is cut off closes nothing.
func (c *Client) Orders() ([]Order, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.orders, c.status.TTL
}

// OrdersChanged wakes one reader when [Client.Orders] may have changed.
func (c *Client) OrdersChanged() <-chan struct{} { return c.ordersChanged }

func (c *Client) noteOrders(orders []Order) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.orders = orders
	wait.Wake(c.ordersChanged)
}

// SendArrivals tells the replica who calls the endpoints. It does not block, and drops the list if no replica takes it now.
func (c *Client) SendArrivals(list *arrivalspb.ArrivalList) {
	encoded, err := proto.Marshal(list)
	if orders, _ := c.Orders(); err != nil || len(encoded) == 0 || orders == nil {
		return
	}
	select {
	case c.arrivals <- encoded:
	default:
	}
}

func (c *Client) noteSingleWriters(services []catalog.ServiceName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status.SingleWriters = services
	c.notify()
}
