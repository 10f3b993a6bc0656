package broker

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

func TestAReplayOfAnEncryptedMessageStaysEncrypted(t *testing.T) {
	t.Parallel()
	for _, mode := range []Delivery{PerPartition, PerKey} {
		t.Run(string(mode), func(t *testing.T) {
			j := newJobs(t, mode, 1, withKeys(t, firstKey))
			j.add(withKeys(t), quiet)
			j.encrypt(j.brokers[0], "jobs", true)
			j.send("a")
			j.deadLetter(0)
			j.encrypt(j.brokers[0], "jobs", false)
			j.replay(1)
			require.Empty(t, j.tablesHolding(`{"n":0}`))

			req := j.request(1)
			req.AutoAck = true
			answer, _ := j.brokers[1].Pop(t.Context(), req)
			require.Nil(t, answer, "this broker has no key")

			j.deadLetter(0)
			require.Empty(t, j.tablesHolding(`{"n":0}`))
		})
	}
}

func TestAPartitionWithAReplayIsNotCleanedAway(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	b := j.brokers[0]
	j.send("a")
	j.deadLetter(0)
	_, err := b.PurgeQueue(t.Context(), DefaultTenant, "jobs")
	require.NoError(t, err)
	j.replay(1)
	j.number("update waggle.segment set created_at = created_at - interval '1 day' returning 1")
	j.number("update waggle.partition set created_at = created_at - interval '1 day' returning 1")

	fenced := j.reign(b)
	clean := func() int64 {
		rows, _, err := fenced.Partitions().Clean(t.Context(), time.Hour)
		require.NoError(t, err)
		return rows
	}
	require.Zero(t, clean())
	j.ack(0, j.take(0, 1, 0), 0, AckCompleted)
	require.EqualValues(t, 1, clean())
}

func TestReplaysSurviveAConnectionLostInTheCommit(t *testing.T) {
	t.Parallel()
	for _, moment := range []pgtest.Moment{pgtest.BeforeServer, pgtest.BeforeAnswer} {
		t.Run(fmt.Sprint(moment), func(t *testing.T) {
			j := newJobs(t, PerPartition, 1)
			proxy := pgtest.NewProxy(t, j.database.URL)
			peer := j.addAt(proxy.URL(), quiet)
			j.send("a")
			j.deadLetter(0)

			require.NoError(t, peer.db.Pool().Ping(t.Context())) // the setup of the first connection commits too
			fired := proxy.CutOnCommit(moment)
			_, err := peer.ReplayMany(t.Context(), ReplayManyRequest{Tenant: DefaultTenant, Queue: "jobs"})
			<-fired
			require.NoError(t, err)
			require.Equal(t, 1, j.replays())
			require.Zero(t, j.letters())
		})
	}
}

// jobLedger records what concurrent consumers do with messages that must each be dead-lettered twice.
type jobLedger struct {
	mu         sync.Mutex
	deliveries map[string]int
	completed  int
	// running counts the messages being handled, by what must not run twice at once.
	running map[string]int
}

// begin returns the status that the message gets, and whether it overlaps with another of its scope.
func (l *jobLedger) begin(id, scope string) (status AckStatus, overlaps bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running[scope]++
	if l.deliveries[id]++; l.deliveries[id] < 3 {
		return AckDLQ, l.running[scope] > 1
	}
	l.completed++
	return AckCompleted, l.running[scope] > 1
}

func (l *jobLedger) end(scope string) (completed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running[scope]--
	return l.completed
}

func TestConcurrentReplaysLoseAndRepeatNothing(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		for p := range 3 {
			j.sendTo(fmt.Sprint("p", p), "aabbab")
		}
		ctx, stop := context.WithTimeout(t.Context(), 3*hangLimit)
		defer stop()
		ledger := &jobLedger{deliveries: map[string]int{}, running: map[string]int{}}

		consume := func(b *Broker) {
			req := j.request(1)
			req.Wait = true
			answer, err := b.Pop(ctx, req)
			if answer == nil {
				assert.True(t, err == nil || ctx.Err() != nil, err)
				return
			}
			answer.Release()

			part := &answer.Parts[0]
			m := &part.Messages[0]
			key, _ := m.Metadata.Key()
			scopes := map[Delivery]string{
				PerPartition: part.Partition, PerKey: part.Partition + string(key), PerMessage: m.TransactionID,
			}
			status, overlaps := ledger.begin(m.TransactionID, scopes[j.mode])
			assert.False(t, overlaps)
			_, err = b.ReplayMany(ctx, ReplayManyRequest{Tenant: DefaultTenant, Queue: "jobs"})
			assert.True(t, err == nil || ctx.Err() != nil, err)

			completed := ledger.end(scopes[j.mode])
			assert.True(t, b.Ack(ctx, DefaultTenant, "workers", acksOf(answer, status))[0].Success)
			_, err = b.ReplayMany(ctx, ReplayManyRequest{Tenant: DefaultTenant, Queue: "jobs"})
			assert.True(t, err == nil || ctx.Err() != nil, err)
			if completed == j.pushed {
				stop()
			}
		}

		var consumers sync.WaitGroup
		for i := range 4 {
			consumers.Go(func() {
				for ctx.Err() == nil && !t.Failed() {
					consume(j.brokers[i%2])
				}
			})
		}
		consumers.Wait()

		require.Len(t, ledger.deliveries, j.pushed)
		for id, deliveries := range ledger.deliveries {
			require.Equal(t, 3, deliveries, id)
		}
		require.Zero(t, j.replays()+j.letters()+j.rows())
	})
}
