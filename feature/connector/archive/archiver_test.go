package archive

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/feature/connector"
	"waggle/feature/connector/archive/store"
	"waggle/internal/domain/payload"
	"waggle/internal/lib/budget"
	"waggle/internal/testkit/featuretest"
)

func TestMessagesWaitForTheSizeOrTheInterval(t *testing.T) {
	b := newBundle(t)
	a := b.archiver(b.put, func(d *connector.Destination) { d.FlushSeconds, d.ObjectBytes = 3600, 4<<10 })
	for range 3 {
		b.push("p", 1)
		b.pass(a)
	}
	require.Empty(t, b.objects())

	b.exec("update waggle.segment set created_at = created_at - interval '1 hour' where base_offset = 0")
	b.pass(a)
	b.requireAll()
	require.Len(t, b.objects(), 1)

	b.push("p", 100)
	b.pass(a)
	archived := b.archived()
	require.Equal(t, numbersFrom(0, len(archived)), archived)
	require.Greater(t, len(archived), 75, "only the remainder waits")
	require.Greater(t, len(b.objects()), 4)
}

func TestAnOutageNeitherSkipsNorDeadLetters(t *testing.T) {
	b := newBundle(t)
	_, err := b.env.Broker.Configure(t.Context(), broker.ConfigureRequest{
		Tenant: broker.DefaultTenant, Queue: testQueue, Options: map[string]any{"retryLimit": 1, "deliveryLimit": 1},
	})
	require.NoError(t, err)

	down := b.archiver(func(context.Context, connector.Object) error { return errStore })
	for range 5 {
		b.push("p", 2)
		b.pass(down)
		require.EqualError(t, b.problem, errStore.Error())
	}
	require.Equal(t, 1, b.number("select count(*) from waggle.archive where held_until > now()"), "it backs off")

	b.pass(b.archiver(b.put))
	b.requireAll()
	require.Zero(t, b.number("select count(*) from waggle.dead_letter"))

	b.pass(down)
	require.NoError(t, b.problem, "another broker's success clears the error")
}

func TestAPauseStopsTheArchive(t *testing.T) {
	b := newBundle(t)
	a := b.archiver(b.put)
	pauseGroup := func(paused bool) error {
		_, err := b.env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
			Tenant: broker.DefaultTenant, Queue: testQueue, Group: testGroup, Paused: &paused,
		})
		return err
	}
	pauseQueue := func(paused bool) error {
		_, err := b.env.Broker.Configure(t.Context(), broker.ConfigureRequest{
			Tenant: broker.DefaultTenant, Queue: testQueue, Options: map[string]any{"paused": paused},
		})
		return err
	}

	for i, pause := range []func(bool) error{pauseGroup, pauseQueue} {
		b.push("p", 1)
		g, p := b.due(a)
		require.NoError(t, pause(true))

		_, err := a.attempt(t.Context(), g, p, 1<<20)
		require.ErrorIs(t, err, store.ErrLost, "also in the middle of a pass")
		b.pass(a)
		require.Len(t, b.objects(), i)

		require.NoError(t, pause(false))
		b.pass(a)
		b.requireAll()
	}
}

func TestStartFromAndFilterSelectMessages(t *testing.T) {
	b := newBundle(t)
	a := b.archiver(b.put, func(d *connector.Destination) {
		d.StartFrom, d.Filter = "new", "@.payload < 4 || @.payload > 7"
	})
	b.push("a", 2)
	b.pass(a)

	b.push("a", 3)
	b.push("b", 2)
	b.push("c", 3)
	b.pass(a)
	require.Equal(t, []int{2, 3, 8, 9}, b.archived())
	require.Len(t, b.objects(), 2, "a range without a match makes no object")
	require.Equal(t, 4+1+2, b.number("select sum(committed) from waggle.cursor"))
}

func TestAScanVisitsEveryPartitionOnce(t *testing.T) {
	b := newBundle(t)
	a := b.archiver(b.put)
	b.push("idle", 1)
	b.pass(a)

	names := []string{"a", "b", "c", "d", "e", "x", "y"}
	for _, name := range names {
		b.push(name, 1)
	}
	g, err := a.prepareGroup(t.Context())
	require.NoError(t, err)

	var visited []string
	for query := new(a.query("", 2)); query != nil; {
		var due []store.Partition
		due, query, err = a.scanSeeded(t.Context(), g, *query)
		require.NoError(t, err)
		for _, p := range due {
			visited = append(visited, p.Name)
		}
	}
	require.Equal(t, names, visited)
}

func TestObjectsStayWithinTheMemoryLimit(t *testing.T) {
	b := newBundle(t)
	const messages, room = 48, 1 << 20
	for i := range messages {
		noise := make([]byte, 64<<10)
		_, _ = rand.Read(noise)
		metadata := segment.Metadata(nil).WithEncoding(payload.Base64)
		b.pushItems(broker.PushItem{Partition: strconv.Itoa(i % 2), Payload: noise, Metadata: metadata})
	}

	var uploading atomic.Int32
	a := b.archiver(func(ctx context.Context, o connector.Object) error {
		defer uploading.Add(-1)
		assert.EqualValues(t, 1, uploading.Add(1))
		assert.Less(t, len(o.Body), room+compressorLag)
		return b.put(ctx, o)
	})
	a.MaxBytes = workingBytes + room
	a.memory = budget.New(a.MaxBytes)

	b.pass(a)
	b.pass(a)
	require.Len(t, b.objects().Lines(t), messages)
}

func TestMessagesThatCannotBeDecryptedAreNotSkipped(t *testing.T) {
	t.Parallel()
	plain := featuretest.New(t)
	key, err := seal.ParseKey(strings.Repeat("a1", seal.KeySize))
	require.NoError(t, err)
	keys, err := seal.NewKeyring([]seal.Key{key}, uuid.New())
	require.NoError(t, err)
	b := &bundle{t: t, env: featuretest.Open(t, plain.URL, keys).Env, stored: map[string][]byte{}}
	_, err = b.env.Broker.Configure(t.Context(), broker.ConfigureRequest{
		Tenant: broker.DefaultTenant, Queue: testQueue, Options: map[string]any{"encryptionEnabled": true},
	})
	require.NoError(t, err)
	b.push("p", 3)

	keyless := b.archiver(b.put)
	keyless.Env = plain.Env
	b.pass(keyless)
	require.ErrorContains(t, b.problem, `partition "p": read messages`)
	require.Empty(t, b.objects())

	b.pass(b.archiver(b.put))
	b.requireAll()
}

func TestALineHoldsAnyJSONOnOneLine(t *testing.T) {
	t.Parallel()
	encoder := lineEncoder{queue: "q", partition: "line\nbreak"}
	record := broker.FetchedRecord{Offset: 7}
	record.Payload = []byte("{\r\n \"a\": \"<\\n>\",\n \"b\": 1.50\n}")

	line, err := encoder.encode(&record)
	require.NoError(t, err)
	require.True(t, json.Valid(line))
	require.Equal(t, len(line)-1, slices.Index(line, '\n'))
	require.Contains(t, string(line), `"data":{ "a": "<\n>", "b": 1.50}}`)
}
