package task

import "encoding/json"

// Stage is a step of a flow, with a result of type R: a Job[R], or Jobs with a slice as their result.
type Stage[R any] interface {
	plan() stagePlan
	// resultType is never called. It lets the compiler infer R.
	resultType(R)
}

type stagePlan struct {
	jobs   []*draft
	single bool
}

// Job is a task with its arguments, for a flow. As a Stage, it has the task's result.
type Job[R any] struct {
	draft *draft
}

// Job returns a job for a flow, and sends nothing. Flow.Submit reports invalid arguments or options.
func (t *Task[A, R]) Job(args A, options ...SendOption) Job[R] {
	return Job[R]{draft: t.newDraft(args, options)}
}

// Raw returns the job with its result left as JSON, so that tasks with different result types can share a stage.
func (j Job[R]) Raw() Job[json.RawMessage] { return Job[json.RawMessage](j) }

func (j Job[R]) plan() stagePlan { return stagePlan{jobs: []*draft{j.draft}, single: true} }

func (Job[R]) resultType(R) {}

// Jobs is a Stage of jobs that start together. Its result lists theirs in order. It may be empty.
type Jobs[R any] []Job[R]

// Jobs returns a Job for each element.
func (t *Task[A, R]) Jobs(args []A, options ...SendOption) Jobs[R] {
	jobs := make(Jobs[R], len(args))
	for i := range args {
		jobs[i] = t.Job(args[i], options...)
	}
	return jobs
}

func (j Jobs[R]) plan() stagePlan {
	drafts := make([]*draft, len(j))
	for i := range j {
		drafts[i] = j[i].draft
	}
	return stagePlan{jobs: drafts}
}

func (Jobs[R]) resultType([]R) {}
