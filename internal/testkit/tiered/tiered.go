// Package tiered moves bodies to an object store without the leader, for tests of the code that reads them.
package tiered

import (
	"fmt"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectstore"
)

const (
	markQueue = `update waggle.queue
		set options = options || '{"storage": "tiered", "everTiered": true}', version = version + 1
		where name = $1 returning id`
	readBodies = `select s.partition_id, s.base_offset, s.format, s.body
		from waggle.segment s join waggle.partition p on p.id = s.partition_id
		where p.queue_id = $1 and ($2::text[] is null or p.name = any($2))
		  and s.body is not null and s.object_id is null
		order by 1, 2`
	insertObject = `insert into waggle.object (queue_id, size, name, complete) values ($1, $2, $3, true) returning id`
	replaceBody  = `update waggle.segment set body = $3, format = 5, object_id = $4, stored_bytes = $5
		where partition_id = $1 and base_offset = $2`
)

type row struct {
	Partition, Base int64
	Format          int16
	Body            []byte
}

// NewReader returns a reader with an empty cache, which is closed when the test ends.
func NewReader(t testing.TB, store objectstore.Store) *objectread.Reader {
	reader := objectread.New(objectread.Config{Store: store})
	t.Cleanup(reader.Close)
	return reader
}

// Move makes a queue tiered, moves its bodies of any size and age into one new object, and returns that object's name.
// If partitions are named, only their bodies move. Brokers keep what they have cached, so read through another one.
func Move(t testing.TB, databaseURL string, store objectstore.Store, queue string, partitions ...string) string {
	t.Helper()
	ctx := t.Context()
	conn, err := pgx.Connect(ctx, databaseURL)
	require.NoError(t, err)
	defer func() { _ = conn.Close(ctx) }()

	var queueID, objectID int64
	require.NoError(t, conn.QueryRow(ctx, markQueue, queue).Scan(&queueID))
	result, err := conn.Query(ctx, readBodies, queueID, partitions)
	require.NoError(t, err)
	rows, err := pgx.CollectRows(result, pgx.RowToStructByPos[row])
	require.NoError(t, err)
	require.NotEmpty(t, rows, "no body is left to move")

	name := fmt.Sprintf("test/%d/%s", queueID, uuid.NewString())
	object, references := pack(name, rows)
	require.NoError(t, store.Put(ctx, name, object))
	require.NoError(t, conn.QueryRow(ctx, insertObject, queueID, len(object), name).Scan(&objectID))

	var batch pgx.Batch
	for i, r := range rows {
		batch.Queue(replaceBody, r.Partition, r.Base, references[i].Encode(), objectID, len(r.Body))
	}
	require.NoError(t, conn.SendBatch(ctx, &batch).Close())
	return name
}
