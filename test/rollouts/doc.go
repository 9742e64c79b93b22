// Package rollouts kills and cuts off regions of real agents during rollouts, and observes which
// version the gRPC clients of each region reach.
package rollouts
