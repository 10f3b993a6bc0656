package main

import (
	"context"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/client/outbox"
	"waggle/client/task"
)

type named struct {
	Name string `json:"name"`
}

type numbered struct {
	N int `json:"n"`
}

var app = task.NewApp("go", task.Config{})

var echo = task.Define(app, "echo", func(_ context.Context, args named) (string, error) {
	return args.Name, nil
})

var threeSteps = task.Define(app, "three_steps", func(ctx context.Context, args named) (string, error) {
	text := args.Name
	for _, step := range []string{"a", "b", "c"} {
		var err error
		text, err = task.Step(ctx, step, func(context.Context) (string, error) { return text + step, nil })
		if err != nil {
			return "", err
		}
	}
	return text, nil
})

var wait = task.Define(app, "wait", func(ctx context.Context, args named) (string, error) {
	return task.WaitFor[string](ctx, args.Name, time.Hour)
})

var double = task.Define(app, "double", func(_ context.Context, args numbered) (int, error) {
	return 2 * args.N, nil
})

var total = task.Define(app, "total", func(ctx context.Context, _ task.None) (int, error) {
	doubled, err := task.Previous[int](ctx)
	sum := 0
	for _, outcome := range doubled {
		sum += outcome.Result
	}
	return sum, err
})

var mark = task.Define(app, "mark", func(ctx context.Context, args named) (task.None, error) {
	return task.None{}, increment(ctx, args.Name)
})

func result(ctx context.Context, name string) error {
	return runJob(ctx, echo, name, name)
}

func unique(ctx context.Context, name string) error {
	return runJob(ctx, echo, name, name, task.WithUnique(name))
}

func delayed(ctx context.Context, name string) error {
	return runJob(ctx, echo, name, name, task.WithDelay(50*time.Millisecond))
}

func steps(ctx context.Context, name string) error {
	return runJob(ctx, threeSteps, name, name+"abc")
}

func runJob(ctx context.Context, t *task.Task[named, string], name, want string, options ...task.SendOption) error {
	job, err := t.Submit(ctx, named{name}, options...)
	if err != nil {
		return err
	}
	return expectResult(ctx, job.Result, want)
}

func expectResult[R comparable](ctx context.Context, await func(context.Context) (R, error), want R) error {
	got, err := await(ctx)
	if err != nil {
		return err
	}
	return expect(got, want)
}

func resume(ctx context.Context, input string) error {
	name, handle, _ := strings.Cut(input, " ")
	if _, err := app.Signal(ctx, name, name); err != nil {
		return err
	}

	job, err := wait.Restore(handle)
	if err != nil {
		return err
	}
	return expectResult(ctx, job.Result, name)
}

func flowOf(size int) call {
	return func(ctx context.Context, _ string) error {
		var jobs task.Jobs[int]
		for n := range size {
			jobs = append(jobs, double.Job(numbered{n}))
		}

		flow, err := task.Then(task.NewFlow(app, jobs), total.Job(task.None{})).Submit(ctx)
		if err != nil {
			return err
		}
		return expectResult(ctx, flow.Result, size*(size-1))
	}
}

func list(ctx context.Context, _ string) error {
	const pageSize = 100
	listed := 0
	for job, err := range app.Jobs(ctx, task.JobFilter{}) {
		if err != nil {
			return err
		}
		if err := expect(job.Task, "echo"); err != nil {
			return err
		}

		listed++
		if listed == pageSize {
			break
		}
	}
	return expect(listed, pageSize)
}

func writeOutbox(conn *pgx.Conn) call {
	return func(ctx context.Context, name string) error {
		return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			return outbox.ForTask(mark).Send(ctx, tx, named{name})
		})
	}
}
