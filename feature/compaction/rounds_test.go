package compaction_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShortRoundsFollowNewMessagesAndPassIdleQueues(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.exec(`with idle as (
			insert into waggle.queue (tenant, name, options)
			select gen_random_uuid(), generate_series(1, 150), '{"compaction": true}' returning id)
		insert into waggle.compaction_index (queue_id, salt, key_id, listed, sweep_at)
		select id, '', '', true, now() + interval '1 hour' from idle`)
	f.push("p", "a=1")
	f.settle()

	f.job.AllowFullRounds(false)
	f.settle()
	f.exec(`update waggle.compaction_index set listed = false where id = (select min(id) from waggle.compaction_index)`)
	f.push("p", "b=1")
	f.settle()

	const unvisited = `select count(*) from waggle.compaction_index where not listed`
	require.EqualValues(t, 2, f.number(`select count(*) from waggle.compaction_key`))
	require.EqualValues(t, 1, f.number(unvisited))

	f.job.AllowFullRounds(true)
	f.settle()
	require.Zero(t, f.number(unvisited))
}
