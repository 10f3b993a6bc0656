package guards_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// forEachChange runs a subtest for each selected change, and fails if none ran. Tables run in parallel, because a test
// often notices a change only by waiting for a timeout.
func forEachChange(t *testing.T, selected func(change) bool, run func(*testing.T, change)) {
	var ran atomic.Bool
	t.Cleanup(func() {
		require.True(t, ran.Load(), "no table or change has that name; see the files in testdata")
	})

	forEachTable(t, func(t *testing.T, changes []change) {
		t.Parallel()
		for _, c := range changes {
			if !selected(c) {
				continue
			}

			t.Run(c.Name, func(t *testing.T) {
				ran.Store(true)
				run(t, c)
			})
		}
	})
}

// results holds the outcome of work that several changes share.
type results struct{ byName sync.Map }

// once runs work on the first call with a name. Later calls wait for it and return the same error.
func (r *results) once(name string, work func() error) error {
	result, _ := r.byName.LoadOrStore(name, sync.OnceValue(work))
	return result.(func() error)()
}
