package cli

import (
	"io"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/require"
)

func TestACommandBuildsOnlyItsOwnModel(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"kv", "get", "config", "rate"}, {"api-key", "list"}, {"--version"}} {
		command, _ := parse(&Session{Args: args, Stdout: io.Discard, Stderr: io.Discard})
		require.NotNil(t, command, args)
		require.Len(t, command.Model.Children, 1, args)
	}
}

func TestOnlyHelpAndCompletionNeedAllCommands(t *testing.T) {
	t.Parallel()
	var needAll []string
	for _, command := range kong.Must(&CLI{}).Model.Children {
		built := kong.Must(commandTree([]string{command.Name})).Model.Children
		if len(built) > 1 {
			needAll = append(needAll, command.Name)
			continue
		}
		require.Equal(t, command.Name, built[0].Name)
	}
	require.Equal(t, []string{"help", "__complete"}, needAll)
}
