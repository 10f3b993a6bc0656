package pg_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// A dead letter is found by its message however many others its partition has.
func TestDeadLettersOfAMessageAreFoundByIndex(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	_, err := schema.BuildIndexes(t.Context(), database.URL, zap.NewNop())
	require.NoError(t, err)
	conn, err := pgtest.Connect(t.Context(), database.URL)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	_, err = conn.Exec(t.Context(), `insert into waggle.dead_letter (queue_id, partition_id, group_name,
		record_offset, message_id, transaction_id, payload, error, retry_count, pushed_at)
		select 1, 7, 'g', n, gen_random_uuid(), 'txn-' || n, '', '', 0, now() from generate_series(1, 20000) n`)
	require.NoError(t, err)
	_, err = conn.Exec(t.Context(), "analyze waggle.dead_letter")
	require.NoError(t, err)
	for _, file := range []string{"sql/admin/buried_message.sql", "../broker/internal/manage/store/delete_buried.sql"} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		rows, err := conn.Query(t.Context(), "explain "+string(text), int64(7), uuid.New(), "txn-5", uuid.New())
		require.NoError(t, err)
		plan, err := pgx.CollectRows(rows, pgx.RowTo[string])
		require.NoError(t, err)
		lines := strings.Join(plan, "\n")
		for _, index := range []string{"dead_letter_message_id", "dead_letter_transaction"} {
			require.Contains(t, lines, fmt.Sprint("Bitmap Index Scan on ", index), file)
		}
	}
}
