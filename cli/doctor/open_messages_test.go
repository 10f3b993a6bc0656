package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

const defaultTenant = "00000000-0000-0000-0000-000000000001"

func TestAGroupNearTheOpenMessageLimit(t *testing.T) {
	t.Parallel()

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

	execute(t, db.URL, "update waggle.cursor set attempt = 50000")
	report := examine(t, config)
	require.Contains(t, requireFinding(t, report, "open-message-limit").Text,
		"group ledger of queue bills has 100000 open messages, and maxOpen is 150000: from 125000 on")
	require.NotContains(t, fmt.Sprint(report.Findings), "group whole")
}
