// Package kafka serves the Kafka protocol from ordinary queues. docs/clients/kafka.md describes it for users.
//
// Any broker answers any request, and correctness depends only on PostgreSQL. The partition leaders and group
// coordinators that Metadata names only keep caches warm.
//
// A connection reads ahead and responds in order. Produce requests start as soon as they are read, so that they share
// commits. Every other request runs once the responses before it have been written.
//
// When a client closes or half-closes, or the server drains, reading stops and long polls end. All other requests that
// have been read still finish. limits.go and the packages decode and memory bound what a connection may cost.
//
// A sender without the role that a request needs is judged by its grants. grants.go declares what each type checks.
package kafka
