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
//
// # Connection limits
//
// One goroutine per connection reads and starts requests, and another responds in order. A malformed, oversized or slow
// request, or a panic, closes only its own connection.
//
//   - Connections: 10,000 per broker.
//   - Request size: 100 MiB for Produce, 2 MiB for other types, 64 KiB before authentication; 262,144 array elements.
//   - Read-ahead: 32 requests or 16 MiB per connection.
//   - TLS handshake, authentication and first request: 30 s together.
//   - Receiving a request or sending a response: 30 s, plus 1 s per MiB. While fetches wait for memory, also 2 s for
//     each 256 KiB of a Fetch response.
//   - Idle connection: 10 minutes.
//
// # Metadata
//
// Metadata lists the brokers that have an address in the registry, are not draining and sent a heartbeat within 12 s
// (node/kafka_peers.go). A broker with a listener reads the registry every 2 s and keeps the last list in an outage.
// The mesh reports failures and new brokers sooner.
//
// Metadata and DescribeConfigs read queues from the database, so they are current with the mesh off. Metadata cannot
// fail as a whole, and clients take a missing topic for deleted, so a request for all topics closes its connection in
// an outage. A response describes at most 200,000 partitions, and lists further topics with LEADER_NOT_AVAILABLE.
// Beyond 100,000 topics it omits queues that no Kafka client has used.
//
// # Topics
//
// Creating a topic, changing it or using its records adds "kafka":true to the queue's options. That marker keeps
// keyPartitions from shrinking. Requests that only list or describe use PeekTopic, which does not mark. Beside it,
// kafkaSettings and kafkaReplicas hold what clients have declared. Idle cleanup share-locks the row of an unmarked
// queue, so it cannot delete a partition after the marker has committed.
//
// # Leader epochs
//
// Clients see the rows of kafka_epoch, one for each history of the database, as leader epochs. A broker caches them for
// one history, and checks a fetch after its read, which may be the first statement to reach a new server.
package kafka
