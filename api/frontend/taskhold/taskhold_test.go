package taskhold

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"waggle/client"
)

func TestOnlyReadyJobsOfATaskAreHeld(t *testing.T) {
	t.Parallel()
	limited := client.TaskBacklog{Queued: 1, Held: client.TaskAtRate}
	lists := 0
	finder := New(func(string) (client.TaskList, error) {
		lists++
		return client.TaskList{Tasks: []client.TaskStatus{
			{Task: "limited", Workers: 1, Queues: []client.TaskQueueStatus{{Queue: "a.low", TaskBacklog: limited}}},
			{Task: "paused", Workers: 1, Paused: true},
			{Task: "partly", Workers: 1, Paused: true, PartlyPaused: true},
			{Task: "lonely"},
			{Task: "older", OlderWorkers: 1},
		}}, nil
	})

	for job, want := range map[Job]client.TaskHold{
		{"a.low", "tasks", "limited", client.JobUnread}:  client.TaskAtRate,
		{"a.high", "tasks", "limited", client.JobUnread}: "",
		{"a.low", "tasks", "limited", client.JobLeased}:  "",
		{"a.low", "audit", "limited", client.JobReady}:   "",
		{"a.low", "tasks", "paused", client.JobReady}:    client.TaskPaused,
		{"a", "tasks", "paused", client.JobReady}:        "",
		{"a.low", "tasks", "partly", client.JobReady}:    "",
		{"a.low", "tasks", "lonely", client.JobReady}:    client.TaskNoWorker,
		{"a.low", "tasks", "older", client.JobReady}:     "",
		{"a.low", "tasks", "unlisted", client.JobReady}:  "",
	} {
		assert.Equal(t, want, finder.Of(job), job)
	}
	assert.Equal(t, 1, lists)
}
