package task_test

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/waggletest"
)

// kvHistory runs random requests, and returns what does not depend on versions and clocks.
func kvHistory(t *testing.T, c *client.Client, namespace string) (history []any) {
	random := rand.New(rand.NewPCG(1, 2))
	versions := map[string]int64{}
	for range 400 {
		operations := make([]client.KVOp, 1+random.IntN(3))
		for i := range operations {
			operations[i] = randomKVOp(random, namespace, versions)
		}

		results, err := c.KV(t.Context(), operations...)
		for i := range results {
			versions[results[i].Key] = results[i].Version
			blur(&results[i].KVEntry)
			for j := range results[i].Rows {
				blur(&results[i].Rows[j])
			}
			if len(results[i].Rows) == 0 {
				results[i].Rows = nil
			}
			if len(results[i].Missing) == 0 {
				results[i].Missing = nil
			}
		}
		history = append(history, operations[0].Op, results, errors.Is(err, client.ErrInvalid))
		if rollback, ok := errors.AsType[*client.RollbackError](err); ok {
			history = append(history, rollback.Reason, rollback.FailedIndex, rollback.KVReason, string(rollback.Value))
		}

		page := must(c.KVList(t.Context(), namespace, client.KVRange{After: "a1", Limit: 2, KeysOnly: true}))
		for i := range page.Rows {
			blur(&page.Rows[i])
		}
		history = append(history, page)
	}
	return history
}

func blur(entry *client.KVEntry) {
	entry.Version = min(entry.Version, 1)
	entry.UpdatedAt = time.Time{}
	if !entry.ExpiresAt.IsZero() {
		entry.ExpiresAt = time.Unix(1, 0)
	}
}

func randomKVOp(random *rand.Rand, namespace string, versions map[string]int64) client.KVOp {
	key := []string{"a1", "a2", "a3", "b1", "b2", "b3"}[random.IntN(6)]
	value := []byte([]string{`1.5`, `"2"`, `null`, `{"a":1}`}[random.IntN(4)])
	bounded := client.KVIncr(namespace, key, 2)
	bounded.Max = "3"

	operations := []client.KVOp{
		client.KVGet(namespace, key), client.KVGetMany(namespace, key, "b1"),
		{Op: "getPrefix", Namespace: namespace, KVRange: client.KVRange{Prefix: "a", Limit: 2}},
		client.KVPut(namespace, key, value), client.KVPut(namespace, key, value).WithTTL(time.Hour),
		client.KVPut(namespace, key, value).IfAbsent(), client.KVPut(namespace, key, value).IfAbsent().OrRollback(),
		client.KVPut(namespace, key, value).IfVersion(versions[key]),
		client.KVDelete(namespace, key), client.KVDelete(namespace, key).IfVersion(versions[key]).OrRollback(),
		client.KVIncr(namespace, key, -1).WithTTL(time.Hour), bounded,
	}
	if random.IntN(20) == 0 {
		operations = []client.KVOp{
			client.KVGet("Upper", key), client.KVGet(namespace, ""), client.KVGet(namespace, strings.Repeat("k", 513)),
			client.KVPut(namespace, key, value).WithTTL(0), client.KVIncr(namespace, key, 1).IfAbsent(),
		}
	}
	return operations[random.IntN(len(operations))]
}

func TestTheKeyValueStoreInMemoryAgreesWithABroker(t *testing.T) {
	t.Parallel()
	namespace := uuid.NewString()
	want := kvHistory(t, broker.Client(), namespace)
	got := kvHistory(t, waggletest.NewTasks(t).Client(), namespace)

	for i := range min(len(want), len(got)) {
		require.Equal(t, want[i], got[i], "entry %d", i)
	}
	require.Len(t, got, len(want))
}
