package sizelimit_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

func TestLimitsAreEnforcedAmongIdleQueues(t *testing.T) {
	f := newFixture(t, rejectAt(100))
	testkit.RunSQL(t, f.conn, `insert into waggle.queue (tenant, name, options)
		select gen_random_uuid(), generate_series(1, 700), '{"maxBytes": 100}'`)
	f.step()

	f.push(0, "1")
	f.step()
	require.True(t, f.size().Full, "a queue that has changed does not wait for its page")

	testkit.RunSQL(t, f.conn, `insert into waggle.queue_stat (queue_id, bytes) select max(id), 1000 from waggle.queue`)
	f.step()
	f.step()
	testkit.AwaitSQL(t, f.conn, `(select options ? 'fullAt' from waggle.queue where name = '700')`)

	f.step()
	testkit.RunSQL(t, f.conn, `update waggle.queue_stat set bytes = 0`)
	f.step() // a full queue does not wait for its page either
	testkit.AwaitSQL(t, f.conn, `(select not options ? 'fullAt' from waggle.queue where name = '700')`)
}
