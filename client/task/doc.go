// Package task runs named functions as jobs, with typed arguments and results.
//
//	var app = task.NewApp("shop", task.Config{})
//
//	var resize = task.Define(app, "resize", func(ctx context.Context, p Photo) (string, error) {
//		return thumbnail(ctx, p.Name)
//	}, task.Retries(5), task.Timeout(time.Minute))
//
//	err := app.Run(ctx) // in the worker
//
//	job, err := resize.Submit(ctx, Photo{Name: "a"}) // in the sender
//	file, err := job.Result(ctx)
//
// An app has the queues APP.high, APP.normal and APP.low, which it creates on first use. A job is a message with the
// task's name in the header waggle-task and its arguments as a JSON object, so any SDK can send or run it. Delivery is
// at least once.
//
// A worker receives only the tasks that it defines. [Limited] bounds a task's concurrency or rate over all workers, and
// [App.Limit] declares a limit that tasks share. [App.Jobs] finds jobs, for example by the tags of [WithTag].
//
// A job can continue where it stopped: [Step] stores a result, and [Sleep], [WaitFor] and [Run] suspend the job, which
// then holds no worker. [App.Signal] ends a wait. Every run sees the same results, the same [StepFailedError] for a
// failure that the handler has acted on, and the same order.
//
// A step can be repeated with [StepRetries], and has an [Undo] that runs if its job fails or is cancelled. [Receive]
// waits for what [Handle.Send] sends to one job, which [Task.Find] finds by its unique value. Waits may overlap, in an
// errgroup or a [Race]. [Now] stores the time, and [Patched] keeps jobs on their old path after a deploy.
//
// A [Flow] runs stages of jobs one after another. Package outbox sends jobs in the application's transaction, and
// package waggletest runs them without a broker.
//
// The sender's OpenTelemetry trace continues in a consumer span around the handler, from the global tracer provider.
package task
