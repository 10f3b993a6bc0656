// Package manage carries out administrative requests: it configures and deletes queues and groups, seeks, purges,
// replays dead letters, and acts on single jobs. It has no state or mutex of its own.
//
// # Changes
//
// A change of options has three steps:
//
//  1. Refuse what a running broker or the schema cannot support yet.
//  2. Lock the queue's row, merge the options, and commit them with their audit entry.
//  3. Evict the cached queue, and notify the waiting pops and the peers.
//
// Only the second step is needed for correctness. Appends and claims check the queue's version, and polls check each
// group's generation, which a seek raises. Previews make the same checks, and roll back.
//
// # Failures
//
// Seeks, purges, bulk replays and deletions use several transactions. After an error, part of the work may be done, and
// repeating the request completes it. A purge or a queue's deletion names the queue by its row ID, so it spares a queue
// that is created under the same name meanwhile.
package manage
