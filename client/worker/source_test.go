package worker_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
)

func TestSlotsStayBusyAndNeverExceedConcurrency(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", keyless(1000)...)
		var active atomic.Int64
		b.start(b.config("q", worker.PerMessage, 20), worker.Handle(func(context.Context, message) error {
			defer active.Add(-1)
			assert.LessOrEqual(t, active.Add(1), int64(20))
			time.Sleep(10 * time.Millisecond)
			return nil
		}))

		// This is simulated time. Waiting for a pop after each of the 50 rounds would take 100 ms more.
		time.Sleep(520 * time.Millisecond)
		b.requireCounts("q", 0, 0)
	})
}

func TestSlotsStayBusyWithADistantBroker(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.popDelay = 60 * time.Millisecond
		b.push("q", keyless(1000)...)
		b.start(b.config("q", worker.PerMessage, 4), sleeping(10*time.Millisecond))

		time.Sleep(3 * time.Second) // the handlers alone take 2.5 s
		b.requireCounts("q", 0, 0)
	})
}

func TestOnlyAWrappedSnoozeStoresAnError(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", keyless(2)...)
		b.start(b.config("q", worker.PerMessage, 1), worker.Handle(func(_ context.Context, m message) error {
			snooze := worker.Snooze(time.Hour)
			return []error{snooze, fmt.Errorf("status 503: %w", snooze)}[m.Value]
		}))
		time.Sleep(time.Second)

		acks := b.applied(client.Retry)
		require.Len(t, acks, 2)
		require.Empty(t, acks[0].Error)
		require.Contains(t, acks[1].Error, "status 503")
		require.False(t, acks[0].Sequential || acks[1].Sequential, "a handler saw these deliveries")
	})
}

func TestFastHandlersShareRequests(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", keyless(5000)...)
		stop := b.start(b.config("q", worker.PerMessage, 4), worker.Handle(succeed))
		time.Sleep(time.Minute)
		stop()

		b.requireCounts("q", 0, 0)
		require.Less(t, b.pops+b.ackRequests, 200)
		require.Zero(t, b.extensions)
	})
}

func TestSlowHandlersFetchNothingAhead(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", keyless(100)...)
		b.start(b.config("q", worker.PerMessage, 5), sleeping(10*time.Second))

		time.Sleep(500 * time.Millisecond)
		for round := range 5 {
			b.requireCounts("q", 100-5*round, 5)
			time.Sleep(10 * time.Second)
		}
		require.Empty(t, b.applied(client.Retry))
	})
}

func TestMessagesThatCannotStartSoonAreHandedBack(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", keyless(1000)...)
		b.start(b.config("q", worker.PerMessage, 2), worker.Handle(func(ctx context.Context, m message) error {
			if m.Value >= 200 {
				<-ctx.Done()
			}
			return nil
		}))

		time.Sleep(500 * time.Millisecond)
		_, leased := b.count("q")
		require.Greater(t, leased, 100, "fast handlers fetch ahead")

		time.Sleep(time.Minute)
		b.requireCounts("q", 800, 2)
		// A long poll that was already waiting may fetch them a second time.
		require.LessOrEqual(t, len(b.applied(client.Retry)), 2*leased)
	})
}

func TestAnAckWaitsForNeitherALongPollNorASlowHandler(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", "slow", "fast", "fast", "fast")
		b.start(b.config("q", worker.PerKey, 8), worker.Handle(func(_ context.Context, m message) error {
			time.Sleep(map[string]time.Duration{"slow": 10 * time.Minute, "fast": 100 * time.Millisecond}[m.Key])
			return nil
		}))

		time.Sleep(320 * time.Millisecond)
		b.requireCounts("q", 1, 1)

		time.Sleep(10 * time.Minute)
		b.requireCounts("q", 0, 0)
		require.Empty(t, b.applied(client.Retry), "the slow message's lease was renewed")
	})
}

func TestKeysStayInOrderThroughFailures(t *testing.T) {
	for _, kind := range []string{"single", "batch"} {
		t.Run(kind, func(t *testing.T) {
			withJobStub(t, func(t *testing.T, b *jobStub) {
				random := rand.New(rand.NewPCG(1, 2))
				want := map[string][]int{}
				var failures [600]atomic.Int64
				for i := range failures {
					key := strconv.Itoa(random.IntN(12))
					want[key] = append(want[key], i)
					failures[i].Store(int64(max(random.IntN(30)-26, 0)))
					b.push("q", key)
				}

				var done journal[message]
				handle := func(_ context.Context, batch []message) error {
					time.Sleep(time.Duration(batch[0].Value%5) * time.Millisecond)
					for _, m := range batch {
						if failures[m.Value].Add(-1) >= 0 {
							return []error{errFailed, worker.Snooze(time.Second)}[m.Value%2]
						}
					}
					for _, m := range batch {
						done.add(m)
					}
					return nil
				}
				handler := worker.Handle(
					func(ctx context.Context, m message) error { return handle(ctx, []message{m}) },
				)
				if kind == "batch" {
					handler = worker.HandleBatch(handle)
				}

				stop := b.start(b.config("q", worker.PerKey, 5), handler)
				time.Sleep(3 * time.Minute)
				stop()

				got := map[string][]int{}
				for _, m := range done.all() {
					got[m.Key] = append(got[m.Key], m.Value)
				}
				require.Equal(t, want, got)
				require.NotContains(t, b.log.String(), "ack failed")
			})
		})
	}
}

func TestAKeyStopsAfterARefusedAck(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", slices.Repeat([]string{"k"}, 100)...)
		b.refuse = func(ack client.Ack) bool { return *ack.Offset == 40 }
		var last atomic.Int64
		b.start(b.config("q", worker.PerKey, 1), worker.Handle(func(_ context.Context, m message) error {
			last.Store(m.Offset)
			time.Sleep(3 * time.Millisecond)
			return nil
		}))

		time.Sleep(time.Second)
		require.EqualValues(t, 41, last.Load(), "one message starts while the ack is on its way")
		require.Len(t, b.applied(client.Retry), 1)
	})
}

// An operator who dead-letters a running message also returns the rest of its key, which another worker may take.
func TestAKeyStopsAfterSomeoneElseSettledItsMessage(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", slices.Repeat([]string{"k"}, 100)...)
		b.noop = func(ack client.Ack) bool { return *ack.Offset == 40 }
		b.start(b.config("q", worker.PerKey, 1), sleeping(3*time.Millisecond))

		time.Sleep(time.Second)
		handedBack := b.applied(client.Retry)
		require.Len(t, handedBack, 1)
		require.EqualValues(t, 42, *handedBack[0].Offset, "one message starts while the ack is on its way")
		b.requireCounts("q", 0, 0)
	})
}

func TestALargeBatchStaysWithinTheLimitOfPerKey(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", "k", "k")
		config := b.config("q", worker.PerKey, 1)
		config.Batch = 20_000
		b.start(config, worker.HandleBatch(func(context.Context, []message) error { return nil }))

		time.Sleep(time.Second)
		b.requireCounts("q", 0, 0)
	})
}

func TestAcksOutlastAShortOutage(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", keyless(10)...)
		b.failAcks = func() error {
			if time.Since(b.began) < 10*time.Second {
				return client.ErrUnavailable
			}
			return nil
		}
		stop := b.start(b.config("q", worker.PerMessage, 2), worker.Handle(succeed))
		time.Sleep(15 * time.Second)
		stop()

		b.requireCounts("q", 0, 0)
		require.Less(t, b.ackRequests, 40)
	})
}

func TestAStopDoesNotWaitForEverForAcks(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", keyless(1)...)
		b.failAcks = func() error { return client.ErrUnavailable }
		stop := b.start(b.config("q", worker.PerMessage, 2), worker.Handle(succeed))
		time.Sleep(time.Second)
		stop()

		require.Less(t, time.Since(b.began), 32*time.Second)
		require.Contains(t, b.log.String(), "may be delivered again")
	})
}

func TestAStopFinishesRunningMessagesAndHandsBackTheRest(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		for i := range 1000 {
			b.push("q", strconv.Itoa(i%50))
		}
		var started atomic.Int64
		stop := b.start(b.config("q", worker.PerKey, 4), worker.Handle(func(ctx context.Context, _ message) error {
			started.Add(1)
			time.Sleep(5 * time.Millisecond)
			return ctx.Err()
		}))

		time.Sleep(200*time.Millisecond + time.Microsecond)
		_, leased := b.count("q")
		require.Greater(t, leased, 8)
		before := int(started.Load())
		stop()

		b.requireCounts("q", 1000-before, 0)
		require.Empty(t, b.applied(client.AckFailed))
	})
}

func TestStopTimeoutCancelsHandlersWithoutAFailure(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", "k")
		stop := b.start(b.config("q", worker.PerKey, 4), worker.Handle(func(ctx context.Context, _ message) error {
			return hang(ctx)
		}))
		time.Sleep(time.Second)
		stop()

		require.Len(t, b.acks, 1)
		require.Equal(t, client.Retry, b.acks[0].Status)
		require.True(t, b.acks[0].Sequential)
		require.Equal(t, 31*time.Second+stubLatency, b.acks[0].at)
	})
}

func TestALostLeaseCancelsItsHandlersBeforeTheirKeysRunAgain(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", "k")
		var events journal[string]
		b.start(b.config("q", worker.PerKey, 4), worker.Handle(func(ctx context.Context, m message) error {
			events.add("start")
			if m.DeliveryAttempt == 1 {
				<-ctx.Done()
				assert.ErrorIs(t, context.Cause(ctx), client.ErrLeaseLost)
				events.add("cancelled")
			}
			return ctx.Err()
		}))

		time.Sleep(time.Second)
		b.expire("q")
		time.Sleep(time.Minute)

		require.Equal(t, []string{"start", "cancelled", "start"}, events.all())
		b.requireCounts("q", 0, 0)
		require.Empty(t, b.applied(client.AckFailed))
	})
}

func TestMaxBytesBoundsLeasedMessages(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", keyless(100)...)
		for _, job := range b.open["q"] {
			job.ProducerSub = string(make([]byte, 100_000))
		}
		config := b.config("q", worker.PerMessage, 100)
		config.MaxBytes, config.Batch = 1_000_000, 1
		b.start(config, sleeping(time.Minute))

		time.Sleep(time.Second)
		_, leased := b.count("q")
		require.InDelta(t, 10, leased, 1)

		time.Sleep(10 * time.Minute)
		b.requireCounts("q", 0, 0)
	})
}

func TestAHandlerThatExitsItsGoroutineFails(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		b.push("q", keyless(2)...)
		b.start(b.config("q", worker.PerMessage, 1), worker.Handle(func(_ context.Context, m message) error {
			if m.DeliveryAttempt == 1 {
				runtime.Goexit()
			}
			return nil
		}))

		time.Sleep(5 * time.Second)
		b.requireCounts("q", 0, 0)
		require.Len(t, b.applied(client.AckFailed), 2)
	})
}

func TestAnUnknownVersionDelaysOnlyItsKey(t *testing.T) {
	handlers := map[string]worker.Handler{
		"single": worker.Handle(succeed),
		"batch":  worker.HandleBatch(func(context.Context, []message) error { return nil }),
	}
	for name, handler := range handlers {
		t.Run(name, func(t *testing.T) {
			withJobStub(t, func(t *testing.T, b *jobStub) {
				b.push("q", "a", "b", "a", "b", "c")
				b.open["q"][1].SchemaVersion = 2
				b.start(b.config("q", worker.PerKey, 4), handler)

				time.Sleep(time.Second)
				b.requireCounts("q", 2, 0)
				require.Contains(t, b.log.String(), "no handler for this schema version")
				require.Empty(t, b.applied(client.AckFailed))
			})
		})
	}
}
