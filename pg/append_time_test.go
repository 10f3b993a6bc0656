package pg_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/pg"
)

func TestAnAppendTimeThatIsAheadAdvancesSlowly(t *testing.T) {
	t.Parallel()
	for name, company := range map[string]pg.Company{"unsure": pg.Unsure, "alone": pg.Alone, "shared": pg.Shared} {
		t.Run(name, func(t *testing.T) {
			b := newFlushBundle(t)
			partition, conn := b.partition("p"), b.connect()
			exec := func(statement string) {
				_, err := conn.Exec(t.Context(), statement)
				require.NoError(t, err)
			}
			push := func() time.Time {
				flush := pg.Flush{Company: company, Appends: []pg.Append{b.append(partition, -1, 0)}}
				return b.flush(flush).Appendings[0].CreatedAt
			}

			require.WithinDuration(t, time.Now(), push(), time.Minute)
			exec("update waggle.segment set created_at = created_at + interval '8 hours'")
			began := time.Now()
			first := push()
			require.WithinDuration(t, began.Add(8*time.Hour), first, time.Minute)

			exec("select pg_sleep(0.1)")
			last := first
			for range 20 {
				next := push()
				require.False(t, next.Before(last))
				last = next
			}
			require.Greater(t, last.UnixMilli(), first.UnixMilli())
			require.LessOrEqual(t, last.Sub(first), time.Since(began)/100+time.Millisecond)
		})
	}
}
