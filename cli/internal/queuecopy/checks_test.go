package queuecopy_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/cli/internal/queuecopy"
	"waggle/client"
	"waggle/engine"
	"waggle/internal/domain/copyinfo"
	"waggle/node"
	"waggle/pg/pgtest"
)

// pair is one queue on two embedded brokers.
type pair struct {
	*testing.T
	source, target *engine.Engine
	queue          string
}

func TestCopyChecks(t *testing.T) {
	t.Parallel()
	source, target := openEngine(t), openEngine(t)
	for name, test := range map[string]func(pair){
		"payload":     differenceIsFound(`"payload-a"`, `"payload-b"`),
		"key":         differenceIsFound(`"key-a"`, `"key-b"`),
		"header":      differenceIsFound(`"header-a"`, `"header-b"`),
		"id":          differenceIsFound(`"id-2"`, `"id-9"`),
		"version":     differenceIsFound(`"schemaVersion":7`, `"schemaVersion":8`),
		"deleted":     aDeletedCopyIsNotVerified,
		"concurrent":  concurrentCopiesStoreEachMessageOnce,
		"foreign":     aTargetWithProducersIsRefused,
		"twin":        aForeignMessageWithTheSameIDIsRefused,
		"same":        aQueueIsNotCopiedToItself,
		"unencrypted": anUnencryptedTargetIsRefused,
		"encrypted":   formerlyEncryptedMessagesStayEncrypted,
		"stays":       anEncryptedTargetStaysEncrypted,
		"recreated":   aRecreatedTargetStartsAgain,
		"retention":   retentionStaysOffUntilFinish,
		"positions":   positionsMoveOnlyForward,
		"default":     thePartitionDefaultIsCopiedToItself,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := pair{t, source, target, name}
			p.configure(source, "dedupWindowSeconds", 0) // deduplication would hide a second copy
			p.push(source, "id-0", "id-1", "id-2")
			test(p)
		})
	}
}

func openEngine(t *testing.T) *engine.Engine {
	return openEngineOn(t, pgtest.New(t, pgtest.Finalized()))
}

func openEngineOn(t *testing.T, database *pgtest.Database) *engine.Engine {
	e, err := engine.Open(t.Context(), engine.Config{
		DatabaseURL: database.URL,
		Logger:      slog.New(slog.DiscardHandler),
		Configure:   func(c *node.Config) { c.NeverLead, c.EncryptionKey = true, strings.Repeat("ab", 32) },
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close(context.WithoutCancel(t.Context()))) })
	return e
}

func (p pair) configure(side *engine.Engine, option string, value any) {
	configuration := client.Configuration{Queue: p.queue, Options: map[string]any{option: value}}
	_, err := side.Client().Configure(p.Context(), configuration)
	require.NoError(p, err)
}

func (p pair) push(side *engine.Engine, ids ...string) {
	for _, id := range ids {
		_, err := side.Client().Push(p.Context(), []client.Item{{
			Queue: p.queue, Partition: "p", TransactionID: id, Payload: []byte(`"payload-a"`),
			Key: "key-a", Headers: map[string]string{"h": "header-a"}, SchemaVersion: 7,
		}})
		require.NoError(p, err)
	}
}

// consume returns the ID of the group's next message.
func (p pair) consume(side *engine.Engine) string {
	request := client.PopRequest{Queue: p.queue, Group: p.queue, Mode: "all", Batch: 1, AutoAck: true, Wait: true}
	got, err := side.Client().Pop(p.Context(), request)
	require.NoError(p, err)
	require.NotNil(p, got)
	return got.Messages[0].TransactionID
}

func (p pair) newCopy() *queuecopy.Queue {
	ignore := func(_, _ int64) {}
	return &queuecopy.Queue{From: p.source.Client(), To: p.target.Client(), Name: p.queue, Progress: ignore}
}

// interceptedCopy passes the body of each transaction through change before the target receives it.
func (p pair) interceptedCopy(change func([]byte) []byte) *queuecopy.Queue {
	return p.copyThrough(func(_ http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/transaction") {
			body, _ := io.ReadAll(r.Body) // it is in memory
			r.Body = io.NopCloser(bytes.NewReader(change(body)))
		}
		return false
	})
}

func (p pair) complete(q *queuecopy.Queue) queuecopy.Report {
	require.NoError(p, q.Pass(p.Context()))
	report, err := q.Finish(p.Context())
	require.NoError(p, err)
	return report
}

func differenceIsFound(original, changed string) func(pair) {
	return func(p pair) {
		q := p.interceptedCopy(func(body []byte) []byte {
			return bytes.ReplaceAll(body, []byte(original), []byte(changed))
		})
		require.NoError(p, q.Pass(p.Context()))

		_, err := q.Finish(p.Context())
		require.ErrorContains(p, err, "differs from target offset")
	}
}

func aDeletedCopyIsNotVerified(p pair) {
	q := p.newCopy()
	require.NoError(p, q.Pass(p.Context()))
	_, err := p.target.Client().PurgeQueue(p.Context(), p.queue)
	require.NoError(p, err)

	_, err = q.Finish(p.Context())
	require.ErrorContains(p, err, "deleted at the target")
}

func concurrentCopiesStoreEachMessageOnce(p pair) {
	overtake := sync.OnceValue(func() error { return p.newCopy().Pass(p.Context()) })
	report := p.complete(p.interceptedCopy(func(body []byte) []byte {
		assert.NoError(p, overtake())
		return body
	}))

	page, err := p.target.Client().Fetch(p.Context(), p.queue, "p", 0)
	require.NoError(p, err)
	require.Len(p, page.Records, 3)
	require.Zero(p, report.Copied)
	require.EqualValues(p, 3, report.Verified)
}

func aTargetWithProducersIsRefused(p pair) {
	q := p.newCopy()
	require.NoError(p, q.Pass(p.Context()))
	p.push(p.target, "foreign")
	p.push(p.source, "id-3")

	require.ErrorContains(p, q.Pass(p.Context()), "1 messages that this copy did not write")
}

// Two clusters give the same ID to messages that they store at the same place in the same millisecond.
func aForeignMessageWithTheSameIDIsRefused(p pair) {
	q := p.newCopy()
	require.NoError(p, q.Pass(p.Context()))
	p.push(p.source, "id-3")
	page, err := p.source.Client().Copier().Fetch(p.Context(), p.queue, "p", 3)
	require.NoError(p, err)

	work := &copyinfo.Import{Queue: p.queue, IDs: []uuid.UUID{uuid.MustParse(page.Records[0].ID)}}
	foreign := []client.Item{{Queue: p.queue, Partition: "p", TransactionID: "foreign", Payload: []byte("1")}}
	once := client.KVPut("twins", p.queue, nil).IfAbsent().OrRollback()
	_, err = p.target.Client().Copier().Import(p.Context(), work, foreign, once)
	require.NoError(p, err)

	require.ErrorContains(p, q.Pass(p.Context()), "1 messages that this copy did not write")
}

func aQueueIsNotCopiedToItself(p pair) {
	q := p.newCopy()
	q.To = q.From
	require.ErrorContains(p, q.Pass(p.Context()), "the same queue")
}

func anUnencryptedTargetIsRefused(p pair) {
	following := p.newCopy()
	require.NoError(p, following.Pass(p.Context()))
	p.configure(p.source, "encryptionEnabled", true)
	p.push(p.source, "id-3")

	require.ErrorContains(p, following.Pass(p.Context()), "is encrypted and the target is not")
	require.ErrorContains(p, p.newCopy().Pass(p.Context()), "is encrypted and the target is not")
}

func formerlyEncryptedMessagesStayEncrypted(p pair) {
	p.configure(p.source, "encryptionEnabled", true)
	p.push(p.source, "id-3")
	p.configure(p.source, "encryptionEnabled", false)
	encrypts := func() any {
		target, err := p.target.Client().Queue(p.Context(), p.queue)
		require.NoError(p, err)
		return target.Options["encryptionEnabled"]
	}

	var whileCopying []any
	p.complete(p.interceptedCopy(func(body []byte) []byte {
		whileCopying = append(whileCopying, encrypts())
		return body
	}))
	require.Equal(p, []any{true}, whileCopying)
	require.Equal(p, true, encrypts())
}

func anEncryptedTargetStaysEncrypted(p pair) {
	p.configure(p.target, "encryptionEnabled", true)
	p.complete(p.newCopy())

	target, err := p.target.Client().Queue(p.Context(), p.queue)
	require.NoError(p, err)
	require.Equal(p, true, target.Options["encryptionEnabled"])
}

func aRecreatedTargetStartsAgain(p pair) {
	require.NoError(p, p.newCopy().Pass(p.Context()))
	_, err := p.target.Client().DeleteQueue(p.Context(), p.queue)
	require.NoError(p, err)

	require.EqualValues(p, 3, p.complete(p.newCopy()).Copied)
}

func retentionStaysOffUntilFinish(p pair) {
	retention := func() any {
		detail, err := p.target.Client().Queue(p.Context(), p.queue)
		require.NoError(p, err)
		return detail.Options["retentionEnabled"]
	}
	p.configure(p.source, "retentionEnabled", true)

	q := p.newCopy()
	require.NoError(p, q.Pass(p.Context()))
	require.Equal(p, false, retention())
	p.complete(q)
	require.Equal(p, true, retention())
}

func thePartitionDefaultIsCopiedToItself(p pair) {
	_, err := p.source.Client().Push(p.Context(), []client.Item{{Queue: p.queue, Partition: "Default"}})
	require.NoError(p, err)
	p.configure(p.source, "defaultPartition", "0")

	p.complete(p.newCopy())
	detail, err := p.target.Client().Queue(p.Context(), p.queue)
	require.NoError(p, err)
	require.Equal(p, "0", detail.Options["defaultPartition"])
	require.Equal(p, "Default", detail.Partitions[0].Name)
}

func positionsMoveOnlyForward(p pair) {
	p.consume(p.source)
	p.complete(p.newCopy())
	require.Equal(p, "id-1", p.consume(p.target))

	require.EqualValues(p, 1, p.complete(p.newCopy()).GroupsAhead)
	require.Equal(p, "id-2", p.consume(p.target))
}
