// Package e2e tests the Kafka listener of real broker processes from outside. It has no code but its tests.
//
// `make test FULL=1` runs those that need only franz-go: crashes, and messages that cross between Kafka and HTTP.
// `make test-kafka` runs other clients through the drivers in deploy/test/kafka, the snippets of docs/clients/kafka.md,
// and franz-go's own integration tests.
package e2e
