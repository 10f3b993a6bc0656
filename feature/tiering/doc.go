// Package tiering moves old segment bodies to an object store and back, and deletes the objects that are no longer
// used. PostgreSQL decides what exists. No transaction is open during a request to the store.
//
// The leader runs two jobs. [Mover] finds waiting partitions (discover.go), chooses the bodies of one object (plan.go),
// uploads it and writes the references (upload.go), or brings bodies back (return.go). [Sweeper] marks unused objects
// and deletes them after the delay, unless beacons show that another database may need them (beacon.go).
// Every writer confirms that the store is the database's before a change (ownership.go) and after it (confirmed.go).
//
// An object's row goes through these states, and never back:
//
//	inserted   before the upload; marked after 10 minutes unless a segment names it
//	complete   all its references are written; marked as soon as no segment names it
//	marked     gains no reference; after the delay the object is deleted, and then the row
//
// [Status], [Verify], [Adopt] and [SetDeleteDelay] need no broker. Decision 32 gives the reasons for the design.
//
// # Recognizing the store
//
// A path or a bucket name does not identify a store: a volume can be unmounted, and an endpoint can lead elsewhere.
// Before each upload and each batch of deletions, tiering therefore looks for objects that prove the store to be the
// database's.
//
// The main proof is the marker, a small object named CLUSTER-ID/beacons/marker-TIME-RANDOM. Its name is recorded in the
// table setting after it has been read back. Markers are never deleted, because backups name them. The first of these
// rules that applies decides:
//
//  1. A store with the recorded marker must have the newest object in use, if any, or a later beacon. Otherwise it is
//     an outdated copy.
//  2. If objects are in use, the store must have the oldest and the newest of them.
//  3. If a marker is recorded, the store is refused.
//  4. If a location and a beacon are recorded, the store must have a beacon.
//  5. At the first use, any store is accepted.
//
// A recognized store without a marker of this cluster gets one. Any other fails with WG0974, until waggle objects
// accept-store gives it a marker and a beacon.
//
// After an upload or a deletion, the writer finds the same proofs again, and then reads the result. That order detects
// a swap between any two requests, even if the store is swapped back. It adds four one-byte reads to an upload, and two
// to a deletion.
//
// These limits remain:
//
//   - The first upload trusts the store that it finds, and a copy that has the newest object counts as the store.
//   - An endpoint that alternates between two stores from request to request can pass the check.
//   - Reads make no such check. While another store is in place, consumers get WG0962, and no message is skipped.
package tiering
