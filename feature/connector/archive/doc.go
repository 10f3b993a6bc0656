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
//
// # Uploads
//
// Each upload is one request with a SHA-256 checksum, and with Content-MD5 unless the store answers that with
// NotImplemented. It gets timeoutMs for each objectBytes that it holds, up to 15 minutes.
//
//   - Waiting messages stay in PostgreSQL. Uploads share the destination's memory: each takes 3 MiB and its compressed
//     size, and an object ends early if it would not fit. A single larger message is still written.
//   - Each broker scans the queue's partitions every 2 s, or more often with a short flushSeconds. It scans for about a
//     tenth of the time at most, so a very large number of partitions delays objects beyond flushSeconds.
//   - A cut replaces an object that was stored before the limit fell, including any messages that retention has removed
//     since.
//   - A cut can be undone only by a request without If-None-Match that reaches the store after its timeout, as from a
//     frozen broker or a proxy. Some stores ignore that header. If a store rejects it, the broker uploads without it.
package archive
