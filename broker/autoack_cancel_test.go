package broker

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// startPop runs a pop in the background. Its result can be read once, and waits for the pop's end.
func (f *autoAckFixture) startPop(ctx context.Context, req PopRequest) (result func() (*PopAnswer, error)) {
	var answer *PopAnswer
	failure := make(chan error, 1)
	go func() {
		var err error
		answer, err = f.broker.Pop(ctx, req)
		failure <- err
	}()
	return func() (*PopAnswer, error) {
		err := <-failure
		return answer, err
	}
}

func TestACancelledAutoAckPopReturnsWhatItHasConsumed(t *testing.T) {
	t.Parallel()
	for mode, statement := range committingStatements {
		t.Run(string(mode), func(t *testing.T) {
			f := newAutoAckFixture(t, mode)
			for queue, wait := range map[string]bool{"waiting": true, "immediate": false} {
				req := f.fill(queue)
				req.Wait = wait
				ctx, cancel := context.WithCancel(t.Context())

				held, release := f.hold(statement)
				result := f.startPop(ctx, req)
				f.await("the claim's statement", held.Load)
				cancel()
				f.await("the pop to stop waiting", func() bool { return f.broker.Parked() == 0 })
				f.broker.tail.Clear() // the response needs another statement
				release()

				answer, err := result()
				require.NoError(t, err, queue)
				require.Equal(t, numbers(1, 2), payloads(answer))
				require.Equal(t, numbers(2, 3), payloads(f.pop(f.broker, req)))
			}
		})
	}
}

func TestACancelledAutoAckPopWithdrawsAClaimThatWasNotSent(t *testing.T) {
	t.Parallel()
	for mode, statement := range committingStatements {
		t.Run(string(mode), func(t *testing.T) {
			f := newAutoAckFixture(t, mode)
			first := f.fill("first")
			second, next := first, 2 // it waits for the group's next round
			if mode == PerPartition {
				second, next = f.fill("second"), 1 // it waits for the claim lane
			}
			ctx, cancel := context.WithCancel(t.Context())

			gotFirst, release := f.holdClaim(first, statement)
			result := f.startPop(ctx, second)
			f.await("the second claim", func() bool { return f.claiming() == 2 })
			cancel()
			f.await("the second pop to stop waiting", func() bool { return f.broker.Parked() == 1 })
			release()

			_, err := result()
			require.ErrorIs(t, err, context.Canceled)
			require.Equal(t, numbers(1, 2), payloads(<-gotFirst))
			require.Equal(t, numbers(next, next+1), payloads(f.pop(f.broker, second)))
		})
	}
}
