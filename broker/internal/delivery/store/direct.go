package store

import (
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// MaxDirectRows is the most rows that a group may have for a direct write, which reads all of them.
const MaxDirectRows = 256

var (
	directLock         = statements.Text("direct_lock")
	directLockSkipping = strings.ReplaceAll(directLock, "/*skip*/", "skip locked")
	directAck          = parseVariants(statements.Text("direct_ack"))
	directClaim        = parseVariants(statements.Text("direct_claim"))
)

// DirectStatements returns the texts that a Direct of the form may send.
func DirectStatements(form Form) []string {
	texts := []string{
		directLock, directLockSkipping, directAck.text(form), directClaim.text(form), readChanges.text(form),
	}
	if form.Tracked {
		texts = append(texts, insertHistory)
	}
	return texts
}

// Direct is a whole transaction on a group in one round trip. Each of its two writes happens only if the database
// finds its conditions met, so repeating the transaction is safe.
type Direct struct {
	// Lock names the group and its cached state, and receives the changes since then, including those of this
	// transaction.
	*Lock
	// Generation and Token are those of the cached state and of its last change.
	Generation, Token int64
	// Cached are the IDs of the state's rows.
	Cached []int64
	// SkipLocked writes nothing instead of waiting for a lock.
	SkipLocked bool
	// LockTimeout, if positive, replaces that of the transaction.
	LockTimeout time.Duration
	// Ack may be nil.
	Ack *DirectAck
	// Claim may be nil.
	Claim *DirectClaim

	// Matched says afterwards that the group was locked, and that the changes continue the cached state.
	Matched bool
	// Now is the server's time after the lock was granted.
	Now time.Time
	// Bodies has the segment of each message of the claim that has a SegmentTime.
	Bodies []pg.Segment
}

// DirectAck completes leased messages.
type DirectAck struct {
	// Token identifies the change.
	Token int64
	// Rows are the rows of the messages, each with only the members that stay open.
	Rows []Row
	// History is written if the messages are completed. The database sets the time at which the attempts have ended.
	History []HistoryRow
}

// DirectClaim leases unread messages.
type DirectClaim struct {
	// Token identifies the change.
	Token int64
	// Lease is the ID of the new lease.
	Lease uuid.UUID
	// LeaseTime is how long it lasts.
	LeaseTime time.Duration
	// MaxLeased is the most messages that the group may have leased afterwards.
	MaxLeased int
	// Keyed says that no open message may have the key of one of these.
	Keyed bool
	// Messages are sorted by partition, and have consecutive offsets in each.
	Messages []NewMessage
}

// NewMessage is a message that becomes open.
type NewMessage struct {
	Place
	// Key and ID are hashes of the key, 0 for none, and of the transaction ID.
	Key, ID uint64
	// Task is stored in a routed group.
	Task string
	// SegmentTime, if set, says that the broker has not read the message. It must then be the only one of a segment
	// with this time.
	SegmentTime *time.Time
}

// Queue adds the statements to a batch, which fills in the results.
func (d *Direct) Queue(batch *pgx.Batch) {
	lock := directLock
	if d.SkipLocked {
		lock = directLockSkipping
	}
	arguments := []any{
		d.Group, d.Partitions(), d.Generation, d.QueueVersion, d.Since.Version, d.Token, d.LockTimeout.Milliseconds(),
	}
	batch.Queue(lock, arguments...).QueryRow(func(row pgx.Row) error {
		return row.Scan(&d.Matched, &d.Now)
	})

	shared := []any{d.Group, d.Cached, d.Since.LastID, MaxDirectRows}
	trim := []any{trimEvery, keptChanges}
	if d.Ack != nil {
		batch.Queue(directAck.text(d.Form), slices.Concat(shared, d.Ack.arguments(), trim)...)
	}
	if d.Ack != nil && len(d.Ack.History) > 0 {
		batch.Queue(insertHistory, historyArguments(d.Group, nil, d.Ack.History, d.Ack.Token)...)
	}
	if d.Claim != nil {
		batch.Queue(directClaim.text(d.Form), slices.Concat(shared, d.Claim.arguments(), trim, d.tasks())...)
		d.queueBodies(batch)
	}
	queueChanges(batch, d.Form, d.Group, *d.Since, &d.Changes, &d.Rows)
}

// tasks returns the claim's last argument, which only a routed group has.
func (d *Direct) tasks() []any {
	if !d.Routed {
		return nil
	}

	tasks := make([]string, len(d.Claim.Messages))
	for i := range d.Claim.Messages {
		tasks[i] = d.Claim.Messages[i].Task
	}
	return []any{tasks}
}

func (d *Direct) queueBodies(batch *pgx.Batch) {
	var partitions, bases []int64
	for _, m := range d.Claim.Messages {
		if m.SegmentTime != nil {
			partitions = append(partitions, m.Partition)
			bases = append(bases, m.Offset)
		}
	}
	if len(bases) == 0 {
		return
	}

	batch.Queue(statements.Text("read_bodies"), partitions, bases).Query(func(rows pgx.Rows) (err error) {
		d.Bodies, err = scanBodies(rows, len(bases))
		return err
	})
}

// Partitions returns those of both writes, sorted.
func (d *Direct) Partitions() []int64 {
	var ids []int64
	if d.Ack != nil {
		ids = d.Ack.partitions()
	}
	if d.Claim != nil {
		for _, m := range d.Claim.Messages {
			ids = append(ids, m.Partition)
		}
	}

	slices.Sort(ids)
	return slices.Compact(ids)
}

// Wrote reports whether this or an earlier attempt has made the change with the token.
func (d *Direct) Wrote(token int64) bool {
	return slices.ContainsFunc(d.Changes, func(change Logged) bool { return change.Token == token })
}

func (a *DirectAck) partitions() []int64 {
	ids := make([]int64, len(a.Rows))
	for i := range a.Rows {
		ids[i] = a.Rows[i].Partition
	}

	slices.Sort(ids)
	return slices.Compact(ids)
}

func (a *DirectAck) arguments() []any {
	var replaced, emptied []int64
	members, hashes := []int64{}, [][]byte{} // nil would be sent as null
	for i := range a.Rows {
		row := &a.Rows[i]
		if row.Members == 0 {
			emptied = append(emptied, row.ID)
			continue
		}
		replaced = append(replaced, row.ID)
		members = append(members, row.Members)
		hashes = append(hashes, row.Hashes)
	}
	return []any{a.Token, append(replaced, emptied...), members, hashes, a.partitions()}
}

func (c *DirectClaim) arguments() []any {
	var partitions, offsets, cursors, firsts []int64
	var hashes, keys [][]byte
	var counts []int32
	var segmentTimes []*time.Time
	for i, m := range c.Messages {
		key := binary.BigEndian.AppendUint64(nil, m.Key)
		partitions = append(partitions, m.Partition)
		offsets = append(offsets, m.Offset)
		hashes = append(hashes, binary.BigEndian.AppendUint64(key, m.ID))
		if !c.Keyed || m.Key == 0 {
			key = nil
		}
		keys = append(keys, key)

		if i == 0 || c.Messages[i-1].Partition != m.Partition {
			cursors = append(cursors, m.Partition)
			firsts = append(firsts, m.Offset)
			counts = append(counts, 0)
			segmentTimes = append(segmentTimes, m.SegmentTime)
		}
		counts[len(counts)-1]++
	}

	lease := [16]byte(c.Lease)
	return []any{
		c.Token, lease, c.LeaseTime, c.MaxLeased, partitions, offsets, hashes, keys, cursors, firsts, counts,
		segmentTimes,
	}
}
