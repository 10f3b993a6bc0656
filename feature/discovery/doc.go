// Package discovery tells clients which brokers the cluster has, and moves connections to brokers that join.
// docs/reference/failover.md describes the protocol.
//
// # The list
//
// A [Service] copies this broker's view of the cluster five times a second, and keeps a hash of it. Responses carry the
// hash, so a client asks for the list only when it has changed. No request reads the database or takes a lock.
//
// Only connections to the broker's own listener take part ([Service.ConnContext]). An application that mounts the API
// in its own server may add checks there, which a client must not learn to bypass.
//
// # Proofs
//
// An address can pass to another program, which must not get a client's token. So the list has a random challenge, and
// for each broker an HMAC of the cluster ID, its URL and that challenge. A broker computes the HMAC only for its own
// URL, so the program cannot get the right one by passing the challenge on. The key is derived from the installation's.
//
// # Spreading
//
// A load balancer that forwards connections gives a new broker only new ones. So when a peer becomes ready, each older
// connection is closed after a response. Each has its own delay of 5 to 30 s: the load balancer needs time to find the
// peer, and clients must not all reconnect at once. This also applies with discovery off.
package discovery
