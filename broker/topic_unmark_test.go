package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMissedUnmarkIsNoticed(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	tb.finalize()
	b := tb.brokers[0]
	_, err := b.CreateTopic(t.Context(), TopicRequest{Tenant: DefaultTenant, Name: "t"})
	require.NoError(t, err)
	_, err = b.UseTopic(t.Context(), DefaultTenant, "t", 0)
	require.NoError(t, err)

	_, err = b.db.Pool().Exec(t.Context(), `update waggle.queue set options = options - 'kafka', version = version + 1`)
	require.NoError(t, err)
	b.timing.topic.MarkAge = 0

	_, err = b.UseTopic(t.Context(), DefaultTenant, "t", 0)
	require.NoError(t, err)
	topics, err := b.FindTopics(t.Context(), DefaultTenant, []string{"t"})
	require.NoError(t, err)
	require.True(t, topics["t"].Marked)
}
