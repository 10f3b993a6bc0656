package dashboard_test

import (
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// taskRights is what a credential may do on the pages of the app ours.
type taskRights struct {
	claims jwt.MapClaims
	// reads covers the pages of ours, and readsAll those of the other team too.
	reads, readsAll bool
	// pauses covers pausing and resuming a task, and cancels the cancellation of a job.
	pauses, cancels bool
}

func TestRolesAndGrantsOnTheTaskPages(t *testing.T) {
	t.Parallel()
	const secret = "a long and random secret for this test"
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1, "JWT_ENABLED=true", "JWT_SECRET="+secret)[0]
	sign := func(claims jwt.MapClaims) string {
		signed, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
		require.NoError(t, err)
		return signed
	}

	admin := testkit.NewClientOf(t, client.Config{URLs: []string{m.URL}, Token: sign(jwt.MapClaims{"role": "admin"})})
	o := operator{T: t, broker: m, client: admin, database: database}
	for _, app := range []string{ours, theirs} {
		_, err := admin.DeclareApp(t.Context(), app)
		require.NoError(t, err)
		o.submitFlow(app, "bill", "mail")
		for _, delay := range []time.Duration{0, 0, time.Hour} {
			o.settleNext(app, client.AckFailed, delay)
		}
	}

	role := func(name string) jwt.MapClaims { return jwt.MapClaims{"role": name} }
	granted := func(grant string) jwt.MapClaims { return jwt.MapClaims{"waggle_grants": []string{grant}} }
	for name, rights := range map[string]taskRights{
		"admin":      {claims: role("admin"), reads: true, readsAll: true, pauses: true, cancels: true},
		"read-write": {claims: role("read-write"), reads: true, readsAll: true, pauses: true, cancels: true},
		"read-only":  {claims: role("read-only"), reads: true, readsAll: true},
		"manage":     {claims: granted("manage:ours.*"), reads: true, pauses: true, cancels: true},
		"inspect":    {claims: granted("inspect:ours.*"), reads: true},
		"produce":    {claims: granted("produce:ours.*")},
	} {
		t.Run(name, func(t *testing.T) {
			jar, err := cookiejar.New(nil)
			require.NoError(t, err)
			user := member{t, m.URL + "/ui/", &http.Client{Jar: jar}}
			user.send(http.MethodPost, "sign-in", "token="+sign(rights.claims))

			user.readsTaskPages(ours, rights.reads)
			user.readsTaskPages(theirs, rights.readsAll)
			o.T = t
			user.actsOnTasks(o, rights)
		})
	}
}

func (m member) readsTaskPages(app string, allowed bool) {
	for page, want := range map[string]string{
		"task?task=bill&app=APP": "1 failing job", "jobs?state=failed&app=APP": "card declined",
		"flow?flow=APP": "1 no worker", "job?group=tasks&partition=p&offset=1&queue=APP.normal": "no connected worker",
	} {
		got := m.send(http.MethodGet, strings.ReplaceAll(page, "APP", app), "")
		assert.Equal(m, allowed, got.Status == http.StatusOK, "%s of %s", page, app)
		assert.Equal(m, !allowed, got.Status == http.StatusForbidden, "%s of %s", page, app)
		assert.Equal(m, allowed, strings.Contains(got.Body, want), "%s of %s", page, app)
	}

	for _, list := range []string{"", "tasks", "jobs", "jobs?tag=order=1", "jobs?state=failing", "flows"} {
		got := m.send(http.MethodGet, list, "")
		assert.Equal(m, allowed, strings.Contains(got.Body, "="+app), "%q of %s", list, app)
	}
}

// actsOnTasks checks the buttons, the responses to their forms, and the effects as the operator sees them.
func (m member) actsOnTasks(o operator, rights taskRights) {
	o.push(taskJob(ours, "extra", 1, "order", "2"))
	handle := o.newestHandle(ours, "extra")
	act := func(page, action, target string, allowed bool) {
		offered := strings.Contains(m.send(http.MethodGet, page, "").Body, "action="+action)
		assert.Equal(m, allowed, offered, action)
		got := m.send(http.MethodPost, "do?action="+action+"&"+target, "")
		assert.Equal(m, allowed, got.Status == http.StatusOK, action)
		assert.Equal(m, !allowed, got.Status == http.StatusForbidden, action)
	}

	const task = "app=ours&task=extra"
	act("task?"+task, "pause-task", task, rights.pauses)
	list, err := o.client.Admin().Tasks(m.Context(), client.TaskQuery{App: ours})
	require.NoError(m, err)
	assert.Equal(m, rights.pauses, list.Tasks[1].Paused)
	act("task?"+task, "resume-task", task, rights.pauses)

	act("job?job="+handle, "cancel-job", "queue=ours.normal&group=tasks&job="+handle, rights.cancels)
	page, err := o.client.ListJobs(m.Context(), client.JobQuery{App: ours, Task: "extra"})
	require.NoError(m, err)
	assert.Equal(m, rights.cancels, page.Rows[0].State == client.JobCancelled)
}
