// Package topic presents queues as Kafka topics, and reads logs by offset for Kafka and HTTP. Reads move no cursor and
// take no lease. The package has no state or mutex of its own; package logread has the waits and the memory limit.
//
// # The Kafka mark
//
// Creating a topic, changing it or using its records marks the queue. Its keyPartitions can then only grow, and its
// idle partitions are kept. Idle cleanup share-locks the row of an unmarked queue, so it cannot delete a partition
// after the mark has committed. Requests that only list or describe do not mark. [Service.UnmarkTopic] removes the
// mark.
//
// # Reads
//
// [Service.Fetch] returns single records, up to 64 MiB, from as many statements as that takes. [Service.FetchTopics]
// returns the whole segments of one statement. It starts at a random partition, so that none is starved, and an idle
// consumer costs no statement of its own.
//
// # Failures
//
// An unknown partition, an offset out of range and an unavailable object store fail only their entry, and the records
// before an unreadable segment are returned. If a topic was deleted and created again, its entries get a temporary
// error and the cached queue is evicted.
package topic
