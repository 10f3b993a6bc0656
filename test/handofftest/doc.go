// Package handofftest tests key delivery where the broker that appends a message also claims it, and tells its peers
// not to.
//
// Three broker processes reach PostgreSQL through proxies that add 1 ms each way. The ledger tests audit a light load
// while brokers are killed. The takeover tests leave one message unclaimed, and allow a peer one database poll to find
// it. None asserts a duration. `make test-long` adds more kills, mesh faults and a broker of release 0.6.0.
package handofftest
