package spool

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/fault"
)

// mountSmallDisk needs the right to mount. Few inodes make it refuse new directories, as a full ext4 disk does.
func mountSmallDisk(t *testing.T, dir string) {
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=256k,nr_inodes=32"); err != nil {
		t.Skipf("cannot mount a small file system: %v", err)
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
}

// fillDisk uses all space and inodes, and returns the files that do.
func fillDisk(t *testing.T, dir string) (paths []string) {
	for i := 0; ; i++ {
		path := filepath.Join(dir, "filler"+strconv.Itoa(i))
		require.True(t, isDiskFull(os.WriteFile(path, make([]byte, 1<<20), 0o600)))
		if isGone(path) {
			return paths
		}
		paths = append(paths, path)
	}
}

func TestASpoolOpensOnAFullDiskAndIsReplayed(t *testing.T) {
	for name, spareInodes := range map[string]int{"no directory fits": 0, "a directory fits without its lock": 1} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			mountSmallDisk(t, f.config.Dir)
			first := f.open()
			f.spool(first, "1", "2")
			first.Close()
			fillers := fillDisk(t, f.config.Dir)
			for _, path := range fillers[len(fillers)-spareInodes:] {
				require.NoError(t, os.Remove(path))
			}

			f.config.Sections = []string{"new"}
			s := f.open()
			require.Equal(t, fault.SpoolFull, f.push(s, item("q", "refused"))[0].Cause.Reason)
			require.Zero(t, f.replay(s).Bytes)
			require.Equal(t, []string{"1", "2"}, f.payloads(s, "q"))

			for _, path := range fillers[:len(fillers)-spareInodes] {
				require.NoError(t, os.Remove(path))
			}
			s.SetMaintenance(true)
			f.spool(s, "3")
			f.replay(s)
			require.Equal(t, []string{"3"}, f.payloads(s, "q"))
		})
	}
}
