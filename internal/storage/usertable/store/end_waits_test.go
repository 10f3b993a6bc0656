package store_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/usertable"
)

// ahead names the time before a step back by 8 hours t.at.
const ahead = `with t as (select now() + interval '8 hours' as at, interval '1 minute' as wait) `

func TestAnOutboxIsReleasedAfterAStepBack(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Outbox)
	run(t, table, ahead+`insert into outbox (payload, topic, state, created_at, scheduled_at, lease_expires_at)
		select '1', r.* from t, lateral (values
			('new', 'pending', at, at, null), ('claimed', 'processing', now(), now(), at),
			('named', 'pending', at, at + wait, null), ('named', 'pending', at, now() + 10 * wait, null)) r`)

	next, err := table.EndWaits(t.Context(), time.Now(), "")
	require.NoError(t, err)
	require.NotNil(t, next)
	holds(t, table, `bool_and((greatest(scheduled_at, lease_expires_at) > now() + '1 minute') = (topic = 'named'))
		from outbox`)

	next, err = table.EndWaits(t.Context(), time.Now(), "")
	require.NoError(t, err)
	require.Nil(t, next)
}

func TestADelayedJobInAnOutboxWaitsOnlyForItsDelayAfterAStepBack(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Outbox)
	run(t, table, ahead+`insert into outbox (payload, topic, headers, created_at, scheduled_at)
		select '1', 'q', '{"waggle-delay-ms":"60000"}', at, at + wait from t`)

	next, err := table.EndWaits(t.Context(), time.Now(), "")
	require.NoError(t, err)
	require.NotNil(t, next)
	holds(t, table, `scheduled_at - now() between '30 seconds' and '1 minute' from outbox`)

	next, err = table.EndWaits(t.Context(), time.Now(), "")
	require.NoError(t, err)
	require.Nil(t, next)
}

func TestAnInboxIsReleasedAfterAStepBack(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	run(t, table, ahead+`insert into inbox (payload, idempotency_key, source, state, created_at, claimed_at,
		scheduled_at, lease_expires_at) select '1', r.* from t, lateral (values
			('new', 's', 'pending', at, null, at, null),
			('claimed', 's', 'processing', now(), at, now(), at + wait),
			('failed', 's', 'pending', now(), at, at + wait, null),
			('failed after the step', 's', 'pending', now(), now(), at, null),
			('named', 's', 'pending', at, null, at + wait, null),
			('of another source', 'other', 'pending', at, null, at, null)) r`)
	released := func(ago time.Duration, keys string) {
		_, err := table.EndWaits(t.Context(), time.Now().Add(-ago), "s")
		require.NoError(t, err)
		holds(t, table, `string_agg(idempotency_key, ' ' order by idempotency_key) = '`+keys+`' from inbox
			where greatest(scheduled_at, lease_expires_at) <= now()`)
	}

	released(time.Second, "new")
	released(61*time.Second, "claimed failed new")
	released(100*time.Hour, "claimed failed new")
}
