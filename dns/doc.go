// Package dns is the authoritative DNS server of a replica. It serves one zone over UDP and TCP,
// and answers with the nearest healthy endpoints of each service. docs/reference/dns.md describes its
// behavior for users.
//
// # Names
//
// The zone is "clusterset.local" by default. The names follow the Multi-Cluster Services DNS
// specification 1.0.0 (KEP-1645):
//
//	SERVICE.NS.svc.ZONE                            A, AAAA   addresses of the service
//	SERVICE.NS.svc.ZONE                            SRV       one per endpoint and port number
//	_PORT._PROTO.SERVICE.NS.svc.ZONE               SRV       one per endpoint, named ports only
//	HOSTNAME.CLUSTERID.SERVICE.NS.svc.ZONE         A, AAAA   one endpoint of a headless service
//	ADDRESS.SERVICE.NS.svc.ZONE                    A, AAAA   one endpoint of any other service
//	SERVICE.NS.svc.REGION.region.ZONE              A to SRV  the same, from one region only
//	_PORT._PROTO.SERVICE.NS.svc.REGION.region.ZONE SRV       the same, from one region only
//	SERVICE.NS.svc.active.ZONE                     A to SRV  all endpoints that get traffic now
//	_PORT._PROTO.SERVICE.NS.svc.active.ZONE        SRV       the same; also with REGION.region
//	dns-version.ZONE                               TXT       "1.0.0"
//	ZONE                                           SOA, NS
//	ns.dns.ZONE                                    A, AAAA   the announced address of this server
//	xds.ZONE                                       A, AAAA   the region's replicas, for xDS clients
//
// ADDRESS is the endpoint's IP address with '-' for '.' and ':', such as 10-1-2-3 or fd00--12. A 0
// is added if the label would begin or end with '-'. It also serves as the HOSTNAME of a headless
// endpoint that has none. A CLUSTERID may be two labels.
//
// The parents of these names exist without records (RFC 8020). A name that is pinned to a region
// exists if both the service and the region exist. A headless service without a ready endpoint does
// not exist, as the specification requires.
//
// [NewPublic] serves another zone, which has only the host names of ingress gateways.
//
// # Choosing addresses
//
// The server finds the client's locality by the longest prefix match among the networks that
// clusters announce. It looks up the EDNS client subnet if the sender is in Config.TrustedECS, and
// the source address otherwise. Without a match it uses the replica's own locality. An address that
// Config.PodZone knows is in the replica's own cluster, whatever the clusters announce.
//
// A client with a match gets up to 8 addresses of one locality, which is chosen at random by
// weight. Any other sender may be a shared resolver, and so may one in Config.Resolvers or a
// trusted one that sent no subnet. It gets up to 8 addresses that are spread over the localities by
// weight.
//
// The random choice stays the same for up to a second for each client and service, so that its A
// and AAAA answers agree. The order of the addresses changes with every answer. A headless service
// is answered with all of its endpoints, the nearest first.
//
// A locality that has no address of the queried family passes its share to the first of these groups
// that has one; see forFamily. AAAA answers use only the first two:
//
//  1. the localities of the same region and version that get traffic;
//  2. the nearest standby localities of the same region and version;
//  3. all localities that get traffic;
//  4. the nearest standby localities.
//
// Regions that a policy or an evacuation excludes are never used. Pinned and active names follow the
// same rule. SRV answers list the targets of both families.
//
// For a service that prefers the local cluster, the client's cluster is the one that announces its
// network.
//
// A client inside the replica's own cluster, Config.Cluster, gets the service's clusterset IPs from
// Config.VIPs instead, if there are any. For what it gets without any, see answerPod.
//
// No other answer contains an endpoint in another network than the replica's, because a client cannot
// reach its address. Such endpoints have no names either.
//
// An SRV answer lists the endpoints that get traffic at priority 0, followed by each standby tier.
// An active name lists priority 0 only, for load balancers that ignore priorities. These answers
// are not random: they have up to 1000 records, or 100 for a recursive resolver, and every replica
// chooses the same subset if there are more. Within a priority the localities take turns, and their
// weights are scaled so that each keeps its share. An endpoint that is added or removed replaces at
// most one other endpoint of the subset, or two if their names differ in length. A health change can
// replace more when it moves traffic to another locality.
//
// A TCP and a UDP port with the same number share one SRV record of the service's plain name. The
// additional section has as many addresses of the targets as fit.
//
// # Errors
//
// Besides the extended errors (RFC 8914) for stale data, three come with REFUSED:
//
//	20  not authoritative  the name is outside the zone, or the class is not IN
//	21  not supported      the query is AXFR or IXFR
//	14  not ready          the answer depends on data that has not arrived; see Config.Completeness
//
// An EDNS version above 0 gets BADVERS, and an opcode other than QUERY gets NOTIMP. Negative answers
// have their TTL in the last field of the SOA record. Its serial counts the changes on one replica,
// so it cannot be compared between replicas. Each process generates a new secret for DNS cookies.
//
// # Implementation
//
// The server keeps an index of all services, and prepares answers only for the names that clients
// query. The first query from a client locality builds a small table of weights, and the records of
// each endpoint locality in wire format. Further queries are answered without allocating or
// locking. No query reads the catalog. The number of tables is limited, and a table is dropped after
// 10 to 20 minutes without a query.
//
// A change of a service, of its policy or of its ramp discards the tables of that service, and
// builds those in use again. Any other relevant change of the conditions outdates all tables, which
// the next queries then replace.
//
// A hand-written fast path reads the queries that have one question and at most an OPT record.
// miekg/dns parses all other messages, and builds the error responses for them. On
// Linux, UDP packets are received and sent in batches.
//
// [Server.Run] indexes the services before it opens a socket, and closes the sockets while the replica gets no more changes.
package dns
