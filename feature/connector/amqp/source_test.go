package amqp

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/internal/lib/retry"
	"waggle/internal/testkit"
	"waggle/internal/testkit/rabbittest"
)

// journal records acks among other events.
type journal struct {
	amqp.Acknowledger
	events []string
}

func (j *journal) Ack(tag uint64, multiple bool) error {
	j.events = append(j.events, fmt.Sprint("ack ", tag, multiple))
	return nil
}

func TestABatchIsAcknowledgedOnlyAfterItIsStored(t *testing.T) {
	t.Parallel()
	refused := errors.New("refused")
	j := &journal{}
	arrived := make(chan amqp.Delivery, 2)
	arrived <- amqp.Delivery{Acknowledger: j, DeliveryTag: 1}
	arrived <- amqp.Delivery{Acknowledger: j, DeliveryTag: 2}

	err := receive(t.Context(), arrived, func(messages []connector.Message) error {
		j.events = append(j.events, fmt.Sprint("store ", len(messages)))
		switch len(messages) {
		case 2:
			arrived <- amqp.Delivery{Acknowledger: j, DeliveryTag: 3}
			close(arrived)
		case 1:
			return refused
		}
		return nil
	})

	require.ErrorIs(t, err, refused)
	require.Equal(t, []string{"store 0", "store 2", "ack 2 true", "store 1"}, j.events)
}

// queue is a queue on a real server.
type queue struct {
	channel *amqp.Channel
	source  connector.Source
}

func declare(t *testing.T, server *rabbittest.Server, kind string, arguments amqp.Table) queue {
	q := queue{server.Channel(t), connector.Source{ConnectionURL: connector.Secret(server.URL), QueueName: t.Name()}}
	all := amqp.Table{"x-queue-type": kind}
	maps.Copy(all, arguments)

	_, err := q.channel.QueueDeclare(t.Name(), true, false, false, false, all)
	require.NoError(t, err)
	return q
}

func (q queue) publish(t *testing.T, p amqp.Publishing) {
	confirmation, err := q.channel.PublishWithDeferredConfirm("", q.source.QueueName, true, false, p)
	require.NoError(t, err)
	require.True(t, confirmation.Wait())
}

// await waits for the numbers of consumers and of messages that no consumer holds.
func (q queue) await(t *testing.T, consumers, ready int) {
	testkit.Eventually(t, fmt.Sprintf("%d consumers and %d ready messages", consumers, ready), func() bool {
		state, err := q.channel.QueueDeclarePassive(q.source.QueueName, true, false, false, false, nil)
		require.NoError(t, err)
		return state.Consumers == consumers && state.Messages == ready
	})
}

// consume runs the driver until it fails or a store calls stop. It leaves out the empty batches.
func (q queue) consume(t *testing.T, store func(ctx context.Context, m connector.Message, stop func()) error) error {
	ctx, stop := context.WithTimeout(t.Context(), testkit.Timeout)
	defer stop()

	return Driver.Consume(ctx, &q.source, func(ctx context.Context, messages []connector.Message) error {
		if len(messages) == 0 {
			return nil
		}
		return store(ctx, messages[0], stop)
	})
}

// next stores one message and stops.
func (q queue) next(t *testing.T) (received connector.Message) {
	err := q.consume(t, func(_ context.Context, m connector.Message, stop func()) error {
		received = m
		stop()
		return nil
	})
	require.ErrorIs(t, err, context.Canceled)
	return received
}

func TestRabbitMQSource(t *testing.T) {
	t.Parallel()
	server := rabbittest.New(t, "consumer_timeout 10000", "channel_tick_interval 200")
	server.Start(t)

	for _, kind := range []string{"classic", "quorum"} {
		t.Run("a "+kind+" queue keeps a message until it is stored", func(t *testing.T) {
			t.Parallel()
			q := declare(t, server, kind, nil)
			q.publish(t, amqp.Publishing{Body: []byte("1")})

			err := q.consume(t, func(ctx context.Context, _ connector.Message, stop func()) error {
				stop()
				<-ctx.Done()
				return ctx.Err()
			})
			require.Error(t, err)
			q.await(t, 0, 1)

			// A store that is running when the source stops is finished and acknowledged.
			err = q.consume(t, func(ctx context.Context, _ connector.Message, stop func()) error {
				stop()
				return retry.Sleep(ctx, 10*time.Millisecond)
			})
			require.ErrorIs(t, err, context.Canceled)
			q.await(t, 0, 0)
		})
	}

	t.Run("a consumer timeout loses nothing and is named", func(t *testing.T) {
		t.Parallel()
		q := declare(t, server, "quorum", nil)
		q.publish(t, amqp.Publishing{MessageId: "m"})

		err := q.consume(t, func(ctx context.Context, _ connector.Message, _ func()) error {
			q.await(t, 0, 1)
			require.NoError(t, ctx.Err(), "a reconnect before the store would count as another delivery")
			return nil
		})
		require.ErrorContains(t, err, "timed out")
		require.Equal(t, "m", q.next(t).ID)
	})

	t.Run("a backlog larger than the window passes in order", func(t *testing.T) {
		declare(t, server, "classic", nil).requireBacklogPasses(t)
	})

	t.Run("headers of every type arrive as text", func(t *testing.T) {
		t.Parallel()
		q := declare(t, server, "classic", nil)
		table, want := typedHeaders()
		q.publish(t, amqp.Publishing{Headers: table})
		require.Equal(t, want, q.next(t).Header)
	})

	t.Run("a stream is refused before the source looks connected", func(t *testing.T) {
		t.Parallel()
		q := declare(t, server, "stream", nil)
		err := Driver.Consume(t.Context(), &q.source, func(context.Context, []connector.Message) error {
			return errors.New("connected")
		})
		require.ErrorIs(t, err, errStream)
	})

	t.Run("a deleted queue, a missing queue and a wrong password are named", func(t *testing.T) {
		t.Parallel()
		q := declare(t, server, "classic", nil)
		deleteQueue := func(context.Context, []connector.Message) error {
			_, err := q.channel.QueueDelete(q.source.QueueName, false, false, false)
			return err
		}
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
		defer cancel()

		require.ErrorIs(t, Driver.Consume(ctx, &q.source, deleteQueue), errCancelled)
		require.ErrorContains(t, Driver.Consume(ctx, &q.source, deleteQueue), "NOT_FOUND - no queue")

		q.source.ConnectionURL = connector.Secret(strings.Replace(server.URL, ":guest", ":wrong", 1))
		require.ErrorContains(t, Driver.Consume(ctx, &q.source, deleteQueue), "username or password")
	})
}
