package pg_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/schema"
)

// Most of a long log is in the earlier format already. The disk is slow: a job's statement, which may last a second, does not get past it.
func TestRecordsPassALongLogThatNeedsNoRewriting(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	db, err := pg.Open(b.ctx, pg.Config{URL: b.url, Knows: pg.Knows{System: schema.BuildKnows, Record: 2}})
	require.NoError(t, err)
	defer db.Close()
	b.exec("update waggle.gate set record_floor = 2")
	b.exec("update waggle.queue set read_floor = 2")
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select $1, n, clock_timestamp(), 1, case when n = 11999 then 2 else 1 end, '\x00', '\x01' from generate_series(0, 11999) n`, b.partition)
	// So cheap, on paper, that it is asked before the format.
	b.exec(`create function waggle.read(at bigint) returns boolean language plpgsql cost 0.0001
		as $$ begin if at % 10 = 0 then perform pg_sleep(0.001); end if; return true; end $$`)
	b.exec("create policy slow on waggle.segment using (waggle.read(base_offset))")
	b.exec("alter table waggle.segment enable row level security, force row level security")
	records := db.Fenced(b.reign).Records(func(_, _ int16, _ int, body []byte) ([]byte, error) { return body, nil })
	var total int64
	for more := true; more; {
		rows, again, err := records.Run(b.ctx)
		require.NoError(t, err)
		total, more = total+rows, again
	}
	require.EqualValues(t, 1, total)
	require.Equal(t, 1, b.count("from waggle.queue where read_floor = 1"))
}
