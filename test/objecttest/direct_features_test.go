package objecttest

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
	"waggle/internal/testkit/storetest"
	"waggle/pg/pgtest"
)

// largePush is a size that is uploaded even on a quiet queue.
const largePush = 270_000

// startDirect starts a leader that uploads, and makes the queue direct. Tiering waits for an hour, so every reference
// comes from a direct upload.
func (s *site) startDirect(settings ...string) *broker {
	s.t.Helper()
	leader := s.start(settings...)
	s.configure("storage=direct")
	s.awaitUploads(leader)
	return leader
}

func (s *site) configure(options ...string) {
	s.t.Helper()
	s.run(append([]string{"queue", "configure", queue}, options...)...)
}

// sumOver adds up an SQL expression over the segments of a queue.
func (s *site) sumOver(name, expression string) int {
	const query = `select coalesce(sum((%s)::int), 0) from waggle.segment where partition_id in (
		select p.id from waggle.partition p join waggle.queue q on q.id = p.queue_id where q.name = '%s')`
	return s.number(fmt.Sprintf(query, expression, name))
}

func (s *site) requireReferences(name string) {
	s.t.Helper()
	require.Positive(s.t, s.sumOver(name, "object_id is not null"), "no direct upload was committed to %s", name)
}

// pushLarge is push with ten numbered and keyed messages for each partition, which together make a large push.
func (b *broker) pushLarge(earlier payloads, partitions ...string) payloads {
	b.t.Helper()
	all := payloads{}
	maps.Copy(all, earlier)

	var items []client.Item
	for _, partition := range partitions {
		for i := range 10 {
			payload := fmt.Appendf(nil, `{"number":%d,"noise":%s}`, i, randomPayload(largePush/10))
			items = append(items, client.Item{Queue: queue, Partition: partition, Key: "k", Payload: payload})
			all[partition] = append(all[partition], string(payload))
		}
	}
	_, err := b.Push(b.t.Context(), items)
	require.NoError(b.t, err)
	return all
}

// receive completes at least count messages of the queue.
func (b *broker) receive(request client.PopRequest, count int) []client.Message {
	b.t.Helper()
	return b.settle(request, count, func(*client.Ack) {})
}

// settle is receive with acks that change may alter.
func (b *broker) settle(request client.PopRequest, count int, change func(*client.Ack)) (messages []client.Message) {
	b.t.Helper()
	request.Queue = queue
	request.Mode = "all"
	testkit.Eventually(b.t, "all messages have arrived for "+request.Group, func() bool {
		request.Batch = min(count-len(messages), 20)
		answer, err := b.Pop(b.t.Context(), request)
		require.NoError(b.t, err)
		if answer == nil {
			return false
		}

		acks := answer.Completed()
		for i := range acks {
			change(&acks[i])
		}
		_, err = b.AckBatch(b.t.Context(), request.Group, acks)
		require.NoError(b.t, err)
		messages = append(messages, answer.Messages...)
		return len(messages) >= count
	})
	return messages
}

func directEncryption(t *testing.T, endpoint string) {
	key := "WAGGLE_ENCRYPTION_KEY=" + strings.Repeat("5a", 32)
	s := newSite(t, endpoint)
	leader := s.startDirect(key)
	s.configure("encryptionEnabled=true")
	sent := leader.pushLarge(leader.push(queue, nil, "a"), "a", "b")
	s.requireReferences(queue)
	s.startReader(key).requireMessages(queue, sent)

	// Compression leaves random bytes as they are, so only encryption can hide them.
	isVisible := func(name string) bool {
		secret := make([]byte, largePush)
		_, _ = rand.Read(secret) // it never fails
		_, err := leader.Push(t.Context(), []client.Item{{Queue: name, Bytes: secret}})
		require.NoError(t, err)

		var object string
		var size int64
		const newest = "select name, size from waggle.object order by id desc limit 1"
		require.NoError(t, s.conn.QueryRow(t.Context(), newest).Scan(&object, &size))
		body, err := storetest.Read(t.Context(), s.store, object, 0, size)
		require.NoError(t, err)
		return bytes.Contains(body, secret[1000:1032])
	}
	require.True(t, isVisible("probe"))
	require.False(t, isVisible(queue))
}

func directMaxBytes(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	leader := s.startDirect()
	leader.pushLarge(nil, "a")
	leader.pushLarge(nil, "a")
	newest := leader.pushLarge(nil, "a")
	s.requireReferences(queue)

	s.configure("maxBytes=350kB", "whenFull=dropOldest")
	s.await("one segment is left", func() bool { return s.sumOver(queue, "body is not null") == 1 })
	s.startReader().requireMessages(queue, newest)

	s.configure("whenFull=reject", "retentionEnabled=true", "retentionSeconds=86400")
	isRejected := func() bool {
		_, err := leader.Push(t.Context(), []client.Item{{Queue: queue, Payload: randomPayload(largePush)}})
		return errors.Is(err, client.ErrQueueFull)
	}
	s.await("the queue is full", isRejected)
	uploads := leader.Metric(t, directUploads)
	require.True(t, isRejected())
	require.Equal(t, uploads, leader.Metric(t, directUploads), "a rejected push must not fill the bucket")
}

func directRetention(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	s.shortenDeleteDelay()
	leader := s.startDirect()
	leader.pushLarge(nil, "a", "b")
	s.requireReferences(queue)

	s.configure("retentionEnabled=true", "retentionSeconds=1")
	s.await("every object is deleted", func() bool { return len(s.objects()) == 0 })

	s.configure("retentionEnabled=false")
	sent := leader.pushLarge(nil, "a", "b")
	s.requireReferences(queue)
	s.startReader().requireMessages(queue, sent)
}

// directSpool loses the database in the middle of an upload.
func directSpool(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	database := pgtest.NewProxy(t, s.database.URL)
	leader := s.startDirect("FILE_BUFFER_DIR="+t.TempDir(), "WAGGLE_DATABASE_URL="+database.URL())
	sent := leader.pushLarge(nil, "a", "b")
	s.requireReferences(queue)

	closedPort := "postgres://" + testkit.FreeAddress(t)
	s.proxy.Inject(s3test.Only(s3test.Put, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		database.Redirect(t, closedPort)
		database.Cut()
		store.ServeHTTP(w, r)
	}))
	sent = leader.pushLarge(sent, "a", "b")
	sent = leader.push(queue, sent, "a")
	sent = leader.pushLarge(sent, "a", "b")
	require.Equal(t, 20, s.sumOver(queue, "count"), "the later pushes are in the spool")

	s.proxy.Inject(nil)
	database.Redirect(t, s.database.URL)
	sent = leader.pushLarge(sent, "a", "b")
	s.startReader().requireMessages(queue, sent)
	s.awaitUploads(leader)
	require.Equal(t, sent.count(), s.sumOver(queue, "count"))
}

func directFiltersAndReplays(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	leader := s.startDirect()
	sent := leader.pushLarge(leader.pushLarge(nil, "a"), "a")["a"]
	matching := slices.Concat(sent[7:10], sent[17:])
	s.requireReferences(queue)

	for _, delivery := range []client.DeliveryMode{"partition", client.PerKey, client.PerMessage} {
		group := string(delivery)
		reader := s.startReader()
		reader.createGroup(queue, group, delivery)
		s.run("group", "configure", group, "--queue", queue, "--filter", "@.payload.number >= 7")
		request := client.PopRequest{Group: group, Delivery: delivery}

		got := reader.settle(request, 1, func(ack *client.Ack) { ack.Status = "dlq" })
		got = append(got, reader.receive(request, len(matching)-1)...)
		require.Equal(t, matching, testkit.PayloadsByKey(got)["k"], group)

		s.run("dlq", "replay", "--queue", queue, "--group", group, "--scope=group")
		require.Equal(t, matching[0], string(reader.receive(request, 1)[0].Data), group)

		start := client.SeekRequest{Queue: queue, Group: group, Partition: "a", Offset: new(int64(0))}
		_, err := reader.Seek(t.Context(), start)
		require.NoError(t, err)
		require.Equal(t, matching, testkit.PayloadsByKey(reader.receive(request, len(matching)))["k"], group)
	}
}

func directCopy(t *testing.T, endpoint string) {
	source, target := newSite(t, endpoint), newSite(t, endpoint)
	leader := source.startDirect()
	sent := leader.pushLarge(nil, "a", "b")
	sent = leader.push(queue, sent, "a")
	sent = leader.pushLarge(sent, "a", "b")
	source.requireReferences(queue)

	receiver := target.start()
	target.awaitUploads(receiver)
	source.run("copy", "--from", source.startReader().URL, "--to", target.url, "--queue", queue)

	// The copy writes in transactions, which stay in PostgreSQL. It has made the queue direct for later pushes.
	sent = receiver.pushLarge(sent, "a")
	target.startReader().requireMessages(queue, sent)
	target.requireReferences(queue)
}
