package taskstats

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/feature/taskregistry"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

const low = "shop.low"

// target stands for all values if the JSON is empty.
func target(limit, value string) taskregistry.Target {
	t := taskregistry.Target{Tenant: tenant, App: "shop", Limit: limit}
	if value != "" {
		t.Value = []byte(value)
	}
	return t
}

func (f *fixture) set(limit, value string, numbers taskinfo.Override) {
	f.t.Helper()
	require.NoError(f.t, f.registry.SetLimit(f.t.Context(), target(limit, value), numbers))
}

func (f *fixture) hold(limit, value string, length time.Duration) time.Time {
	f.t.Helper()
	until, err := f.registry.HoldLimit(f.t.Context(), target(limit, value), length)
	require.NoError(f.t, err)
	return until
}

func (f *fixture) limits(q client.LimitQuery) client.LimitList {
	f.t.Helper()
	q.App = "shop"
	if q.Limit == 0 {
		q.Limit = 100
	}
	list, err := f.Limits(f.t.Context(), tenant, q)
	require.NoError(f.t, err)
	return list
}

// summary has the name, value, concurrency, rate, running and held jobs, and reason.
func summary(use *client.LimitUse) string {
	if use == nil {
		return "nothing"
	}

	value, held := "*", strconv.FormatInt(use.Held, 10)
	if use.Value != nil {
		value = *use.Value
	}
	if use.HeldIsMinimum {
		held += "+"
	}
	return fmt.Sprintf("%s %s c%d r%v %d/%s %s",
		use.Name, value, use.Concurrency, use.Rate, use.Running, held, use.Reason)
}

// summaries has the limits in their order, and then the sorted values.
func summaries(list client.LimitList) (all []string) {
	for i := range list.Limits {
		all = append(all, summary(&list.Limits[i].LimitUse))
	}
	for i := range list.Values {
		all = append(all, summary(&list.Values[i]))
	}
	slices.Sort(all[len(list.Limits):])
	return all
}

func TestALimitCountsAllItsTasksAndPriorities(t *testing.T) {
	f := newFixture(t)
	ocr := taskinfo.Limit{Name: "ocr", Concurrency: 2, By: "c"}
	withDefault := ocr
	withDefault.Default = `"acme"`
	f.register("w1", "page", ocr)
	f.register("w2", "table", withDefault, taskinfo.Limit{Concurrency: 9, By: "n"}, taskinfo.Limit{Concurrency: 8})
	f.set("ocr", `"acme"`, taskinfo.Override{Concurrency: 1})

	f.push(normal, shared, "page", `{"c":"acme"}`, `{"c":7}`, `{"c":"acme"}`)
	f.PopTasks(t, normal, `{"c":"acme"}`, `{"c":7}`)
	f.push(low, shared, "table", `{"n":1}`, `{"n":2}`)
	f.PopTasks(t, low)

	list := f.limits(client.LimitQuery{})
	require.Equal(t, []string{
		"ocr * c2 r0 2/3 ", "table * c9 r0 0/2 ", "table#2 * c8 r0 0/2 ", "ocr acme c1 r0 1/3 concurrency",
	}, summaries(list))
	require.Equal(t, []string{"page", "table"}, list.Limits[0].Tasks)
	require.Equal(t, client.LimitOverride{Concurrency: 2}, list.Values[0].Declared)
	require.Equal(t, client.LimitOverride{Concurrency: 1}, list.Values[0].Override)
	require.Equal(t, []string{"ocr * c2 r0 2/3 ", "ocr 7 c2 r0 1/0 "},
		summaries(f.limits(client.LimitQuery{Name: "ocr", Value: new("7")})))
	require.Len(t, f.limits(client.LimitQuery{Value: new("acme")}).Values, 2, "one for each limit with an argument")

	table := f.status("table")
	require.Equal(t, client.TaskAtConcurrency, table.Held)
	require.Equal(t, "ocr acme c1 r0 1/3 concurrency", summary(table.HeldBy))
	require.Equal(t, table.HeldBy, table.Queues[0].HeldBy)
	require.Len(t, table.Limits, 3)
	require.JSONEq(t, `"acme"`, string(table.Limits[0].Default))

	f.pause("table")
	require.Nil(t, f.status("table").HeldBy)
}

func TestTheLimitThatHoldsMostJobsIsNamed(t *testing.T) {
	f := newFixture(t)
	f.register("w", "sync", taskinfo.Limit{Name: "api", Rate: 1, By: "c"}, taskinfo.Limit{Rate: 90, Per: 60})
	heldBy := func() string { return summary(f.status("sync").HeldBy) }
	f.hold("api", `"a"`, time.Hour)
	until := f.hold("api", `"b"`, time.Minute)
	f.push(normal, shared, "sync", `{"c":"a"}`, `{"c":"b"}`, `{"c":"b"}`)
	require.Equal(t, "api * c0 r1 0/3 rate", heldBy(), "no value is known yet")

	f.PopTasks(t, normal)
	require.Equal(t, "api b c0 r1 0/2 on_hold", heldBy())
	require.Equal(t, until, f.status("sync").HeldBy.HeldUntil)

	f.exec("update waggle.limit_override set held_until = now()")
	require.Equal(t, "sync * c0 r90 0/3 rate", heldBy(), "two values may start two jobs a second")
	require.Empty(t, f.limits(client.LimitQuery{}).Values, "the holds have ended")

	f.set("api", "", taskinfo.Override{Rate: 0.5})
	require.Equal(t, "api b c0 r0.5 0/2 rate", heldBy())

	f.hold("api", "", time.Hour)
	require.Equal(t, "api * c0 r0.5 0/3 on_hold", heldBy())
	require.Equal(t, client.TaskOnHold, f.limits(client.LimitQuery{Value: new("new")}).Values[0].Reason)
}

func TestAValueCountsItsUnreadJobs(t *testing.T) {
	f := newFixture(t)
	f.register("w", "sync", taskinfo.Limit{Concurrency: 1, By: "c"})
	f.set("sync", "1", taskinfo.Override{Rate: 5})
	bulk := taskinfo.BulkPartition("sync", 1)
	f.push(normal, bulk, "sync", `{"c":1}`)
	f.PopTasks(t, normal, `{"c":1}`)
	f.push(normal, bulk, "sync", `{"c":1}`, `{"c":1}`)
	value := func() string { return summary(&f.limits(client.LimitQuery{}).Values[0]) }
	require.Equal(t, "sync 1 c1 r5 1/2 concurrency", value())

	f.push(normal, taskinfo.ValuePartition("sync", 3), "sync", `{"c":1}`, `{"c":2}`)
	f.push(low, bulk, "sync", slices.Repeat([]string{`{"c":1}`}, 2*maxPeeked)...)
	require.Equal(t, "sync 1 c1 r5 1/2003 concurrency", value())

	f.bounds.peekBytes = 1
	require.Equal(t, "sync 1 c1 r5 1/2002+ concurrency", value())
	f.bounds.peekBytes = 0
	require.Equal(t, "sync 1 c1 r5 1/2+ concurrency", value())
}

func TestValuesArePaged(t *testing.T) {
	f := newFixture(t)
	byCustomer := taskinfo.Limit{Concurrency: 1, By: "c"}
	for _, task := range []string{"a", "b", "c"} {
		f.register(task, task, byCustomer)
		f.set(task, "", taskinfo.Override{Rate: 3})
		for value := range 4 {
			f.set(task, strconv.Itoa(value), taskinfo.Override{Concurrency: 2})
		}
	}
	f.register("c", "c")
	readAll := func(name string) (values []string, last client.LimitList) {
		for q := (client.LimitQuery{Name: name, Limit: 2}); ; q.After = last.NextAfter {
			last = f.limits(q)
			require.LessOrEqual(t, len(last.Values), 2)
			values = append(values, summaries(last)[len(last.Limits):]...)
			if !last.Truncated {
				return values, last
			}
		}
	}

	values, last := readAll("")
	slices.Sort(values)
	require.Len(t, values, 12)
	require.Len(t, slices.Compact(values), 12)
	require.Equal(t, "c * c0 r3 0/0 ", summary(&last.Limits[2].LimitUse))
	require.Empty(t, last.Limits[2].Tasks, "only overrides are left")

	values, last = readAll("b")
	require.ElementsMatch(t, []string{"b 0 c2 r3 0/0 ", "b 1 c2 r3 0/0 ", "b 2 c2 r3 0/0 ", "b 3 c2 r3 0/0 "}, values)
	require.Len(t, last.Limits, 1)

	for _, q := range []client.LimitQuery{
		{After: "x:a"}, {After: "1"}, {After: "1:a", Name: "b"}, {After: "1:a", Value: new("")},
	} {
		q.App, q.Limit = "shop", 1
		_, err := f.Limits(t.Context(), tenant, q)
		require.ErrorContains(t, err, "nextAfter")
	}
}

func TestLimitsNeedTheirTenantAllQueuesAndTheKey(t *testing.T) {
	f := newFixture(t)
	f.Configure(t, normal, map[string]any{"encryptionEnabled": true})
	limit := taskinfo.Limit{Concurrency: 1, By: "c"}
	f.register("w", "sync", limit)
	f.set("sync", `"acme"`, taskinfo.Override{Concurrency: 2})
	q := client.LimitQuery{App: "shop", Limit: 10}

	f.must(f.Limits(featuretest.Granted(t, "inspect:shop.*"), tenant, q))
	_, err := f.Limits(featuretest.Granted(t, "inspect:shop.high", "inspect:shop.normal", "consume:*"), tenant, q)
	require.Equal(t, &grant.MissingError{Grant: "inspect:shop.low"}, err)

	stranger := uuid.New()
	_, err = f.Limits(t.Context(), stranger, q)
	require.Equal(t, taskregistry.NoApp("shop"), err)
	f.declare(stranger, "shop")
	theirs := registration("w", "sync", limit)
	theirs.Tenant = stranger
	f.must(f.registry.Register(t.Context(), theirs))
	for _, value := range []*string{nil, new("acme")} {
		list, err := f.Limits(t.Context(), stranger, client.LimitQuery{App: "shop", Value: value, Limit: 10})
		require.NoError(t, err)
		require.NotContains(t, fmt.Sprint(summaries(list)), "c2")
		require.Contains(t, summaries(f.limits(client.LimitQuery{Value: value})), "sync acme c2 r0 0/0 ")
	}

	keyless := featuretest.Open(t, f.URL, nil).Env
	f.Service = New(keyless, taskregistry.New(keyless))
	require.Equal(t, []string{"sync * c1 r0 0/0 ", "sync * c2 r0 0/0 "}, summaries(f.limits(q)))
	q.Value = new("acme")
	_, err = f.Limits(t.Context(), tenant, q)
	require.ErrorContains(t, err, "--encryption-keys-file")
}

func TestOwnLimitsAreListedBeforeTheyAreShared(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Empty()).URL
	m, err := schema.OpenMigration(t.Context(), url, schema.Options{Build: "test"})
	require.NoError(t, err)
	_, err = m.Up(t.Context(), migration.SharedLimits-1)
	require.NoError(t, err)
	m.Close(t.Context())

	f := openFixture(t, url)
	require.False(t, f.env.DB.HasStep(migration.SharedLimits))
	f.register("w", "sync", taskinfo.Limit{Concurrency: 1, By: "c"})
	f.register("w2", "mail", taskinfo.Limit{Concurrency: 1})
	f.push(normal, shared, "sync", `{"c":1}`, `{"c":1}`)
	f.push(normal, shared, "mail", "1")
	f.PopTasks(t, normal, `{"c":1}`, "1")
	f.push(low, shared, "mail", "2")

	require.Len(t, f.limits(client.LimitQuery{}).Limits, 2)
	require.Equal(t, []string{"sync * c1 r0 1/1 ", "sync 1 c1 r0 1/1 concurrency"},
		summaries(f.limits(client.LimitQuery{Name: "sync", Value: new("1")})))
	require.Equal(t, client.TaskAtConcurrency, f.status("sync").Held)
	require.Empty(t, f.status("mail").Held, "each priority still counts alone")
}
