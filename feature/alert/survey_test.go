package alert

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

func TestLagIsFoundAmongIdleQueues(t *testing.T) {
	f := newFixture(t)
	f.sql(`insert into waggle.queue (tenant, name) select $1, generate_series(1, $2::int)`, ours, 2*groupPage)
	f.addLag(ours, "early", "g")
	require.Equal(t, []string{"firing lag:early/g"}, f.run(), "the first run covers all queues")

	f.addLag(ours, "counted", "g")
	f.addLag(ours, "uncounted", "g")
	f.sql(`insert into waggle.queue_stat (queue_id, pending) select id, 1 from waggle.queue where name = 'counted'`)
	require.Equal(t, []string{"firing lag:counted/g"}, f.run())
	require.Empty(t, f.run())
	require.Equal(t, []string{"firing lag:uncounted/g"}, f.run())
	require.Empty(t, f.run(), "no alert ends because its queue is on another page")
}

func TestTheScanOfDeadLettersHurriesForANewGroup(t *testing.T) {
	f := newFixture(t)
	f.job.letterPage = 2
	f.addDeadLetters(ours, "q", "known", letterPages+5)
	require.Equal(t, []string{"firing dead-letters:q/known"}, f.run())

	require.Empty(t, f.run())
	require.NotZero(t, f.job.letters.afterID, "the scan is not complete")

	f.addDeadLetters(ours, "q", "new", 1)
	require.Equal(t, []string{"firing dead-letters:q/new"}, f.run())
}

func TestAMessageThatIsNotDueCausesNoLagAlert(t *testing.T) {
	f := newFixture(t)
	f.addLag(ours, "q", "g")
	f.sql(`insert into waggle.cursor (partition_id, group_id, committed, lease, lease_expires_at)
		select p.id, g.id, -1, $1, now() + interval '1 hour'
		from waggle.partition p, waggle.consumer_group g`, uuid.Nil)
	require.Empty(t, f.run())

	f.sql(`update waggle.cursor set lease_expires_at = now() - interval '2 minutes' where lease = $1`, uuid.Nil)
	require.Equal(t, []string{"firing lag:q/g"}, f.run())
}
