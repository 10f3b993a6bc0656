package keyset

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

func TestValidityEndsWithItsSecret(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var set Set
		revoked, rotated, extended := NewSecret(), NewSecret(), NewSecret()
		in := func(d time.Duration) Key { return Key{Until: time.Now().Add(d)} }
		set.Replace(map[Hash]Key{HashOf(revoked): {}, HashOf(rotated): {}, HashOf(extended): in(time.Minute)})
		validity := map[string]context.Context{}
		for _, secret := range []string{revoked, rotated, extended} {
			_, validity[secret], _ = set.Find(t.Context(), secret)
		}

		set.Replace(map[Hash]Key{HashOf(rotated): in(time.Hour), HashOf(extended): {}})
		require.Error(t, validity[revoked].Err())
		time.Sleep(59 * time.Minute)
		require.NoError(t, validity[rotated].Err())

		time.Sleep(2 * time.Minute)
		require.Error(t, validity[rotated].Err())
		require.NoError(t, validity[extended].Err())
		for secret, want := range map[string]error{revoked: ErrUnknown, rotated: ErrExpired, extended: nil} {
			_, _, err := set.Find(t.Context(), secret)
			require.Equal(t, want, err)
		}
	})
}

func TestUsesSurviveAReloadAndAreTakenOnce(t *testing.T) {
	t.Parallel()
	var set Set
	secret, id := NewSecret(), uuid.New()
	keys := map[Hash]Key{HashOf(secret): {ID: id}, HashOf(NewSecret()): {ID: uuid.New()}}
	_, _, err := set.Find(t.Context(), secret)
	require.ErrorIs(t, err, ErrNotLoaded)

	set.Replace(keys)
	_, _, err = set.Find(t.Context(), secret)
	require.NoError(t, err)
	set.Replace(keys)

	uses := map[uuid.UUID]time.Time{}
	set.TakeUses(uses)
	require.Len(t, uses, 1)
	require.Contains(t, uses, id)
	clear(uses)
	set.TakeUses(uses)
	require.Empty(t, uses)
}
