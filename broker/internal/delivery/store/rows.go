package store

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"waggle/pg"
)

const (
	// keptChanges is how many changes a broker may miss before it must load a group's state again.
	keptChanges = 1024
	// trimEvery is how many changes are deleted at a time.
	trimEvery = 128
)

var (
	insertRows  = parseVariants(statements.Text("insert_rows"))
	readRows    = parseVariants(statements.Text("read_rows"))
	readChanges = parseVariants(statements.Text("read_changes"))
)

// Row is a row of waggle.open_message. Schema step 16 describes the columns. Times are Unix microseconds, or 0.
type Row struct {
	// ID rises within a group.
	ID int64
	// Partition is the partition's row ID.
	Partition int64
	// FirstOffset is the offset of the lowest bit of Members.
	FirstOffset int64
	// Members has a bit for each open message.
	Members int64
	// Hashes has a key hash and a transaction ID hash for each member.
	Hashes []byte
	// Leased says that Lease holds the messages until Due.
	Leased bool
	// Rejected says that a delivery ended with a negative ack.
	Rejected bool
	// Replayed says that the members' bodies are in waggle.replay.
	Replayed bool
	// Attempts, Failures and Expiries count deliveries, failed acks and expired leases.
	Attempts, Failures, Expiries int32
	// Due is the end of the lease or of the retry delay.
	Due int64
	// Stamp is when Due was set. It is 0 for a row of an earlier release.
	Stamp int64
	// FirstDelivered is the time of the first delivery.
	FirstDelivered int64
	// Lease is the current or the expired lease.
	Lease uuid.UUID
	// LastError is from the last negative ack that had one.
	LastError string
	// Cancelled says that the messages are settled when their lease ends.
	Cancelled bool
	// Redelivered is the start of the lease, if that is not the first and the group has history.
	Redelivered int64
	// Route is zero unless the group is routed.
	Route Route
}

// Head identifies a change.
type Head struct {
	// Version counts a group's changes from 1.
	Version int64
	// Token is random.
	Token int64
	// LastID is the highest row ID used so far.
	LastID int64
}

// Logged is a row of waggle.open_message_change.
type Logged struct {
	Head
	// Deleted are the IDs of the rows that the change deleted.
	Deleted []int64
}

// Cursor summarizes a partition's open messages for the group's cursor.
type Cursor struct {
	// Partition is the partition's row ID.
	Partition int64
	// LastRead is the last offset read, or -1 if the change read nothing.
	LastRead int64
	// LowestOpen is -1 if nothing is open.
	LowestOpen int64
	// Open and Leased count messages.
	Open, Leased int
	// LeaseEnd is the latest expiry that the change set, in Unix microseconds, or 0.
	LeaseEnd int64
}

// Change is what a transaction writes for a group.
type Change struct {
	Logged
	// Inserted are the new rows.
	Inserted []Row
	// Cursors are sorted by partition.
	Cursors []Cursor
}

// queueChanges reads what has happened since a cached state. It sorts the changes by version.
func queueChanges(batch *pgx.Batch, form Form, group int64, since Since, changes *[]Logged, inserted *[]Row) {
	batch.Queue(readChanges.text(form), group, since.Version, since.LastID).Query(func(rows pgx.Rows) error {
		*changes, *inserted = nil, nil
		var deleted []int64
		scanner := newRowScanner(&deleted)
		for rows.Next() {
			r, err := scanner.scan(rows)
			if err != nil {
				return err
			}

			if deleted == nil {
				*inserted = append(*inserted, r)
				continue
			}
			head := Head{Version: r.ID, Token: r.Partition, LastID: r.FirstOffset}
			*changes = append(*changes, Logged{Head: head, Deleted: deleted})
		}

		slices.SortFunc(*changes, func(a, b Logged) int { return cmp.Compare(a.Version, b.Version) })
		return rows.Err()
	})
}

// Queue writes the change when the bundle commits. The group must be locked.
func (c *Change) Queue(tx *pg.BundleTx, form Form, group int64) {
	deleted := append([]int64{}, c.Deleted...) // nil would be sent as null
	tx.Queue(statements.Text("write_change"), group, c.Version, c.Token, c.LastID, deleted)
	if len(c.Inserted) > 0 {
		tx.Queue(insertRows.text(form), rowArguments(group, c.Inserted, form)...)
	}
	if c.Version%trimEvery == 0 && c.Version > keptChanges {
		upTo := c.Version - keptChanges
		tx.Queue(statements.Text("trim_changes"), group, upTo-trimEvery, upTo)
	}

	c.queueCursors(tx, group)
}

func (c *Change) queueCursors(tx *pg.BundleTx, group int64) {
	var partitions, lastRead, lowestOpen []int64
	var open, leased []int32
	var leaseEnd []*time.Time
	for _, cursor := range c.Cursors {
		partitions = append(partitions, cursor.Partition)
		lastRead = append(lastRead, cursor.LastRead)
		lowestOpen = append(lowestOpen, cursor.LowestOpen)
		open = append(open, int32(cursor.Open))
		leased = append(leased, int32(cursor.Leased))
		leaseEnd = append(leaseEnd, nullableTime(cursor.LeaseEnd))
	}

	tx.Queue(statements.Text("lock_cursors"), group, partitions)
	tx.Queue(statements.Text("write_cursors"), group, partitions, lastRead, lowestOpen, open, leased, leaseEnd)
}

func rowArguments(group int64, rows []Row, form Form) []any {
	var ids, partitions, firstOffsets, members []int64
	var hashes, lastErrors [][]byte
	var leased, rejected, replayed []bool
	var attempts, failures, expiries []int32
	var due, stamp, firstDelivered []*time.Time
	var leases []pgtype.UUID
	for i := range rows {
		r := &rows[i]
		ids = append(ids, r.ID)
		partitions = append(partitions, r.Partition)
		firstOffsets = append(firstOffsets, r.FirstOffset)
		members = append(members, r.Members)
		hashes = append(hashes, r.Hashes)
		leased = append(leased, r.Leased)
		rejected = append(rejected, r.Rejected)
		replayed = append(replayed, r.Replayed)
		attempts = append(attempts, r.Attempts)
		failures = append(failures, r.Failures)
		expiries = append(expiries, r.Expiries)
		due = append(due, nullableTime(r.Due))
		stamp = append(stamp, nullableTime(r.Stamp))
		firstDelivered = append(firstDelivered, nullableTime(r.FirstDelivered))
		leases = append(leases, pgtype.UUID{Bytes: r.Lease, Valid: r.Lease != uuid.Nil})
		lastErrors = append(lastErrors, append([]byte{}, r.LastError...))
	}

	arguments := []any{
		group, ids, partitions, firstOffsets, members, hashes, leased, rejected,
		attempts, failures, expiries, due, firstDelivered, leases, lastErrors, replayed, stamp,
	}
	if !form.Tracked {
		return arguments
	}

	var cancelled []bool
	var redelivered []*time.Time
	for i := range rows {
		cancelled = append(cancelled, rows[i].Cancelled)
		redelivered = append(redelivered, nullableTime(rows[i].Redelivered))
	}
	arguments = append(arguments, cancelled, redelivered)
	if !form.Routed {
		return arguments
	}

	tasks := make([]*string, len(rows))
	values := make([][]byte, len(rows))
	for i := range rows {
		tasks[i], values[i] = rows[i].Route.columns()
	}
	return append(arguments, tasks, values)
}
