// Package archive writes a queue to a bucket as compressed JSON Lines, with each message in exactly one object.
//
// Every broker scans the queue's partitions for messages that are due, and takes these steps for each object:
//
//  1. Claim the partition's row in waggle.archive.
//  2. Read the messages by offset, and compress them.
//  3. Commit the object's range and name to the row, if the claim still holds.
//  4. Upload the object.
//  5. Clear the plan, and move the row's offset and the group's cursor past the range, if the claim still holds.
//
// A broker that finds a plan in the row writes that range under that name, whatever its own settings are. So an upload
// that is repeated, or arrives late, has the same messages.
//
// A plan changes in two ways. If the store refuses its first upload, the object cannot exist, and the plan is dropped.
// If an earlier upload may have succeeded, a plan that is too large is cut: it keeps its name and its first message,
// and that object replaces whatever has the name. Only then do the other messages get new objects. Three things keep a
// late upload of the whole range out. It asks the store to keep an existing object. The replacement waits for the
// upload timeout. And an upload that has more time, or no condition, holds the lease until its deadline, so that no
// other broker can cut the plan meanwhile.
//
// Retention and compaction can remove messages of a planned range. A broker that passes step 3 has read the range
// before any successor, so its upload lacks nothing that theirs has. A successor that finds other messages than were
// planned asks the store to keep an existing object.
//
// Nothing is popped, so retry and delivery limits do not apply, and waiting messages stay in PostgreSQL.
package archive
