package timer_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/fault"
	"waggle/feature/timer"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

const secret = `"a secret"`

var (
	oldKey = "old " + strings.Repeat("11", seal.KeySize)
	newKey = "new " + strings.Repeat("22", seal.KeySize)
)

// withKeys starts another broker on the same database. The first key encrypts.
func (f fixture) withKeys(t *testing.T, lines ...string) fixture {
	keys, err := seal.ParseKeys(strings.Join(lines, "\n"))
	require.NoError(t, err)
	ring, err := seal.NewKeyring(keys, uuid.Nil)
	require.NoError(t, err)

	plane := featuretest.Open(t, f.URL, ring)
	return fixture{plane, timer.New(plane.Env, 5), f.conn}
}

func (f fixture) encrypt(t *testing.T, tenant uuid.UUID, queue string, on bool) {
	t.Helper()
	request := broker.ConfigureRequest{Tenant: tenant, Queue: queue, Options: map[string]any{"encryptionEnabled": on}}
	_, err := f.Env.Broker.Configure(t.Context(), request)
	require.NoError(t, err)
}

func (f fixture) deleteQueue(t *testing.T, tenant uuid.UUID, queue string) {
	t.Helper()
	existed, err := f.Env.Broker.DeleteQueue(t.Context(), tenant, queue)
	require.NoError(t, err)
	require.True(t, existed)
}

// firesInClear fires one timer with the secret, and reports whether the log holds that in clear.
func (f fixture) firesInClear(t *testing.T, tenant uuid.UUID, queue string) (inClear bool) {
	t.Helper()
	testkit.RunSQL(t, f.conn, `update waggle.timer set due_at = now()`)
	require.NoError(t, f.service.Fire(t.Context()))
	require.Equal(t, []string{secret}, f.Consume(t, tenant, queue))

	const query = `select exists (
		select from waggle.segment s
		join waggle.partition p on p.id = s.partition_id
		join waggle.queue q on q.id = p.queue_id
		where q.tenant = $1 and position($2::bytea in s.body) > 0)`
	require.NoError(t, f.conn.QueryRow(t.Context(), query, tenant, []byte(secret)).Scan(&inClear))
	return inClear
}

func TestEncryptedPayloadsStayEncrypted(t *testing.T) {
	t.Parallel()
	f := newFixture(t).withKeys(t, oldKey)
	later := after(time.Hour, "a", secret)
	setAside := inQueue("q.retry.group", later)

	f.run(t, "each timer of a deleted queue", func(t *testing.T, own uuid.UUID) {
		f.do(t, own, later)
		f.encrypt(t, own, "q", true)
		f.deleteQueue(t, own, "q")
		require.False(t, f.firesInClear(t, own, "q"))

		f.do(t, own, later)
		require.False(t, f.firesInClear(t, own, "q"))
	})

	f.run(t, "a consumer recreates the queue first", func(t *testing.T, own uuid.UUID) {
		f.encrypt(t, own, "q", true)
		f.do(t, own, later)
		f.deleteQueue(t, own, "q")
		require.Empty(t, f.Consume(t, own, "q"))
		require.False(t, f.firesInClear(t, own, "q"))
	})

	f.run(t, "the leader has cached the deleted queue", func(t *testing.T, own uuid.UUID) {
		f.encrypt(t, own, "q", true)
		f.do(t, own, later)
		f.withKeys(t, oldKey).deleteQueue(t, own, "q")
		require.False(t, f.firesInClear(t, own, "q"))
	})

	f.run(t, "a message that is set aside", func(t *testing.T, own uuid.UUID) {
		f.encrypt(t, own, "q", true)
		require.Empty(t, f.Consume(t, own, "q.retry.group"))
		f.do(t, own, setAside)
		require.False(t, f.firesInClear(t, own, "q.retry.group"))
	})

	f.run(t, "a message that was set aside from a deleted queue", func(t *testing.T, own uuid.UUID) {
		f.encrypt(t, own, "q", true)
		f.do(t, own, setAside)
		f.deleteQueue(t, own, "q")
		require.False(t, f.firesInClear(t, own, "q.retry.group"))
	})

	f.run(t, "other queues and tenants stay unencrypted", func(t *testing.T, own uuid.UUID) {
		other := uuid.New()
		f.encrypt(t, other, "q", true)
		f.deleteQueue(t, other, "q")
		f.encrypt(t, other, "q", true)
		f.encrypt(t, own, "q", false)
		f.deleteQueue(t, own, "q")

		f.do(t, own, setAside)
		require.True(t, f.firesInClear(t, own, "q.retry.group"))
	})

	f.run(t, "encryption was switched off", func(t *testing.T, own uuid.UUID) {
		f.encrypt(t, own, "q", true)
		f.encrypt(t, own, "q", false)
		f.do(t, own, later)
		require.True(t, f.firesInClear(t, own, "q"))
	})

	f.run(t, "a deleted queue is remembered while it has timers", func(t *testing.T, own uuid.UUID) {
		f.do(t, own, later, inQueue("parent.retry.group", later))
		for _, queue := range []string{"q", "parent", "unused", "last"} {
			testkit.RunSQL(t, f.conn, `update waggle.setting set changed_at = now() - interval '1 year'`)
			f.encrypt(t, own, queue, true)
			f.deleteQueue(t, own, queue)
		}

		const query = `select string_agg(value ->> 'queue', ' ' order by name)
			from waggle.setting where name like 'deleted_encrypted:%'`
		var remembered string
		require.NoError(t, f.conn.QueryRow(t.Context(), query).Scan(&remembered))
		require.Equal(t, "last parent q", remembered)
	})
}

func TestABrokerWithoutAKeyRefusesTimersOfEncryptedQueues(t *testing.T) {
	t.Parallel()
	f, own := newFixture(t), uuid.New()
	f.encrypt(t, own, "q", false) // the broker caches this version
	f.withKeys(t, oldKey).encrypt(t, own, "q", true)

	for _, queue := range []string{"q", "q.retry.group"} {
		operation := inQueue(queue, after(time.Hour, "a", secret))
		_, err := f.service.Do(t.Context(), own, "", []timer.Operation{operation})
		require.Equal(t, fault.Encryption, broker.CauseOf(err).Reason, queue)
		require.ErrorContains(t, err, broker.CodeNoKey)

		f.do(t, uuid.New(), operation)
		f.do(t, own, inQueue(queue, cancel("a")))
	}
}

func TestTimersWaitForALeaderWithTheKey(t *testing.T) {
	t.Parallel()
	keyless := newFixture(t)
	notRotated, rotated := keyless.withKeys(t, oldKey), keyless.withKeys(t, newKey, oldKey)

	// failOften makes the leader try more often than a permanent failure allows.
	failOften := func(t *testing.T, leader fixture, own uuid.UUID) *timer.Timer {
		for range 6 {
			testkit.RunSQL(t, leader.conn, `update waggle.timer set due_at = deliver_at where due_at is not null`)
			require.NoError(t, leader.service.Fire(t.Context()))
		}
		return leader.get(t, own, "a")
	}
	waits := func(t *testing.T, leader fixture, own uuid.UUID, lastError string) {
		waiting := failOften(t, leader, own)
		require.False(t, waiting.Dead)
		require.Zero(t, waiting.Attempts)
		require.Contains(t, *waiting.LastError, lastError)

		testkit.RunSQL(t, leader.conn, `update waggle.timer set due_at = deliver_at`)
		require.Equal(t, []string{secret}, rotated.fire(t, own))
	}

	keyless.run(t, "a first key", func(t *testing.T, own uuid.UUID) {
		notRotated.do(t, own, after(0, "a", secret))
		waits(t, keyless, own, `key "old"`)
	})

	keyless.run(t, "a rotation", func(t *testing.T, own uuid.UUID) {
		rotated.do(t, own, after(0, "a", secret))
		waits(t, notRotated, own, `key "new"`)
	})

	keyless.run(t, "a queue that was encrypted later", func(t *testing.T, own uuid.UUID) {
		keyless.do(t, own, after(0, "a", secret))
		rotated.encrypt(t, own, "q", true)
		waits(t, keyless, own, broker.CodeNoKey)
	})

	keyless.run(t, "a long wait is retried once a minute", func(t *testing.T, own uuid.UUID) {
		rotated.do(t, own, after(-time.Hour, "a", secret))
		testkit.RunSQL(t, keyless.conn, `update waggle.timer set created_at = deliver_at`)
		require.NoError(t, keyless.service.Fire(t.Context()))

		var delay time.Duration
		row := keyless.conn.QueryRow(t.Context(), `select due_at - updated_at from waggle.timer`)
		require.NoError(t, row.Scan(&delay))
		require.GreaterOrEqual(t, delay, time.Minute)
		require.Less(t, delay, 6*time.Minute)
	})

	keyless.run(t, "modified content is a permanent failure", func(t *testing.T, own uuid.UUID) {
		rotated.do(t, own, after(0, "a", secret))
		testkit.RunSQL(t, keyless.conn, `update waggle.timer set content = content || 'x'`)
		require.True(t, failOften(t, rotated, own).Dead)
	})
}
