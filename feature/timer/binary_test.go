package timer_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/feature/timer"
	"waggle/internal/domain/payload"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func binaryTimer(key string, metadata segment.Metadata) timer.Operation {
	operation := after(-time.Second, key, "\x00\xff")
	operation.Message.Metadata, operation.Message.ByKey = metadata, true
	return operation
}

func TestAnEncryptedBinaryTimerFires(t *testing.T) {
	t.Parallel()
	f := newFixture(t).withKeys(t, oldKey)
	metadata := segment.Metadata(nil).WithRawKey([]byte{0xff}).WithEncoding(payload.Base64)
	f.do(t, broker.DefaultTenant, binaryTimer("a", metadata))

	stored := f.get(t, broker.DefaultTenant, "a")
	require.True(t, stored.Sealed)
	message, err := f.service.Unpack(stored)
	require.NoError(t, err)
	require.Equal(t, metadata, message.Metadata)

	require.NoError(t, f.service.Fire(t.Context()))
	require.Equal(t, []string{"\x00\xff"}, f.Consume(t, broker.DefaultTenant, "q"))
}

func TestBinaryTimersWaitUntilEarlierLeadersAreExcluded(t *testing.T) {
	t.Parallel()
	const lastStepOf030 = 15
	url := pgtest.New(t, pgtest.Empty()).URL
	migration, err := schema.OpenMigration(t.Context(), url, schema.Options{Build: "test"})
	require.NoError(t, err)
	defer migration.Close(t.Context())
	_, err = migration.Up(t.Context(), lastStepOf030)
	require.NoError(t, err)

	service := timer.New(featuretest.Open(t, url, nil).Env, 5)
	schedule := func(metadata segment.Metadata) error {
		operations := []timer.Operation{after(time.Hour, "plain", "1"), binaryTimer("second", metadata)}
		_, err := service.Do(t.Context(), broker.DefaultTenant, "", operations)
		return err
	}

	var none segment.Metadata
	require.ErrorContains(t, schedule(none.WithEncoding(payload.Base64)), "waggle migrate finalize")
	require.ErrorContains(t, schedule(none.WithRawKey([]byte{0xff})), "waggle migrate finalize")
	require.NoError(t, schedule(none.WithKey([]byte("k")).WithTimestamp(1)))
}

func TestATimerRoutedByAWireKeyPreventsARollback(t *testing.T) {
	t.Parallel()
	const lastStepOf030 = 15
	url := pgtest.New(t, pgtest.Finalized()).URL
	service := timer.New(featuretest.Open(t, url, nil).Env, 5)

	operation := after(time.Hour, "later", "1")
	operation.Message.Metadata, operation.Message.ByKey = segment.Metadata(nil).WithRawKey([]byte{0xff}), true
	_, err := service.Do(t.Context(), broker.DefaultTenant, "", []timer.Operation{operation})
	require.NoError(t, err)

	packed, err := service.Pack(broker.DefaultTenant, "", operation.Message)
	require.NoError(t, err)
	message, err := service.Unpack(&packed)
	require.NoError(t, err)
	require.Equal(t, operation.Message.Metadata, message.Metadata)
	require.Equal(t, "1", string(message.Payload))

	migration, err := schema.OpenMigration(t.Context(), url, schema.Options{Build: "test"})
	require.NoError(t, err)
	defer migration.Close(t.Context())
	_, err = migration.Down(t.Context(), lastStepOf030)
	require.ErrorContains(t, err, `timer "later" of queue "q"`)
}
