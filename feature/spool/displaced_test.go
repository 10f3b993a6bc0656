package spool

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/fault"
	"waggle/internal/testkit"
)

// unmount puts an empty directory in the spool's place.
func (f *fixture) unmount() (mount func()) {
	away := filepath.Join(f.TempDir(), "away")
	require.NoError(f, os.Rename(f.config.Dir, away))
	require.NoError(f, os.Mkdir(f.config.Dir, 0o700))
	return func() {
		require.NoError(f, os.RemoveAll(f.config.Dir))
		require.NoError(f, os.Rename(away, f.config.Dir))
	}
}

func TestNothingIsSpooledIntoAnEmptyMountPoint(t *testing.T) {
	f := newFixture(t)
	s := f.open()
	for _, payload := range []string{"1", "2"} { // without an open file, and with one
		mount := f.unmount()
		for range 2 {
			require.Equal(t, fault.SpoolError, f.push(s, item("q", "0"))[0].Cause.Reason)
		}
		entries, err := filepath.Glob(filepath.Join(f.config.Dir, "*", "*"))
		require.NoError(t, err)
		require.Empty(t, entries)

		mount()
		f.spool(s, payload)
	}

	f.replay(s)
	require.Equal(t, []string{"1", "2"}, f.payloads(s, "q"))
}

func TestADisplacedDirectoryIsReplayed(t *testing.T) {
	f := newFixture(t)
	first := f.open()
	f.spool(first, "1")
	first.Close()
	s := f.open()
	f.spool(s, "2")

	f.unmount()
	require.Zero(t, f.replay(s).Bytes)
	require.Equal(t, []string{"1", "2"}, f.payloads(s, "q"))
}

func TestADisplacedDirectoryStaysRegistered(t *testing.T) {
	f := newFixture(t)
	s := f.open()
	f.spool(s, "1")
	f.unmount()
	require.ErrorContains(t, s.adopt(t.Context(), false), "mount")
	require.False(t, s.Status().Healthy)
	s.Close()

	var registered int
	const query = "select count(*) from waggle.setting where name like 'spooldir:%'"
	require.NoError(t, testkit.ConnectTo(t, f.url).QueryRow(t.Context(), query).Scan(&registered))
	require.Equal(t, 1, registered)
}
