// Package ratelimit is Envoy's rate limit service, with which the replicas of a region enforce one limit together.
//
// An Envoy asks any replica about each request. That replica looks up the limits that apply to the Envoy's identity,
// and charges them at their owner: the reachable replica with the highest hash for their policy. The counters are only
// in the owner's memory. When it fails, the next replica takes over and starts from zero.
package ratelimit
