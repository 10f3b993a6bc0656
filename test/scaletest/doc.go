// Package scaletest tests and measures clusters of many broker processes.
//
// `make test-scale` adds and removes brokers under audited load, and sends messages along every path through brokers
// with the fewest connections. `make bench-scale` compares the cost of a job with 3, 12 and 30 brokers.
package scaletest
