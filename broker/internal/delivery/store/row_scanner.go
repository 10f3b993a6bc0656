package store

import (
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// rowScanner reads the columns of read_rows.sql. The rows of a query share its destinations. They share no memory,
// because pgx gives each value a new slice.
type rowScanner struct {
	destinations []any

	row                                     Row
	due, stamp, firstDelivered, redelivered *time.Time
	lease                                   pgtype.UUID
	lastError, value                        []byte
	task                                    *string
}

// newRowScanner takes the destinations of further columns.
func newRowScanner(more ...any) *rowScanner {
	s := &rowScanner{}
	r := &s.row
	s.destinations = append([]any{
		&r.ID, &r.Partition, &r.FirstOffset, &r.Members, &r.Hashes, &r.Leased, &r.Rejected,
		&r.Attempts, &r.Failures, &r.Expiries, &s.due, &s.firstDelivered, &s.lease, &s.lastError, &r.Replayed, &s.stamp,
		&r.Cancelled, &s.redelivered, &s.task, &s.value,
	}, more...)
	return s
}

func (s *rowScanner) scan(row pgx.CollectableRow) (Row, error) {
	if err := row.Scan(s.destinations...); err != nil {
		return Row{}, err
	}

	r := s.row
	r.Due = micros(s.due)
	r.Stamp = micros(s.stamp)
	r.FirstDelivered = micros(s.firstDelivered)
	r.Redelivered = micros(s.redelivered)
	r.Lease = s.lease.Bytes
	r.LastError = string(s.lastError)
	r.Route = routeOf(s.task, s.value)
	return r, nil
}
