package task_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/waggletest"
)

type tags = map[string]string

func ownTags(ctx context.Context, _ task.None) (tags, error) { return task.Current(ctx).Tags, nil }

func TestJobsAndFlowsOfAHandlerInheritItsTags(t *testing.T) {
	t.Parallel()
	inBoth(t, task.Config{}, func(t *testing.T, app *task.App, start func()) {
		child := task.Define(app, "child", ownTags)
		parent := task.Define(app, "parent", func(ctx context.Context, none task.None) ([]tags, error) {
			own := task.WithTag("step", "child")
			plain := must(child.Submit(ctx, none))
			unique := must(child.Submit(ctx, none, task.WithUnique("a"), own))
			flow := must(task.NewFlow(app, child.Job(none, own)).Submit(ctx))
			return []tags{must(plain.Result(ctx)), must(unique.Result(ctx)), must(flow.Result(ctx))}, nil
		})
		start()

		job := must(parent.Submit(t.Context(), task.None{}, task.WithTag("order", 1234), task.WithTag("step", `é<"`)))
		overridden := tags{"order": "1234", "step": "child"}
		require.Equal(t, []tags{{"order": "1234", "step": `é<"`}, overridden, overridden}, resultOf(t, job))

		copied := task.WithHeader("waggle-tags", "not JSON")
		require.Equal(t, tags{}, resultOf(t, must(child.Submit(t.Context(), task.None{}, copied))))
	})
}

func TestInheritedTagsThatDoNotFitAreLeftOut(t *testing.T) {
	t.Parallel()
	app := newApp("shop", nil)
	child := task.Define(app, "child", ownTags)
	var own []task.SendOption
	parent := task.Define(app, "parent", func(ctx context.Context, none task.None) (tags, error) {
		return must(child.Submit(ctx, none, own...)).Result(ctx)
	})
	waggletest.NewTasks(t, app)
	long := strings.Repeat("x", 600)
	inherited := []task.SendOption{task.WithTag("a", long), task.WithTag("b", uint8(2)), task.WithTag("c", time.March)}

	own = []task.SendOption{task.WithTag("z", long)}
	got := resultOf(t, must(parent.Submit(t.Context(), task.None{}, inherited...)))
	require.Equal(t, tags{"b": "2", "c": "3", "z": long}, got)

	own = numberedTags(14)
	got = resultOf(t, must(parent.Submit(t.Context(), task.None{}, inherited...)))
	require.Len(t, got, 16)
	require.Equal(t, "2", got["b"])
	require.NotContains(t, got, "c")
}

func numberedTags(n int) (options []task.SendOption) {
	for i := range n {
		options = append(options, task.WithTag(fmt.Sprint("n", i), i))
	}
	return options
}

func TestABadTagSendsNothing(t *testing.T) {
	t.Parallel()
	app := newApp("shop", nil)
	child := task.Define(app, "child", ownTags)
	tasks := waggletest.NewTasks(t, app)

	for _, options := range [][]task.SendOption{
		{task.WithTag("", "a")},
		{task.WithTag("a=b", "c")},
		{task.WithTag("a", "\n")},
		{task.WithTag("a", "\xff")},
		{task.WithTag("a", strings.Repeat("x", 1020))},
		numberedTags(17),
	} {
		_, err := child.Submit(t.Context(), task.None{}, options...)
		require.ErrorIs(t, err, client.ErrInvalid)
		require.ErrorContains(t, err, "tag")
	}
	require.Empty(t, tasks.Jobs(""))
}
