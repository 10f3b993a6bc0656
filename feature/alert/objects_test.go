package alert

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProblemsOfObjectStorageAreAlerts(t *testing.T) {
	f := newFixture(t)
	f.sql(`insert into waggle.object (queue_id, size, name, complete) values (1, 1, 'other/1/a', true)`)
	require.Equal(t, []string{"firing object-storage:objects-inherited"}, f.run())

	f.sql(`delete from waggle.object`)
	require.Equal(t, []string{"resolved object-storage:objects-inherited"}, f.run())
}
