// Package mesh tracks which brokers are alive and carries hints between them.
//
// Correctness never depends on the mesh. PostgreSQL is the source of truth, and a hint only tells a broker what to
// poll. With the mesh disabled or losing every packet, brokers return the same results with higher latency. Frames are
// therefore best-effort datagrams.
//
// # Membership
//
// hashicorp/memberlist provides gossip and failure detection. Discovery needs no configuration: the mesh listens
// ([Mesh.Start]), the node registers its address and calls [Mesh.Join], and the mesh joins each broker in the
// [Registry]. Memberlist never redials a dead peer, so registered brokers and seeds missing from the view are retried
// every 500 ms for the first 15 s, then every 15 to 30 s. A peer's name combines its broker name and start id, so a
// restarted broker is a new peer and names never conflict. Every packet is labelled with the cluster id, so separate
// clusters cannot merge.
//
// A physical copy of the database has the same cluster id and keys. A node therefore becomes a peer only once
// [Config.Trusts] accepts it. Until then it is in [View.Unregistered], is sent no frames, and its hints are dropped.
//
// A peer's metadata ([Meta]) holds its start id, build, frame and schema version ranges, HTTP address and flags. New
// fields may only be appended to the layout.
//
// # States
//
//	          join                     no frame for 2 beacons
//	(unknown) ----> alive <----------------------------------> suspect
//	                  |                 any frame                 |
//	                  +---- its leave frame ------> left <--------+  or "left" in its registry row
//	                  +---- memberlist drops it --> dead <--------+
//
// Memberlist's public API does not distinguish suspect, dead and left, so this package derives them. A v2 peer is
// suspect after two beacon intervals without a frame. It has left if a leave frame or its registry row says so, and is
// dead if memberlist drops it without either. When memberlist drops a peer, the registry is read immediately; the peer
// stays suspect until that read completes, for at most 2 s. Left and dead peers stay listed for 60 s. A v1 peer sends
// no beacons or leave frames and is alive as long as memberlist lists it. [Mesh.View] returns an immutable snapshot.
//
// # Silence
//
// [Mesh.Silent] is quicker than the states. It reports a peer whose beacon is 100 ms overdue, and one that is dead.
// Beacons go out every second, or every 2 s from 20 brokers on. In such a large mesh, each broker still sends one every
// second to its two neighbours, the peers that follow it in the order of start ids, and they echo it. So in a mesh of
// any size, some brokers notice a frozen peer within 1.1 s.
//
// # Frames
//
// A frame is a version byte followed by MessagePack, at most 1,100 bytes, and has one [Kind]: wake, invalidation,
// leader hint, leave, beacon or interest. The decoder checks each length against the remaining input before allocating.
// It skips extra fields, rejects missing fields and trailing bytes, and counts and skips unknown kinds. The files in
// testdata fix the encoding of each version permanently.
//
//	v1  [kind, queue, partition?]
//	v2  [kind, origin, destination, number, body]
//	    wake          body = [[tenant|nil, queue, [partition, ...]|nil, traces?, claimed?, message?], ...]
//	                  nil partitions: the whole queue
//	                  traces = [[partition index, traceparent, first offset, last offset], ...]|nil
//	                  claimed = [group row ID as uint64, ...]|nil: groups that the receiver need not wake
//	                  message = [offset, append time in Unix µs, key hash, ID hash, size]: the only one pushed
//	    invalidation  body = [[tenant|nil, queue, options version, flags, group|nil], ...]
//	    leader hint   body = nil
//	    leave         body = nil
//	    beacon        body = [round, echo, generation?]
//	    interest      body = [generation, bits|nil, declines?]           nil bits: acknowledges the generation
//	                  declines = [own generation, key, ...], only with nil bits; see decline.go
//
// Origin is the sender's start id (16 bytes), and destination is the last 8 bytes of the receiver's. Number is the
// sequence number for that pair: the high 32 bits record when the stream was opened, and the low 32 count from 1.
// Interest frames have number 0, because builds that do not support them would otherwise detect a gap.
//
// v1 has no tenant field. An item without a tenant is delivered with TenantKnown false, and the receiver applies it to
// every tenant that has a queue of that name. Each peer is sent the highest version both sides support ([VersionFor]).
//
// # Sending
//
// Each peer has its own sender with a bounded, coalescing backlog, so a slow or unreachable peer does not delay others.
// The first frame is sent immediately, then at most one every 2 ms; beacons, leader hints and leave frames are exempt.
// The sustained rate is limited to 800 frames per second across all peers. More than 16 pending partitions of a queue
// (4 for v1), or names too long for a frame, collapse into one item for the whole queue. When the backlog is full, the
// oldest queue is dropped and counted, and a sequence number is skipped so that the receiver detects a gap.
//
// A missed beacon echo marks a live peer as lossy for 30 s. During that time, a wake or invalidation frame with no
// later frame to reveal its loss is resent after 5, 15, 35, 75 and 155 ms, each time with a new sequence number. These
// repeats have their own limit of 400 per second across all peers, beyond which they are skipped.
//
// # Interest
//
// A broker summarizes the queues for which it needs wakes in a Bloom filter ([Config.Interests], [Mesh.Interested]). It
// sends the filter, with a generation number, to peers whose beacons carry a generation, and retries until each
// acknowledges it. Beacons carry the current generation, so a peer can request a filter it missed. A wake is suppressed
// only if the peer's latest filter was confirmed within three beacon intervals and does not contain the queue.
//
//	consumer's broker                                      other broker
//	Interested(queue) --- interest [g, bits] ------------> stores the filter
//	                  <-- interest [g, nil] -------------- holds g
//	all hold g: Announced, poll for missed messages
//	                  --- beacon [round, false, g] ------> confirms g, or requests it and sends all wakes meanwhile
//
// New interest is announced immediately. Expired interest is removed by a scan every 15 s. Invalidations are never
// suppressed.
//
// # Receiving
//
// Memberlist callbacks copy each frame into a bounded inbox and return. One goroutine decodes frames and tracks
// sequence numbers; another calls the [Handler]. Memberlist delivers the newest packet first, so reordering is normal:
// a number counts as a gap only if it is still missing after 256 later frames or 200 ms. Each v2 peer sends a beacon
// every second, which reveals gaps on an idle stream. A gap, a new stream, a new peer or an inbox overflow calls
// [Handler.Repair] to recover from missed hints. A duplicate within the last 1,024 numbers is a replay, and an older
// number is stale. Both are counted and dropped, and neither is evidence that the peer is alive.
//
// Beacons are echoed without waiting for the handler. The main health metric is waggle_mesh_beacon_seconds, the time
// from sending a beacon until the last live peer echoes it. waggle_mesh_unheard also reveals a network that passes TCP
// but drops UDP.
//
// # Keys
//
// Packets are encrypted with a keyring stored in the database, so joining the mesh requires read access to it. The
// keyring is reloaded when a packet cannot be decrypted, at most once every 10 s, and can be replaced with
// [Mesh.SetKeys]. Rotation installs the new key on every broker, makes it the primary key, then removes the old one.
// The leader coordinates these phases through the database, outside this package. A keyring can also come from a file
// ([ParseKeys]).
package mesh
