package cli

import (
	"github.com/stretchr/testify/require"

	"waggle/cli/internal/declared"
)

func (s tenantSite) pausedTasks() []string {
	s.Helper()
	names, err := declared.PausedTasks(s.Context(), s.client, "shop")
	require.NoError(s, err)
	return names
}

func aFilePausesAndResumesTasks(s tenantSite) {
	const file = "tasks: {shop: {render: {paused: true}, send.mail: {paused: false}}}"
	require.Contains(s, s.apply(ExitUsage, file).stderr, "there is no such app")

	_, err := s.client.DeclareApp(s.Context(), "shop")
	require.NoError(s, err)
	_, err = s.client.Admin().PauseTask(s.Context(), "shop", "send.mail")
	require.NoError(s, err)
	for mistake, finding := range map[string]string{
		"other: {paused: 3}": "true or false", "other: {limit: {}}": "in the task's code",
		"other: {pause: true}": "did you mean paused", "a b: {paused: true}": "without spaces",
	} {
		got := s.apply(ExitUsage, "tasks: {shop: {render: {paused: true}, "+mistake+"}}")
		require.Contains(s, got.stderr, finding)
	}
	require.Equal(s, []string{"send.mail"}, s.pausedTasks())

	require.Contains(s, s.apply(ExitDone, file).stdout, "update task shop.render\n  paused: false -> true")
	require.Equal(s, []string{"render"}, s.pausedTasks())
	require.Contains(s, s.apply(ExitDone, file).stdout, "no changes")

	_, err = s.client.DeleteQueue(s.Context(), "shop.normal")
	require.NoError(s, err)
	_, err = s.client.DeclareApp(s.Context(), "shop")
	require.NoError(s, err)
	require.Contains(s, s.do("task list").stdout, "paused in some queues")
	require.Contains(s, s.apply(ExitDone, file).stdout, "update task shop.render")
	require.NotContains(s, s.do("task list").stdout, "in some queues")

	exported, fresh := s.do("export").stdout, s.another()
	fresh.apply(ExitDone, exported)
	require.Equal(s, []string{"render"}, fresh.pausedTasks())
	require.Equal(s, exported, fresh.do("export").stdout)
}
