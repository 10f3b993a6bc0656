package group

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/kafka/group/assign"
	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
)

func TestAViewAnswersOnlyItsTenantAndOnlyWhileItIsChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		snapshot := &store.Snapshot{Group: &state.Group{Phase: state.Empty}, Token: 1}
		request := &state.Beat{Identity: state.Identity{MemberID: "m"}, Names: []string{}, Owned: assign.Set{}}
		reply, err := snapshot.Beat(request, time.Now())
		require.NoError(t, err)
		request.Epoch = reply.Epoch

		v, key := newViews(), Key{Name: "g"}
		answers := func(key Key) bool {
			_, isUnchanged := v.answer(key, request)
			return isUnchanged
		}
		v.update(key, snapshot)
		require.True(t, answers(key))
		require.False(t, answers(Key{Tenant: uuid.New(), Name: "g"}))

		<-time.After(maxViewAge + 1)
		require.False(t, answers(key))
		used, beats := v.take()
		require.Len(t, beats, 1)
		v.settle(used, []store.Polled{{Token: 1}}, nil, time.Now())
		require.True(t, answers(key))
		v.settle(used, []store.Polled{{Token: 3}}, nil, time.Now())
		require.False(t, answers(key))
		require.Zero(t, v.bytes)

		v.bytes = maxViewBytes
		v.update(key, snapshot)
		require.False(t, answers(key))
	})
}
