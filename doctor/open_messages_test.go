package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/pg/pgtest"
)

const defaultTenant = "00000000-0000-0000-0000-000000000001"

func TestAGroupNearTheOpenMessageLimit(t *testing.T) {
	t.Parallel()
	require.Equal(t, [2]int{broker.MaxReadAhead, broker.MaxOpenMessages}, [2]int{readAheadLimit, openMessageLimit})

	// The attempts of a partition group are in the same column as the open messages of the other.
	db := pgtest.New(t)
	execute(t, db.URL, `with
		q as (insert into waggle.queue (tenant, name) values ('`+defaultTenant+`', 'bills') returning id),
		p as (insert into waggle.partition (queue_id, name) select id, unnest('{a,b}'::text[]) from q returning id),
		g as (insert into waggle.consumer_group (id, queue_id, name) overriding system value
			select n, q.id, name from q, (values (-1, 'ledger'), (1, 'whole')) v (n, name) returning id)
		insert into waggle.cursor (partition_id, group_id, committed, attempt) select p.id, g.id, -1, 49999 from p, g`)
	config := Config{LookAtDatabase: true, DirectURL: db.URL}
	require.False(t, examine(t, config).Has("open-message-limit"))

	for open, want := range map[int]string{
		manyOpen: "it is approaching the limits", readAheadLimit: "it does not read past a busy key",
		openMessageLimit: "it reads no further messages",
	} {
		execute(t, db.URL, fmt.Sprint("update waggle.cursor set attempt = ", open/2))
		report := examine(t, config)
		require.Contains(t, requireFinding(t, report, "open-message-limit").Text,
			fmt.Sprintf("group ledger of queue bills has %d open messages: %s", open, want))
		require.NotContains(t, fmt.Sprint(report.Findings), "group whole")
	}
}
