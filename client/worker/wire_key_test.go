package worker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestMessagesWithOneWireKeyFormOneRun(t *testing.T) {
	t.Parallel()
	var messages []client.Message
	for offset, key := range [][]byte{{0xff}, {0xfe}, {0xff}, {}, {}} {
		messages = append(messages, client.Message{Offset: int64(offset), Wire: &client.Wire{Key: key}})
	}

	s := &source{worker: &worker{Config: Config{Delivery: PerKey}}}
	runs := s.splitByKey(nil, messages)
	require.Len(t, runs, 3)
	require.Equal(t, []client.Message{messages[0], messages[2]}, runs[0].messages)

	subjects := s.appendSubjects(nil, messages)
	require.Equal(t, subjects[0], subjects[2])
	require.Equal(t, subjects[3], subjects[4])
	require.NotEqual(t, subjects[0], subjects[1])
}
