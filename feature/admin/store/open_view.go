package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// ViewedGroup is a group whose open messages are to be read.
type ViewedGroup struct {
	// Queue and ID identify the group. The ID is negative with key or message delivery.
	Queue, ID int64
	// Delivery is partition, key or message.
	Delivery string
	// Partition is the ID of the partition that was named, or 0.
	Partition int64
	// Now is the server's clock.
	Now time.Time
}

// FindOpenGroup returns nil if the tenant has no such queue, or the queue no such group. The partition may be nil.
func FindOpenGroup(
	ctx context.Context, db *pg.DB, q pg.QueueName, group string, partition *string,
) (*ViewedGroup, error) {
	scan := pgx.RowToStructByPos[ViewedGroup]
	return pg.First(ctx, db.General(), scan, sql("open_view_group"), [16]byte(q.Tenant), q.Name, group, partition)
}

// OpenView reads one group's open messages from a single snapshot, because brokers replace the rows all the time.
type OpenView struct {
	tx    pgx.Tx
	group int64
}

// ViewOpenMessages calls read with a view that is valid until read returns.
func ViewOpenMessages(ctx context.Context, db *pg.DB, group int64, read func(OpenView) error) error {
	options := pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}
	return pgx.BeginTxFunc(ctx, db.General(), options, func(tx pgx.Tx) error {
		return read(OpenView{tx: tx, group: group})
	})
}

// ViewedRow is up to 64 open messages in the same state. Schema step 16 describes the columns.
type ViewedRow struct {
	// ID identifies the row within its group. It is negative for a replay that has no row among the open messages.
	ID int64
	// Bit n of Members stands for the offset First + n of the Partition.
	Partition, First, Members int64
	// Start is the partition's first retained offset. Members below it have been removed.
	Start int64
	// Leased stays set for some time after the lease has expired.
	Leased bool
	// Attempts counts deliveries, Failures failed acks, and Expiries expired leases.
	Attempts, Failures, Expiries int32
	// Due is the end of the lease while Leased, and otherwise the earliest next delivery. Nil means now.
	Due *time.Time
	// Lease is the last lease, or nil.
	Lease *uuid.UUID
	// Hashes has 16 bytes for each member. The first 8 are the hash of its key, or 0.
	Hashes []byte
	// Replayed says that the members are replayed dead letters, which retention does not remove.
	Replayed bool
	// Cancelled says that the members were cancelled during their lease.
	Cancelled bool
}

// Each visits the rows of a partition, or of all for the ID 0, ordered by partition and first offset.
func (v OpenView) Each(ctx context.Context, partition int64, visit func(ViewedRow)) error {
	rows, err := v.tx.Query(ctx, sql("open_view_rows"), v.group, partition)
	if err != nil {
		return err
	}
	defer rows.Close()

	for rows.Next() {
		var r ViewedRow
		err := rows.Scan(&r.ID, &r.Partition, &r.First, &r.Members, &r.Start, &r.Leased,
			&r.Attempts, &r.Failures, &r.Expiries, &r.Due, &r.Lease, &r.Hashes, &r.Replayed, &r.Cancelled)
		if err != nil {
			return err
		}
		visit(r)
	}
	return rows.Err()
}

// Rows returns all rows of the group. There can be millions, so prefer Each.
func (v OpenView) Rows(ctx context.Context) (rows []ViewedRow, err error) {
	err = v.Each(ctx, 0, func(row ViewedRow) { rows = append(rows, row) })
	return rows, err
}

// Errors returns the last errors of the rows by ID.
func (v OpenView) Errors(ctx context.Context, ids []int64) (map[int64][]byte, error) {
	type rowError struct {
		ID   int64
		Text []byte
	}
	rows, err := pg.Collect(ctx, v.tx, pgx.RowToStructByPos[rowError], sql("open_view_errors"), v.group, ids)
	if err != nil {
		return nil, err
	}

	texts := make(map[int64][]byte, len(rows))
	for _, row := range rows {
		texts[row.ID] = row.Text
	}
	return texts, nil
}

// GroupRange is the offsets [Low, High) of a partition, for one group.
type GroupRange struct {
	// Group and Partition are IDs.
	Group, Partition int64
	// High is exclusive.
	Low, High int64
}

// OpenMembers are open messages of a group.
type OpenMembers struct {
	// Bit n of Members stands for the offset First + n of the Partition.
	Group, Partition, First, Members int64
	// LeaseExpires is nil without a live lease.
	LeaseExpires *time.Time
}

// OpenWithin returns all open messages in the ranges, and possibly some next to them.
func OpenWithin(ctx context.Context, db *pg.DB, ranges []GroupRange) ([]OpenMembers, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[OpenMembers], sql("open_view_ranges"),
		rangeColumns(ranges)...)
}

func rangeColumns(ranges []GroupRange) []any {
	var groups, partitions, low, high []int64
	for _, r := range ranges {
		groups = append(groups, r.Group)
		partitions = append(partitions, r.Partition)
		low = append(low, r.Low)
		high = append(high, r.High)
	}
	return []any{groups, partitions, low, high}
}

// ViewedReplay describes a pending replay.
type ViewedReplay struct {
	// Group is the group's name.
	Group string
	// MessageID is that of the original message.
	MessageID uuid.UUID
	// TransactionID is that of the original message.
	TransactionID string
	// Sealed says that the payload is encrypted.
	Sealed bool
	// Payload is stored like a dead letter's. It is nil if the message has no metadata.
	Payload []byte
	// Error is the beginning of the dead letter's error.
	Error []byte
}

// FindReplay returns nil if the group has no replay at that position.
func FindReplay(ctx context.Context, db *pg.DB, group int64, at OffsetPlace) (*ViewedReplay, error) {
	scan := pgx.RowToStructByPos[ViewedReplay]
	return pg.First(ctx, db.General(), scan, sql("open_view_replay"), group, at.Partition, at.Offset)
}
