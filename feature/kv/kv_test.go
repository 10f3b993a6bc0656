package kv_test

import (
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/kv"
	"waggle/feature/kv/store"
	"waggle/internal/domain/switches"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

// tenant runs operations as one tenant.
type tenant struct {
	t       *testing.T
	id      uuid.UUID
	service *kv.Service
}

func newTenant(t *testing.T, service *kv.Service) tenant { return tenant{t, uuid.New(), service} }

func (n tenant) try(operations ...kv.Operation) error {
	_, err := n.service.Do(n.t.Context(), n.id, operations)
	return err
}

// do returns the result of the last operation.
func (n tenant) do(operations ...kv.Operation) kv.Result {
	n.t.Helper()
	results, err := n.service.Do(n.t.Context(), n.id, operations)
	require.NoError(n.t, err)
	return results[len(results)-1]
}

func (n tenant) value(key string) string { return string(n.do(on(kv.Get, key)).Row.Value) }

func on(kind kv.Kind, keys ...string) kv.Operation {
	return kv.Operation{Kind: kind, Namespace: "n", Keys: keys, Delta: big.NewRat(1, 1)}
}

func put(key, value string) kv.Operation {
	return kv.Operation{Kind: kv.Put, Namespace: "n", Keys: []string{key}, Value: []byte(value), TTL: time.Hour}
}

func scan(r kv.Range) kv.Operation { return kv.Operation{Kind: kv.GetPrefix, Namespace: "n", Range: r} }

var scanAll = scan(kv.Range{Limit: 100})

// pairs lists the rows of a result as "key=value".
func pairs(result kv.Result) string {
	var words []string
	for _, row := range result.Rows {
		words = append(words, row.Key+"="+string(row.Value))
	}
	return strings.Join(words, " ")
}

func TestTenantsAndNamespacesAreIsolated(t *testing.T) {
	t.Parallel()
	env := featuretest.New(t).Env
	service := kv.New(env, 100)
	other, own := newTenant(t, service), newTenant(t, service)
	elsewhere := put("a", "7")
	elsewhere.Namespace = "m"
	other.do(put("a", "8"), put("b", "9"))
	own.do(elsewhere)

	require.Empty(t, pairs(own.do(scanAll)))
	require.Equal(t, []string{"a", "b"}, own.do(on(kv.GetMany, "a", "b")).Missing)
	require.Equal(t, "absent", own.do(on(kv.Delete, "b")).Reason)
	require.Equal(t, "1", string(own.do(on(kv.Incr, "a")).Row.Value))
	require.Equal(t, "1", own.value("a"))
	require.Equal(t, "8", other.value("a"))
	own.do(on(kv.Delete, "a"))

	namespaces, err := service.Namespaces(t.Context(), own.id)
	require.NoError(t, err)
	require.Equal(t, []store.Namespace{{Name: "m", Keys: 1}}, namespaces)
	count, err := store.Count(t.Context(), env.DB, own.id)
	require.NoError(t, err)
	require.EqualValues(t, 1, count)
	require.Equal(t, "a=8 b=9", pairs(other.do(scanAll)))
}

func TestWriteConditions(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	service := kv.New(plane.Env, 100)

	t.Run("a version is valid once", func(t *testing.T) {
		own := newTenant(t, service)
		swap := put("a", "2")
		swap.Expect = new(own.do(put("a", "1")).Row.Version)
		require.Empty(t, own.do(swap).Reason)
		require.Equal(t, "version", own.do(swap).Reason)

		own.do(on(kv.Delete, "a"))
		require.Equal(t, "absent", own.do(swap).Reason)
		swap.Expect = new(int64(0))
		require.Empty(t, own.do(swap).Reason)
		require.Equal(t, "exists", own.do(swap).Reason)
	})

	t.Run("a required write rolls back its request", func(t *testing.T) {
		own := newTenant(t, service)
		required := on(kv.Delete, "missing")
		required.Required = true
		require.ErrorAs(t, own.try(put("a", "1"), required), new(*kv.PreconditionError))
		require.ErrorAs(t, own.try(put("b", "1"), scanAll, required), new(*kv.PreconditionError))

		rider, err := service.Prepare(t.Context(), own.id, []kv.Operation{put("c", "1"), required})
		require.NoError(t, err)
		require.ErrorAs(t, plane.Env.Transact(t.Context(), rider.Apply), new(*broker.Rollback))
		require.Empty(t, pairs(own.do(scanAll)))
	})

	t.Run("a counter stays within its bounds", func(t *testing.T) {
		own := newTenant(t, service)
		own.do(put("a", "5"), put("text", `"x"`), put("long", strings.Repeat("9", 1000)))
		above, below := on(kv.Incr, "a"), on(kv.Incr, "a")
		above.Max, below.Min = big.NewRat(5, 1), big.NewRat(7, 1)

		require.Equal(t, "limit", own.do(above).Reason)
		require.Equal(t, "limit", own.do(below).Reason)
		require.Equal(t, "limit", own.do(on(kv.Incr, "long")).Reason)
		require.Equal(t, "type", own.do(on(kv.Incr, "text")).Reason)
		require.Equal(t, "5", own.value("a"))
		require.Nil(t, kv.ParseNumber([]byte(strings.Repeat("9", 1001))))
		require.Nil(t, kv.ParseNumber([]byte("1e1000")))
	})
}

func TestLimits(t *testing.T) {
	t.Parallel()
	env := featuretest.New(t).Env
	service := kv.New(env, 5)

	t.Run("a full tenant can only replace keys", func(t *testing.T) {
		own := newTenant(t, service)
		own.do(put("a", "1"), put("b", "1"), put("c", "1"), put("d", "1"), put("e", "1"))
		require.ErrorContains(t, own.try(put("f", "1")), "--max-kv-keys")
		require.Empty(t, own.value("f"))
		require.NoError(t, own.try(put("a", "2"), on(kv.Delete, "b"), put("f", "1")))
	})

	t.Run("a scan stays within its range", func(t *testing.T) {
		own := newTenant(t, service)
		own.do(put("a", "0"), put("b3", "3"), put("b2", "2"), put("b1", "1"), put("c", "0"))
		page := own.do(scan(kv.Range{Prefix: "b", Limit: 2}))
		require.Equal(t, "b1=1 b2=2", pairs(page))
		require.True(t, page.Truncated)
		require.Equal(t, "b3=3", pairs(own.do(scan(kv.Range{Prefix: "b", After: "b2", Limit: 2}))))

		rows, err := store.Scan(t.Context(), env.DB, nil, own.id, "n", kv.Range{Limit: 2}, 100)
		require.NoError(t, err)
		require.Len(t, rows, 3, "one row more than the limit")
		rows, err = store.Scan(t.Context(), env.DB, nil, own.id, "n", kv.Range{Limit: 100}, 1)
		require.NoError(t, err)
		require.Len(t, rows, 2, "one row more than the bytes")
	})

	t.Run("a scan sees earlier writes and no placeholders", func(t *testing.T) {
		own := newTenant(t, service)
		require.Equal(t, "a=1", pairs(own.do(put("a", "1"), on(kv.Get, "missing"), scanAll)))
	})

	t.Run("a response is truncated at 4 MiB", func(t *testing.T) {
		own := newTenant(t, service)
		own.do(put("a", strings.Repeat("1", 1<<20)))
		result := own.do(on(kv.GetMany, "a", "a", "a", "a", "a"))
		require.True(t, result.Truncated)
		require.Len(t, result.Rows, 4)
	})

	t.Run("the switch refuses reads too", func(t *testing.T) {
		require.NoError(t, env.Switches.Change(t.Context(), switches.KVDisabled, 0))
		require.ErrorIs(t, newTenant(t, service).try(scanAll), kv.ErrDisabled)
	})
}

func TestAnExpiredKeyIsAbsent(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	own := newTenant(t, kv.New(plane.Env, 100))
	expires := own.do(put("old", "1"), put("new", "2")).Row.ExpiresAt
	conn := testkit.ConnectTo(t, plane.URL)
	testkit.RunSQL(t, conn, `update waggle.kv set expires_at = now() - interval '1 hour' where key = 'old'`)

	require.Empty(t, own.value("old"))
	require.Equal(t, "new=2", pairs(own.do(scanAll)))
	count, err := store.Count(t.Context(), plane.Env.DB, own.id)
	require.NoError(t, err)
	require.EqualValues(t, 1, count)
	namespaces, err := own.service.Namespaces(t.Context(), own.id)
	require.NoError(t, err)
	require.Equal(t, []store.Namespace{{Name: "n", Keys: 1}}, namespaces)

	require.Equal(t, "1", string(own.do(on(kv.Incr, "old")).Row.Value))
	require.WithinDuration(t, *expires, *own.do(on(kv.Incr, "new")).Row.ExpiresAt, 0, "a counter keeps its expiry")
}

// Requests that share a transaction see each other's rows. The writer's request can end, and its buffer be reused,
// before the others have responded.
func TestARowSharesNoMemoryWithTheRequestThatWroteIt(t *testing.T) {
	t.Parallel()
	own := newTenant(t, kv.New(featuretest.New(t).Env, 100))

	write := put("a", "1")
	result := own.do(write, on(kv.Get, "a"))
	write.Value[0] = '2'
	require.Equal(t, "1", string(result.Row.Value))
}
