package safepoint

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/fixture"
	"waggle/pg/pgtest"
)

func TestLateWritersUpdate(t *testing.T) {
	t.Parallel()
	late := LateWriters{"a", "during"}
	require.False(t, late.Update([]string{"a"}, []string{"a", "b"}))
	require.Equal(t, LateWriters{"a", "b", "during"}, late)
	require.True(t, late.Update([]string{"a", "b", "during"}, []string{"b"}))
	require.Equal(t, LateWriters{"b"}, late)
}

// What is stamped right after the server's clock was set back lies before every look.
func TestAClockThatIsSetBackIsNoticed(t *testing.T) {
	t.Parallel()
	db := fixture.New(t, pgtest.New(t).URL).DB
	r := NewReader(db, 0, time.Minute)
	read := func() bool {
		_, err := r.Read(t.Context())
		require.NoError(t, err)
		return r.TakeSetBack()
	}
	require.False(t, read())
	require.False(t, read())
	r.server = r.server.Add(time.Minute)
	require.True(t, read())
	require.False(t, read())
}
