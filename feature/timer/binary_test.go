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

func TestATimerKeepsItsWireKey(t *testing.T) {
	t.Parallel()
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
}
