package granttest

import (
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
)

const (
	taskJob     = `"queue":"app.low","headers":{"waggle-task":"t"}`
	declareApp  = `POST tasks/declare {"app":"app"}`
	submitTask  = `POST tasks/submit {"unique":"u",` + taskJob + `}`
	cancelTask  = `POST tasks/cancel {"job":"{job}"}`
	showFlow    = "GET flows/f"
	listJobs    = "GET flows/f/jobs"
	readInputs  = "GET flows/f/inputs?position=0&leaseId={lease}"
	findJobs    = "GET tasks/jobs?app=app"
	register    = `POST tasks/register {"app":"app","worker":"w","tasks":[{"name":"t"}]}`
	pauseTask   = `POST tasks/pause {"app":"app","task":"idle","paused":true}`
	listTasks   = "GET tasks?app=app"
	showTask    = "GET tasks/activity?app=app"
	otherGrants = "manage:other.* kv:* "
)

// taskRequests are not part of a walk, because they need an app, or their refusals hide the queue's name.
var taskRequests = []string{
	declareApp, submitTask, cancelTask, showFlow, listJobs, readInputs, findJobs, register, pauseTask, listTasks,
	showTask, readSteps, storeStep, batchSteps, suspendJob, sendSignal, exportWork, importWork,
	findUnique, sendMessage, forgetSignal, watchWaits, readUndos, storeUndo,
	listLimits, setLimit, resetLimit, holdLimit,
}

func TestTasksNeedTheirGrants(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	sender := s.credential(t, otherGrants+"produce:app.*")
	worker := s.credential(t, otherGrants+"consume:app.*@tasks")
	reader := s.credential(t, otherGrants+"inspect:app.*")

	require.Equal(t, "manage:app.high", s.refuses(t, sender, declareApp))
	writeOnly := sign(t, jwt.MapClaims{"sub": "w", "role": "write-only"})
	require.Equal(t, "manage:app.high", s.refuses(t, writeOnly, declareApp))
	s.succeeds(t, s.admin, declareApp)
	require.Equal(t, "produce:app.*", s.refuses(t, s.credential(t, otherGrants), declareApp))
	s.succeeds(t, sender, declareApp)

	s.succeeds(t, sender, `POST flows {"id":"f","stages":[{"jobs":[{`+taskJob+`}]}]}`)
	popped := s.succeeds(t, worker, "GET pop/queue/app.low?consumerGroup=tasks&delivery=key&wait=true")
	values := team{"lease": field(t, popped, "leaseId"), "job": field(t, s.succeeds(t, sender, submitTask), "job")}

	require.Contains(t, s.call(t, writeOnly, values.fill(cancelTask)).Body, "not_owned")
	for request, allowed := range map[string]string{
		submitTask: sender, cancelTask: sender, showFlow: reader, listJobs: reader, readInputs: worker,
		findJobs: reader, register: worker, listTasks: reader, showTask: reader,
	} {
		for _, token := range []string{sender, worker, reader} {
			if token != allowed {
				s.refuses(t, token, values.fill(request))
			}
		}
		s.succeeds(t, allowed, values.fill(request))
	}
}

func TestRulesOfTasksNeedManage(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.succeeds(t, s.admin, declareApp)
	weak := s.credential(t, otherGrants+"produce:app.* consume:app.* inspect:app.*")
	manager := s.credential(t, "manage:app.*")
	writeOnly := sign(t, jwt.MapClaims{"sub": "w", "role": "write-only"})
	const limit = `POST tasks/register {"app":"app","worker":"w","tasks":[{"name":"t","limit":{"rate":1}}]}`

	require.Equal(t, "manage:app.high", s.refuses(t, weak, limit))
	require.Equal(t, "manage:app.*", s.refuses(t, weak, pauseTask))
	require.Equal(t, "consume:app.*@tasks", s.refuses(t, writeOnly, register))
	require.Equal(t, "manage:app.*", s.refuses(t, writeOnly, pauseTask))
	require.Contains(t, s.succeeds(t, weak, listTasks), `"tasks":[]`)

	s.succeeds(t, manager, limit)
	s.succeeds(t, manager, pauseTask)
	require.Contains(t, s.succeeds(t, weak, register), "keeps its stored limit")
}

func TestListsOfTasksAndJobsShowOnlyGrantedQueues(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.succeeds(t, s.admin, declareApp)
	for queue, task := range map[string]string{"app.low": "granted", "app.high": "hidden"} {
		item := `{"queue":"` + queue + `","headers":{"waggle-task":"` + task + `"},"payload":{}}`
		s.succeeds(t, s.admin, `POST push {"items":[`+item+`]}`)
	}
	reader := s.credential(t, "consume:* inspect:app.low")
	readOnly := sign(t, jwt.MapClaims{"sub": "r", "role": "read-only"})

	for _, request := range []string{"GET tasks", listTasks, findJobs} {
		require.Contains(t, s.succeeds(t, readOnly, request), "hidden")

		shown := s.succeeds(t, reader, request)
		require.Contains(t, shown, "granted")
		require.NotContains(t, shown, "hidden")
	}
}
