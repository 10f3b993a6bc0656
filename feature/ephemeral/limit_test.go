package ephemeral

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature"
	"waggle/internal/domain/switches"
	"waggle/internal/testkit/featuretest"
)

var onePayload = [][]byte{{'1'}}

func TestTenantsAreIsolated(t *testing.T) {
	t.Parallel()
	env := featuretest.New(t).Env
	s := New(env, nil, 1<<20)
	own, other := Name{uuid.New(), "q"}, Name{uuid.New(), "q"}
	require.NoError(t, s.Declare(t.Context(), other, defaultOptions))
	require.NoError(t, s.Push(other, "p", onePayload))

	existed, err := s.Undeclare(t.Context(), own)
	require.NoError(t, err)
	require.False(t, existed)
	require.NoError(t, s.Reload(t.Context()))
	require.Empty(t, s.List(own.Tenant).Queues)
	require.Equal(t, "declared", s.Depth(other, "").Tier)
	messages, err := s.Pop(Pop{Name: own, Batch: 1})
	require.NoError(t, err)
	require.Empty(t, messages)

	for i := range maxQueues - 1 {
		s.declared[Name{other.Tenant, fmt.Sprint(i)}] = defaultOptions
	}
	require.ErrorContains(t, s.Declare(t.Context(), Name{other.Tenant, "new"}, defaultOptions), "more than 1000")
	require.NoError(t, s.Declare(t.Context(), other, defaultOptions))
	require.NoError(t, s.Declare(t.Context(), own, defaultOptions))
}

func TestAdmission(t *testing.T) {
	t.Parallel()
	env, listed := featuretest.New(t).Env, uuid.New()
	env.Tenants = []uuid.UUID{listed}
	s := New(env, nil, 0)

	require.NoError(t, s.Admit(listed))
	require.ErrorContains(t, s.Admit(uuid.New()), "--feature-tenants")
	require.NoError(t, env.Switches.Change(t.Context(), switches.EphemeralDisabled, 0))
	require.ErrorIs(t, s.Admit(listed), errDisabled)
}

func TestQuotas(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name  string
		limit int
		add   func(s *Service, name string) error
	}{
		{"queues", maxQueues, func(s *Service, name string) error {
			return s.Push(Name{Queue: name}, "p", onePayload)
		}},
		{"partitions", maxPartitions, func(s *Service, name string) error {
			return s.Push(testQueue, name, onePayload)
		}},
		{"groups", maxGroups, func(s *Service, name string) error {
			_, err := s.Pop(Pop{Name: testQueue, Group: name})
			return err
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := New(feature.Env{}, nil, 2<<20)
				_, err := s.Pop(Pop{Name: Name{uuid.New(), "an idle queue of another tenant"}})
				require.NoError(t, err)
				for i := range test.limit {
					require.NoError(t, test.add(s, fmt.Sprint(i)))
				}

				time.Sleep(3 * time.Second)
				require.ErrorContains(t, test.add(s, "new"), fmt.Sprint("more than ", test.limit))
				require.NoError(t, test.add(s, "0"))
			})
		})
	}
}

func TestAResponseEndsAtItsSizeLimit(t *testing.T) {
	t.Parallel()
	s := New(feature.Env{}, nil, 2*maxResponseBytes)
	options := defaultOptions
	options.MaxBytes = 2 * maxResponseBytes
	s.declared = map[Name]Options{testQueue: options}
	require.NoError(t, s.Push(testQueue, "p", [][]byte{make([]byte, maxResponseBytes), {'1'}}))

	messages, err := s.Pop(Pop{Name: testQueue, Batch: 2})
	require.NoError(t, err)
	count := len(messages) // require.Len would print the payloads
	require.Equal(t, 1, count)
}

func TestAnAckNeedsALeaseOfItsGroupAndEpoch(t *testing.T) {
	t.Parallel()
	withQueue(t, `{}`, func(s tester) {
		require.NoError(s, s.push("a"))
		old := s.pop("g", "a/1")[0]
		s.Reset(testQueue, false)
		require.NoError(s, s.push("b"))
		current := s.pop("g", "b/1")[0]

		require.Equal(s, "stale", s.Ack(testQueue, "g", old, true))
		require.Equal(s, "unknown", s.Ack(testQueue, "other", current, true))
		s.pop("g", "")
		require.Equal(s, "redelivered", s.Ack(testQueue, "g", current, false))
		require.Equal(s, "unknown", s.Ack(testQueue, "g", current, true))
	})
}
