package pg_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg"
)

func TestSpoolCheckpointIsFenced(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	conn := b.connect()

	store := func(t *testing.T, value, age string) uuid.UUID {
		t.Helper()
		file := uuid.New()
		const insert = `insert into waggle.setting (name, value, changed_at)
			values ('spool:' || $1::text, $2::text::jsonb, now() - $3::text::interval)`
		_, err := conn.Exec(t.Context(), insert, file.String(), value, age)
		require.NoError(t, err)
		return file
	}
	checkpoint := func(t *testing.T, file uuid.UUID) string {
		t.Helper()
		stored, err := b.db.SpoolCheckpoint(t.Context(), file)
		require.NoError(t, err)
		return stored
	}

	t.Run("a stale checkpoint is refused", func(t *testing.T) {
		file := store(t, `{"stored":"20"}`, "0")
		require.ErrorIs(t, b.db.ConfirmSpool(t.Context(), file, "10"), pg.ErrCheckpointChanged)
		require.ErrorIs(t, b.db.ConfirmSpool(t.Context(), file, ""), pg.ErrCheckpointChanged)
		require.NoError(t, b.db.ConfirmSpool(t.Context(), file, "20"))
		require.Equal(t, "20", checkpoint(t, file))
	})

	t.Run("a lost checkpoint is not recreated", func(t *testing.T) {
		file := uuid.New()
		require.ErrorIs(t, b.db.ConfirmSpool(t.Context(), file, "10"), pg.ErrCheckpointChanged)
		require.Empty(t, checkpoint(t, file))
	})

	t.Run("only checkpoints retired over 30 days ago expire", func(t *testing.T) {
		active := store(t, `{"stored":"1"}`, "31 days")
		recent := store(t, `{"stored":"2","retired":true}`, "29 days")
		expired := store(t, `{"stored":"3","retired":true}`, "31 days")

		require.NoError(t, b.db.RetireSpool(t.Context(), uuid.New()))
		require.Equal(t, "1", checkpoint(t, active))
		require.Equal(t, "2", checkpoint(t, recent))
		require.Empty(t, checkpoint(t, expired))
	})
}
