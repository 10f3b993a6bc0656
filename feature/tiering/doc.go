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
package tiering
