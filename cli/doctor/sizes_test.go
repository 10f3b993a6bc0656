package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

func TestSizesAndWhatHoldsRetentionBack(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	execute(t, db.URL, `with
		v (name, bytes, options) as (values
			('full', 1000, '{"maxBytes":1000,"fullAt":1000}'), ('near', 800, '{"maxBytes":1000}'),
			('fast', 2e9, '{}'), ('slow', 9e6, '{}'), ('ring', 9e9, '{"maxBytes":1000,"whenFull":"dropOldest"}'),
			('held', 1, '{"retentionEnabled":true,"completedRetentionSeconds":60}'),
			('unread', 1, '{"retentionEnabled":true,"completedRetentionSeconds":60}')),
		q as (insert into waggle.queue (tenant, name, options, created_at)
			select '`+defaultTenant+`', name, options::jsonb, now() - interval '12 hours' from v returning id, name),
		p as (insert into waggle.partition (queue_id, name) select id, 'p' from q returning id),
		s as (insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids)
			select id, 0, now() - interval '1 hour', 1, 1, '' from p),
		g as (insert into waggle.consumer_group (queue_id, name, registered_at)
			select id, '__QUEUE_MODE__', now() from q where name = 'held')
		insert into waggle.queue_stat (queue_id, messages, bytes) select id, 1, bytes from q join v using (name)`)

	report := examine(t, Config{LookAtDatabase: true, DirectURL: db.URL})
	require.Contains(t, requireFinding(t, report, "queue-full").Text, "queue full stores")
	require.Contains(t, requireFinding(t, report, "queue-nearly-full").Text, "88% of its maxBytes")
	require.Contains(t, requireFinding(t, report, "queue-only-grows").Text, "2 GiB, and grows by about 4 GiB per day")
	require.Contains(t, requireFinding(t, report, "queue-without-retention").Remedy, "queue configure slow retention")
	require.Contains(t, requireFinding(t, report, "retention-held-back").Remedy, "delete __QUEUE_MODE__ --queue held")
	require.Contains(t, requireFinding(t, report, "retention-waits").Text, "queue unread has no consumer group")
	require.NotContains(t, fmt.Sprint(report.Findings), "queue ring")
}
