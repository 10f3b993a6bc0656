package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestOperatorsListAndPauseTasks(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	url := testkit.StartCluster(t, database, 1, "WAGGLE_METRICS_FLUSH=1s")[0].URL
	a := taskApp{testkit.Shell{T: t, URL: url}, testkit.NewClient(t, url), "shop.normal", database}
	declare := func(app string) {
		_, err := a.client.DeclareApp(t.Context(), app)
		require.NoError(t, err)
	}
	require.Contains(t, a.run(0, "task list"), "no task has")
	declare("shop")

	for _, wrong := range []string{"pause shop", "resume shop.", "pause shop.a --app b", "list --since soon"} {
		a.run(2, "task "+wrong)
	}
	require.Contains(t, a.run(1, "task list mall"), "app mall does not exist")
	require.Contains(t, a.run(1, "task pause mall.a.b"), "begins with no app")

	a.deadLetter("mail.send")
	testkit.Eventually(t, "the figures to be stored", func() bool {
		list, err := a.client.Admin().Tasks(t.Context(), client.TaskQuery{})
		return err == nil && len(list.Tasks) == 1 && list.Tasks[0].Failed == 1
	})
	require.Contains(t, a.run(0, "task pause shop.mail.send"), "paused task mail.send of app shop")
	a.Run(0, "{}", "push shop.normal --header waggle-task=mail.send")
	require.Regexp(t, `\nshop.mail.send +1 +0 +0 +1 +\S+s +\S+s +\d +paused`, a.run(0, "task list shop --since 7d"))

	declare("shop.mail")
	require.Contains(t, a.run(0, "task resume shop.mail.send"), "resumed task mail.send of app shop")
	require.Equal(t, "mail.send", a.settle(client.Completed))

	require.Contains(t, a.run(2, "task pause shop.mail.new"), "add --app shop or --app shop.mail")
	require.Regexp(t, `(?s)"app": ?"shop.mail".*"task": ?"new".*no worker of app`,
		a.run(0, "task pause shop.mail.new --app shop.mail --json"))
}

func TestAnOperatorRemovesALimit(t *testing.T) {
	t.Parallel()
	url := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0].URL
	a := taskApp{Shell: testkit.Shell{T: t, URL: url}, client: testkit.NewClient(t, url)}
	_, err := a.client.DeclareApp(t.Context(), "shop")
	require.NoError(t, err)
	limit := &client.TaskRule{Concurrency: 2}
	tasks := []client.RegisteredTask{{Name: "kept", Limit: limit}, {Name: "render", Limit: limit}}
	_, err = a.client.RegisterTasks(t.Context(), client.TaskRegistration{App: "shop", Worker: "w", Tasks: tasks})
	require.NoError(t, err)

	require.Contains(t, a.run(0, "task unlimit shop.render"), "removed the limit 2 at a time")
	require.Contains(t, a.run(0, "task unlimit shop.render"), "has no limit")
	require.Regexp(t, `shop.kept .* 1 +limit 2 at a time\nshop.render .* 1 +-\n`, a.run(0, "task list"))
}

func TestWhyFollowsAJobThroughItsReplay(t *testing.T) {
	t.Parallel()
	url := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0].URL
	a := taskApp{Shell: testkit.Shell{T: t, URL: url}, client: testkit.NewClient(t, url), queue: "shop.normal"}
	charge := task.Remote[task.None, task.None](task.NewApp("shop", task.Config{Client: a.client}), "charge")
	handle, err := charge.Submit(t.Context(), task.None{})
	require.NoError(t, err)

	a.settle(client.DeadLetter)
	a.run(0, "task pause shop.charge")
	a.run(0, "dlq replay --queue QUEUE --scope queue --task charge")
	require.Contains(t, a.Stdout("why --json --job "+handle.String()), `"task_paused"`)
}
