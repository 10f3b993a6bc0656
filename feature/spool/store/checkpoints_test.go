package store_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	spoolstore "waggle/feature/spool/store"
	"waggle/internal/testkit/reigntest"
)

func TestSpoolCheckpointIsFenced(t *testing.T) {
	t.Parallel()
	b := reigntest.New(t)

	insertCheckpoint := func(t *testing.T, value, age string) uuid.UUID {
		t.Helper()
		file := uuid.New()
		const insert = `insert into waggle.setting (name, value, changed_at)
			values ('spool:' || $1::text, $2::text::jsonb, now() - $3::text::interval)`
		_, err := b.DB.Pool().Exec(t.Context(), insert, file.String(), value, age)
		require.NoError(t, err)
		return file
	}
	checkpoint := func(t *testing.T, file uuid.UUID) string {
		t.Helper()
		stored, err := spoolstore.SpoolCheckpoint(t.Context(), b.DB, file)
		require.NoError(t, err)
		return stored
	}

	t.Run("a stale checkpoint is refused", func(t *testing.T) {
		file := insertCheckpoint(t, `{"stored":"20"}`, "0")
		require.ErrorIs(t, spoolstore.ConfirmSpool(t.Context(), b.DB, file, "10"), spoolstore.ErrCheckpointChanged)
		require.ErrorIs(t, spoolstore.ConfirmSpool(t.Context(), b.DB, file, ""), spoolstore.ErrCheckpointChanged)
		require.NoError(t, spoolstore.ConfirmSpool(t.Context(), b.DB, file, "20"))
		require.Equal(t, "20", checkpoint(t, file))
	})

	t.Run("a lost checkpoint is not recreated", func(t *testing.T) {
		file := uuid.New()
		require.ErrorIs(t, spoolstore.ConfirmSpool(t.Context(), b.DB, file, "10"), spoolstore.ErrCheckpointChanged)
		require.Empty(t, checkpoint(t, file))
	})

	t.Run("only checkpoints retired over 30 days ago expire", func(t *testing.T) {
		active := insertCheckpoint(t, `{"stored":"1"}`, "31 days")
		recent := insertCheckpoint(t, `{"stored":"2","retired":true}`, "29 days")
		expired := insertCheckpoint(t, `{"stored":"3","retired":true}`, "31 days")

		require.NoError(t, spoolstore.RetireSpool(t.Context(), b.DB, uuid.New()))
		require.Equal(t, "1", checkpoint(t, active))
		require.Equal(t, "2", checkpoint(t, recent))
		require.Empty(t, checkpoint(t, expired))
	})
}
