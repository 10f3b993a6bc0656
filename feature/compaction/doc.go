// Package compaction keeps only the latest message of each key in a partition, and reads that message by its key.
//
// The leader runs a Job. It follows the log of each compacted queue, and records in a key index where the latest record
// of each key is. A record that loses its place in the index is noted for removal in the same transaction. Once the
// queue's delay has passed, the job replaces the record with a placeholder, or drops the body of a segment without
// survivors. After the deduplication window it also drops such a segment's ID hashes and merges it with its neighbours.
//
// Any broker serves Service.Latest, from the index and the segments that the index does not cover yet.
//
// All progress is in PostgreSQL. The job reads and encodes segments outside its transactions, and each transaction
// checks that what was read is still current, so a step can be repeated, interrupted or run twice at once.
//
// A partition's rows stay contiguous from its log start to its head. A row with a body keeps its base, count, creation
// time and ID hashes, and so does the newest row. A merged row has no body, no hashes and a count of any size.
//
// # Held tombstones
//
// Kafka readers may wait for the offset before a partition's end, so a topic keeps each partition's last record. Only a
// tombstone could be removed there. When its time is over it is held: its cleared_at becomes the year 9000 plus its
// partition's ID in microseconds. It is then never due, also for earlier builds, and the step that indexes the
// partition's next record finds and releases it with one index lookup.
//
// # Pace
//
// The leader's job compaction follows the log of each compacted queue, about twice a second. It starts within 10
// seconds of enabling the first such queue, and rests for twice as long as it works, which leaves the CPU to clients.
//
// Keys appear in the index only as 128-bit salted hashes, which for an encrypted queue also depend on an encryption
// key. In a steady stream, a segment is rewritten at most once per compactionDelaySeconds.
//
// A step handles up to 8,192 new messages or 4 MiB in one short fenced transaction, and takes no lock that a push
// needs. The leader's memory does not depend on the number of keys, and a new leader continues where the last one
// stopped.
package compaction
