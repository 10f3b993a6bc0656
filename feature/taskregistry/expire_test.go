package taskregistry

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExpiryKeepsRulesAndWhatIsInUse(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Lead(t)
	f.accept(first(limits{"unused": {}, "limited": two, "slow": slow, "paused": {}, "orphaned": {}, "used": {}}))
	f.setPaused("paused", true)
	live := first(limits{"used": {}})
	live.Worker = "w2"
	f.accept(live)
	f.exec(`update waggle.task set registered_at = now() - interval '8 days', orphaned = name = 'orphaned';
		update waggle.task_worker set seen_at = now() - interval '11 minutes';
		insert into waggle.task_rate
		select g.id, 0, v, now(), now() + v * interval '1 hour', ''
		from (select min(id) from waggle.consumer_group union select -99) g (id), unnest(array[-1, 1]) v`)
	live.Renew = true
	f.accept(live)

	_, more, err := f.Expire(t.Context(), fenced)

	require.NoError(t, err)
	require.False(t, more)
	require.Equal(t, []string{"limited", "orphaned", "paused", "slow", "used"}, f.names("true"))
	require.Equal(t, []int{3, 3}, []int{f.count("task_worker"), f.count("task_worker where worker = 'w2'")})
	require.Equal(t, 1, f.count("task_rate"))
	require.Equal(t, 1, f.count("task_rate where version = 1 and group_id <> -99"))
}

func TestTheRowsOfAQueueGoWithIt(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"render": two}))
	f.exec(`insert into waggle.task_rate
		select id, 0, 1, now(), now() + interval '1 hour', '' from waggle.consumer_group;
		insert into waggle.task_metric select id, now(), 1, 0, 0, 1, 'render', '{}' from waggle.queue`)

	f.must(f.env.Broker.DeleteQueue(t.Context(), tenant, "shop.low"))

	for _, table := range []string{"task", "task_worker", "task_rate", "task_metric"} {
		require.Equal(t, 2, f.count(table), table)
	}
}
