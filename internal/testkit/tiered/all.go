package tiered

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/objectref"
	"waggle/internal/storage/objectstore"
)

const (
	readAllBodies = `select s.partition_id, s.base_offset, s.format, s.body
		from waggle.segment s join waggle.partition p on p.id = s.partition_id join waggle.queue q on q.id = p.queue_id
		where s.body is not null and s.object_id is null and not q.options @> '{"compaction": true}'
		order by 1, 2`
	markQueueOf = `update waggle.queue set options = options || '{"everTiered": true}', version = version + 1
		where id = (select queue_id from waggle.partition where id = $1) and not options @> '{"everTiered": true}'`
	replaceSameBody = replaceBody + " and body = $6"
)

// MoveAll moves the bodies of all queues without compaction into one object, beside running brokers. The queues'
// visible options stay as they are, so the leader's jobs for objects must be disabled.
func MoveAll(ctx context.Context, conn *pgx.Conn, store objectstore.Store) error {
	result, err := conn.Query(ctx, readAllBodies)
	if err != nil {
		return err
	}
	rows, err := pgx.CollectRows(result, pgx.RowToStructByPos[row])
	if err != nil || len(rows) == 0 {
		return err
	}

	name := "test/0/" + uuid.NewString()
	object, references := pack(name, rows)
	if err := store.Put(ctx, name, object); err != nil {
		return err
	}
	var objectID int64
	if err := conn.QueryRow(ctx, insertObject, 0, len(object), name).Scan(&objectID); err != nil {
		return err
	}

	for i, r := range rows { // one row in each transaction, which cannot deadlock
		if _, err := conn.Exec(ctx, markQueueOf, r.Partition); err != nil {
			return err
		}
		reference := references[i].Encode()
		_, err := conn.Exec(ctx, replaceSameBody, r.Partition, r.Base, reference, objectID, len(r.Body), r.Body)
		if err != nil {
			return err
		}
	}
	return nil
}

// pack joins the bodies into an object of that name.
func pack(name string, rows []row) (object []byte, references []objectref.Reference) {
	for _, r := range rows {
		references = append(references, objectref.To(name, int64(len(object)), r.Format, r.Body))
		object = append(object, r.Body...)
	}
	return object, references
}
