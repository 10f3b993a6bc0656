package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVersionPagesAddUp(t *testing.T) {
	b := setup(t)
	queue := b.queue("q")
	slow, fast := b.group(queue, "slow", true), b.group(queue, "fast", true)
	for _, name := range []string{"a", "b"} {
		partition := b.partition(queue, name)
		b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
			select $1, 10 * n, now(), 10, 1, '', 'x' from generate_series(0, 1499) n`, partition)
		b.cursor(partition, slow, 2, nil, 0)
		b.cursor(partition, fast, 14_994, nil, 0)
	}
	pending, pages := map[string]int64{}, 0
	for cursor := ""; pages == 0 || cursor != ""; pages++ {
		page, err := b.reader.versions(t.Context(), b.tenant, "q", cursor, 0)
		require.NoError(t, err)
		for _, count := range page.Versions {
			pending[count.Group] += count.Pending
		}
		cursor = page.Next
	}
	require.Greater(t, pages, 4)
	require.Equal(t, map[string]int64{"slow": 2 * 14_997, "fast": 2 * 5}, pending)
}
