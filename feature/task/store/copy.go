package store

import (
	"context"
	"encoding/json"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Row is a Value with its digest.
type Row struct {
	// Digest identifies it in its tenant.
	Digest []byte
	// Owner, Request and Jobs are as in Value.
	Owner   []byte
	Request string
	Jobs    []Holder
}

// Export returns up to limit of a tenant's values that follow a digest.
func Export(ctx context.Context, db *pg.DB, tenant uuid.UUID, after []byte, limit int) ([]Row, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Row], sql("export"), tenant, append([]byte{}, after...), limit)
}

// Import stores the values, except where the newest job has a later message ID. It returns the queues of the newest
// jobs that the values had before.
func Import(ctx context.Context, tx pg.Tx, tenant uuid.UUID, rows []Row) ([]string, error) {
	var digests, owners [][]byte
	var ids []uuid.UUID
	var requests, jobs []string
	for _, row := range rows {
		text, err := json.Marshal(row.Jobs)
		if err != nil {
			return nil, err
		}
		digests = append(digests, row.Digest)
		ids = append(ids, row.Jobs[0].MessageID)
		owners = append(owners, row.Owner)
		requests = append(requests, row.Request)
		jobs = append(jobs, string(text))
	}
	return pg.Collect(ctx, tx, pgx.RowTo[string], sql("import"), tenant, digests, ids, owners, requests, jobs)
}
