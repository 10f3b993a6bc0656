package timer_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestAPollDoesNotReadTheTimersAndSchedulesThatAreDueLater(t *testing.T) {
	t.Parallel()
	conn := testkit.ConnectTo(t, pgtest.New(t, pgtest.Finalized()).URL)
	testkit.RunSQL(t, conn, `insert into waggle.timer
		(tenant, queue, timer_key, transaction_id, message_id, producer_sub, content, size, zstd, sealed, encrypted,
		 deliver_at, due_at)
		select gen_random_uuid(), 'q', n, n, gen_random_uuid(), '', '', 0, false, false, false, due, due
		from generate_series(1, 3000) n, lateral (select now() + interval '30 days' as due) later;
		insert into waggle.schedule
		(tenant, name, cron, timezone, catch_up, queue, producer_sub, content, size, sealed, next_at)
		select tenant, timer_key, '@monthly', 'UTC', 'last', 'q', '', '', 0, false, due_at from waggle.timer;
		analyze waggle.timer, waggle.schedule`)

	for name, args := range map[string][]any{
		"store/due.sql":          {1000, 1 << 20, nil, nil},
		"../cron/store/due.sql":  {time.Now(), time.Time{}},
		"../cron/store/next.sql": {time.Time{}},
	} {
		statement, err := os.ReadFile(name)
		require.NoError(t, err)
		require.Less(t, testkit.Explain(t, conn, string(statement), args...).Pages(), 20, name)
	}
}
