package memorykv_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/internal/memorykv"
)

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func put(key, value string) client.KVOp {
	return client.KVOp{Op: "put", Namespace: "app", Key: key, Value: []byte(value), TTLSeconds: 60}
}

func TestAKeyExpiresAtTheEndOfItsTTL(t *testing.T) {
	var store memorykv.Store
	_, err := store.Do([]client.KVOp{put("a", "1")}, start)
	require.NoError(t, err)

	require.Len(t, store.Namespaces(start.Add(59*time.Second)), 1)
	require.Empty(t, store.Namespaces(start.Add(time.Minute)))
}

func TestAFailedRequiredWriteUndoesTheRequest(t *testing.T) {
	var store memorykv.Store
	missing := client.KVOp{Op: "delete", Namespace: "app", Key: "b", Required: true}
	_, err := store.Do([]client.KVOp{put("a", "1"), missing}, start)

	var rollback *client.RollbackError
	require.ErrorAs(t, err, &rollback)
	require.Equal(t, 1, rollback.FailedIndex)
	require.Empty(t, store.Namespaces(start))
}

func TestTheLimitsOfABrokerApply(t *testing.T) {
	get := client.KVOp{Op: "get", Namespace: "app", Key: "a"}
	endless := put("a", "1")
	endless.TTLSeconds = 101 * 365 * 24 * 3600

	for message, operations := range map[string][]client.KVOp{
		"more than 256 operations": slices.Repeat([]client.KVOp{get}, 257),
		"1 to 512 bytes":           {put(strings.Repeat("k", 513), "1")},
		"at most 65536 bytes":      {put("a", strings.Repeat("1", 65537))},
		"ttlSeconds must be from":  {endless},
		"written twice":            {put("a", "1"), put("a", "2")},
	} {
		var store memorykv.Store
		_, err := store.Do(operations, start)
		require.ErrorContains(t, err, message)
	}
}
