package dashboard_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
)

func showsLimits(o operator, app string) {
	const markup = "<b>`x`</b>"
	limits := []client.TaskLimit{{Name: "api", Rate: 30, Per: 60, By: "order"}}
	o.register(app, client.RegisteredTask{Name: "mail", Limits: limits},
		client.RegisteredTask{Name: "bill", Limits: limits})
	ref := func(value any) client.LimitRef {
		text, _ := json.Marshal(value)
		return client.LimitRef{App: app, Name: "api", Value: text}
	}
	require.NoError(o, o.client.SetLimit(o.Context(), ref(markup), client.LimitOverride{Concurrency: 4}))
	until, err := o.client.HoldLimit(o.Context(), ref(markup), time.Hour)
	require.NoError(o, err)

	o.push(taskJob(app, "mail", markup, "order", "1"))
	pop := client.PopRequest{Queue: app + ".normal", Group: taskinfo.Group, Delivery: client.PerKey}
	_, err = o.client.Pop(o.Context(), pop)
	require.NoError(o, err)

	tasks := "tasks?search=" + app
	assert.Regexp(o, `mail Limit on hold 1 .* api \(30/min per order\) api: on hold for order .* `+
		`Limits of app limits .* api each order 30/min – 0 1 – – bill, mail api ".*" 30/min 4 0 1 30/min `+
		until.UTC().Format(time.DateTime), o.read(tasks))

	job := o.link("jobs?app="+app, createdLink)
	assert.Contains(o, o.read(job), "waits for the limit api, which is on hold for order")
	for _, page := range []string{tasks, "task?task=mail&app=" + app, "limits?app=" + app, job} {
		body := testkit.Call(o, http.MethodGet, o.broker.URL+"/ui/"+page, "").Body
		assert.Contains(o, body, `&lt;b&gt;\x60x\x60&lt;/b&gt;`, page)
		assert.NotContains(o, body, markup[:4], page)
	}

	for i := range 29 {
		require.NoError(o, o.client.SetLimit(o.Context(), ref(fmt.Sprint("v", i)), client.LimitOverride{Rate: 7}))
	}
	first := o.link(tasks, "All values")
	assert.Equal(o, 29, strings.Count(o.read(first)+o.read(o.link(first, "Next")), " 7/min "))
	assert.Equal(o, 1, strings.Count(o.read(first+"&value=v3"), " 7/min "))
}
