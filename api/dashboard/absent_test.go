package dashboard_test

import (
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// startOperator starts brokers on a new database, and returns an operator of the first.
func startOperator(t *testing.T, brokers int) (operator, testkit.Cluster) {
	database := pgtest.New(t, pgtest.Finalized()).URL
	cluster := testkit.StartCluster(t, database, brokers, "METRICS_FLUSH_MS=1h")
	first := cluster[0]
	return operator{T: t, broker: first, client: testkit.NewClient(t, first.URL), database: database}, cluster
}

// createEmptyLists creates things whose lists are empty, or that exist only in one list.
func createEmptyLists(o operator) {
	o.fill("orders", "billing", client.PerKey, "p")
	o.submit(200, "create-queue", "queue", "deleted")
	_, err := o.client.DeleteQueue(o.Context(), "deleted")
	require.NoError(o, err)
	o.submit(200, "create-queue", "queue", "unused")

	_, err = o.client.DeclareApp(o.Context(), "shop")
	require.NoError(o, err)
	o.register("shop", client.RegisteredTask{Name: "mail"})
	later := taskJob("shop", "later", 1, "order", "1")
	later.Delay = time.Hour
	o.push(later)
	o.push(client.Item{Queue: "planned", Delay: time.Hour})
	o.command("kv", "put", "settings", "limit", "10")
}

func TestAMistypedNameIsNotShownAsAnEmptyList(t *testing.T) {
	t.Parallel()
	o, _ := startOperator(t, 1)
	createEmptyLists(o)

	for page, want := range map[string]string{
		"messages?queue=ordres":                    `No such queue: "ordres"`,
		"messages?queue=orders+&payload=1":         `No such queue: "orders "`,
		"messages?queue=ordres&id=x":               `No such queue: "ordres"`,
		"messages?queue=orders&partition=q":        `No such partition: "q"`,
		"messages?queue=orders&partition=q&id=x":   `No such partition: "q"`,
		"queue?queue=ordres":                       `No such queue: "ordres"`,
		"flows?queue=ordres":                       `No such queue: "ordres"`,
		"timers?queue=ordres":                      `No such queue: "ordres"`,
		"timers?queue=ordres&state=dead":           `No such queue: "ordres"`,
		"audit?queue=ordres":                       `No such queue: "ordres"`,
		"dead-letters?queue=orders&group=biling":   `No such group: "biling"`,
		"dead-letters?group=biling":                `No such group: "biling"`,
		"dead-letters?queue=shop.normal&task=mial": `No such task: "mial"`,
		"dead-letters?task=mial":                   `No such task: "mial"`,
		"kv?namespace=setings":                     `No such namespace: "setings"`,
		"jobs?app=shpo":                            `No such app: "shpo"`,
		"jobs?app=shop&task=mial":                  `No such task: "mial"`,
		"task?app=shpo&task=mail":                  `app shpo does not exist`,
		"task?app=shop&task=mial":                  `No such task: "mial"`,
		"flows?queue=" + url.QueryEscape("<i>`x`"): "No such queue: \"<i>\\x60x\\x60\"",
	} {
		got := testkit.Call(t, http.MethodGet, o.broker.URL+"/ui/"+page, "")
		assert.Equal(t, http.StatusNotFound, got.Status, page)
		assert.Contains(t, html.UnescapeString(tagsAndSpaces.ReplaceAllString(got.Body, " ")), want, page)
	}

	for _, page := range []string{
		"messages?queue=unused", "messages?queue=orders&partition=p&payload=2", "flows?queue=orders",
		"timers?queue=orders", "timers?queue=planned&state=dead", "audit?queue=deleted&action=queue.purge",
		"audit?queue=orders&action=queue.purge", "dead-letters?queue=orders&group=billing",
		"dead-letters?group=billing", "dead-letters?queue=shop.normal&group=tasks", "dead-letters?group=tasks",
		"kv?namespace=settings&prefix=z", "jobs?app=shop&task=mail", "jobs?app=shop&task=later&state=failed",
		"task?app=shop&task=later", "dead-letters?queue=shop.low&task=mail", "dead-letters?task=later",
		"dead-letters?queue=orders&task=any",
	} {
		assert.NotContains(t, o.read(page), "No such", page)
	}

	o.requireExits(1, map[string]string{
		"group list ordres":              `no such queue: "ordres"`,
		"flow list --queue ordres":       `no such queue: "ordres"`,
		"dlq list orders --group biling": `no such group: "biling"`,
		"task list shpo":                 `app shpo does not exist`,
	})
	o.requireExits(0, map[string]string{
		"timer list ordres --json":           `no such queue: "ordres"`,
		"audit --queue ordres":               `no such queue: "ordres"`,
		"kv list setings":                    `no such namespace: "setings"`,
		"job list --app shop --task mial":    `no such task: "mial"`,
		"job list --app shpo":                `no such app: "shpo"`,
		"dlq list shop.normal --task mial":   `no such task: "mial"`,
		"dlq delete shop.normal --task mial": `no such task: "mial"`,
		"dlq list shop.normal --task mail":   "",
		"group list unused":                  "",
		"timer list planned --dead":          "",
		"kv list settings --prefix z":        "",
		"job list --app shop --task mail":    "",
		"audit --queue deleted --subject x":  "",
	})
}

// requireExits checks the exit code of each command, and the name that it reports as unknown, if any.
func (o operator) requireExits(code int, commands map[string]string) {
	o.Helper()
	for command, want := range commands {
		arguments := append(strings.Fields(command), "--url", o.broker.URL)
		process := testkit.StartProcess(o.T, nil, nil, arguments...)
		assert.Equal(o, code, process.ExitCode(o.T, time.Minute), command)

		assert.Contains(o, process.Log.String(), want, command)
		if want == "" {
			assert.NotContains(o, process.Log.String(), "no such", command)
		}
	}
}
