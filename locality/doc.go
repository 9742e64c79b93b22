// Package locality decides where the clients of a service are sent: to which regions and zones, in
// which order, and with what share of the traffic. docs/reference/failover.md describes the rules for users.
//
// [Resolve] is a pure function of one service, the conditions of the federation and the client's
// locality. It has four steps:
//
//  1. Gather. Count the endpoints of all clusters by region and zone.
//  2. Choose. Exclude the localities that a policy forbids, that are out (nothing there answers), evacuated or
//     weighted 0, or that a drill removes. An exclusion that would leave no endpoint is
//     ignored, except for failoverRegions and a pinned name. Every replica applies them in
//     the same order, so two regions cannot drain a service between them.
//  3. Rank. Order the rest into priorities: the client's cluster if the traffic policy
//     prefers it, the client's zone, its region, the regions in
//     the policy's order, and then by round-trip time and name. Regions with weights share
//     one priority. A fixed order comes before the client's own region.
//  4. Load. Divide the traffic as Envoy does, with overprovisioning, spill-over, degraded
//     endpoints, panic mode and locality weights. The arithmetic uses integers, so that
//     every replica gets the same numbers.
//
// # Health
//
// Healthy endpoints get traffic, and degraded ones get what the healthy ones cannot carry. Unknown and
// unhealthy endpoints get traffic only in panic mode, and draining ones only if no endpoint is available.
// Paused and unproven ones count as healthy only if no endpoint is available (doubt.go).
// A pod that is not ready never gets traffic, and a headless service uses no endpoint that its source forbids
// ([catalog.Backend.Closed]). Endpoints that start or stop are not part of the total
// ([catalog.Backend.Counts]), so they cause no spill-over.
//
// By default, panic mode requires that no endpoint is available. No exclusion or split causes it where plain failover has none (panic.go).
//
// A host name of the public zone leads only to healthy gateways while it has one (public.go).
//
// # Safety and drills
//
// The safety rules of a policy state how much of a service must keep serving. An evacuation or a
// drill that would break a rule, or that finds it broken already, is ignored for that service
// unless it was forced. Evacuations are evaluated in the order in which they began, and drills
// last. [Safety] performs only this evaluation.
//
// One drill at a time applies to a service: the first by [catalog.DrillInForce.Compare]. A drill
// may remove only part of its scope's traffic (see blend.go). It is still evaluated as if it
// removed all, so that a drill that starts can also finish. A drill must leave a healthy or
// degraded endpoint; an evacuation only one that is not known to be dead.
//
// An evacuation of a zone, a cluster or one service may be partial too, and several can apply to one service
// (evacuation.go). A failed locality stays excluded while a policy delays its failback (hold.go).
//
// # Splits
//
// A split divides the traffic of a port among versions. Each version is resolved as above, under
// the name and the policies of its parent, and the results are merged by weight (split.go, mix.go).
// A version without ready endpoints gives its share to the others. A split of one cluster divides
// only the share that the parent's resolution gives to that cluster (clustersplit.go). Clients that
// get only addresses follow a split only if it is right for every port (addresssplit.go).
//
// # Breakers
//
// An open breaker ([catalog.Breaker]) excludes a locality for the clients of one region, after the
// evacuations and before the drills. It must leave a healthy or degraded endpoint, and obeys the
// safety rules. A probing or half-open breaker moves only part of the traffic (breaker.go).
//
// # Groups and capacity
//
// Regions of a group, or within a policy's spread of the nearest one, share a priority (rank.go). A
// capacity then moves what would overload a locality to the nearest spare capacity. Every replica
// divides the demand of all clients in the same way (divide.go), and takes the shares of one client
// from the result (capacity.go). The demand of a lost locality also counts where its users may arrive (arrivals.go).
// [DemandOf] lists the known demand, and [Loads] what each locality gets.
//
// # Networks
//
// A client reaches the regions of other networks through gateways (network.go). Such a region is
// excluded if the client cannot use gateways ([Input.DirectOnly]). If the path to it is not up, it is
// treated like a region that is out, but it is no last resort if there is no gateway to try. An endpoint
// without an open lane (a gateway port that forwards to it) is left out as if it did not exist. All this happens before
// evacuations, breakers and drills, which therefore never take away the last endpoints that a client can reach.
//
// The addresses of a host name in the public zone are valid in every network.
//
// Safety rules count the regions that only this kind of client cannot use, so that all clients agree
// on them. For a client in another network than the replica, all paths and lanes are assumed to work.
//
// # Stale state
//
// A region that has just fallen silent is avoided by a detour, which leaves no trace (detour.go).
//
// A region that is out, or unreachable because this region is isolated, is used only if no other
// has endpoints. The result is then marked stale. A region that has lost only its control plane
// gets traffic as before, and is marked stale too.
//
// # Shares
//
// Shares are parts per million ([Unit]). They add up to exactly one Unit, or to zero if no endpoint
// can serve. [Apportion] picks a few addresses that
// represent the shares, for shared resolvers. [SparseRamps] returns traffic gradually to recovered
// localities. [Explain] describes a resolution in words.
package locality
