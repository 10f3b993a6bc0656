package manage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg"
)

func TestTheRefusalOfAReplayNamesItsCause(t *testing.T) {
	t.Parallel()
	require.NoError(t, replayRefusal(&pg.GroupReplays{Replayed: 1}))
	for text, result := range map[string]*pg.GroupReplays{
		"already waiting":             {Refused: &pg.ReplayLetter{}, Full: true},
		"before it entered the queue": {Refused: &pg.ReplayLetter{Offset: -1}},
		"was deleted":                 {Refused: &pg.ReplayLetter{}},
	} {
		require.ErrorIs(t, replayRefusal(result), ErrReplayRefused)
		require.ErrorContains(t, replayRefusal(result), text)
	}
}
