package dashboard

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"waggle/api/frontend/limittext"
	"waggle/client"
)

// maxAppsWithLimits bounds the tables of limits on one page, because each costs a survey of its app.
const maxAppsWithLimits = 5

func limitsHref(app string) string { return href("limits", "app", app) }

// limits is the page of an app's limits, with all their overrides and holds.
func (v *visit) limits() {
	app := v.param("app")
	if app == "" {
		v.ok(refuse(http.StatusBadRequest, "Select an app on the Tasks page."))
		return
	}

	v.Title = "Limits of app " + visible(app)
	v.Filters = append(v.Filters, field{Name: "app", Type: "hidden", Value: app})
	list, err := v.listLimits(app, "name", v.filter("name", "Limit"), "value", v.filter("value", "Value"),
		"after", v.param("after"))
	if !v.ok(err) {
		return
	}

	v.Subtitle = "Change them with waggle limit set and waggle limit reset" + v.lagNote
	s := v.limitTable("Limits, overrides and holds", list).orElse("No limits found.", "")
	v.nextAfter(s, list.Truncated, list.NextAfter)
}

func (v *visit) listLimits(app string, query ...string) (client.LimitList, error) {
	query = append(query, "app", app, "limit", strconv.Itoa(pageSize))
	return getLag[client.LimitList](v, "tasks/limits", query...)
}

// appLimits adds the limits of an app with their first values, unless the user may inspect only some of its queues.
func (v *visit) appLimits(app string) {
	list, err := v.listLimits(app)
	if errors.Is(err, client.ErrNotFound) || !v.permitted(err) {
		return
	}

	s := v.limitTable("Limits of app "+visible(app), list)
	if list.Truncated {
		s.Links = []cell{link("All values", limitsHref(app))}
	}
}

func (v *visit) limitTable(title string, list client.LimitList) *section {
	s := v.section(title,
		"Limit", "Value", "#Rate", "#Concurrency", "#Running", "#Held", "Overrides", "On hold until", "Tasks")

	values := map[string][][]cell{}
	for i := range list.Values {
		use := &list.Values[i]
		value := text("(no encryption key)")
		if use.Value != nil {
			value = cell{Text: limittext.Quote(shorten(*use.Value, 200)), Class: "mono"}
		}
		values[use.Name] = append(values[use.Name], limitRow(use, value, ""))
	}

	for i := range list.Limits {
		limit := &list.Limits[i]
		value := text(choose(limit.By == "", "", "each "+visible(limit.By)))
		tasks := choose(len(limit.Tasks) == 0, "None has this limit", strings.Join(limit.Tasks, ", "))
		s.add(limitRow(&limit.LimitUse, value, tasks)...)

		slices.SortFunc(values[limit.Name], func(a, b []cell) int { return strings.Compare(a[1].Text, b[1].Text) })
		s.Rows = append(s.Rows, values[limit.Name]...)
	}

	for _, column := range []string{"Value", "Overrides", "On hold until"} {
		s.omitIfEmpty(column)
	}
	return s
}

func limitRow(use *client.LimitUse, value cell, tasks string) []cell {
	none := cell{Text: text("").Text, Class: "number"}
	rate := choose(use.Rate == 0, none, cell{Text: limittext.Rate(use.Rate, use.Per), Class: "number"})
	concurrency := choose(use.Concurrency == 0, none, number(use.Concurrency))
	overridden := choose(use.Override == client.LimitOverride{}, "", limittext.Numbers(use.Declared, use.Per))

	return []cell{
		text(visible(use.Name)), value, rate, concurrency, number(use.Running),
		countOrMore(use.Held, use.HeldIsMinimum), text(overridden), moment(&use.HeldUntil), text(visible(tasks)),
	}
}

// limitsText describes the declared limits of a task.
func limitsText(t *client.TaskStatus) string {
	var parts []string
	for _, limit := range t.Limits {
		parts = append(parts, limittext.Declared(limit))
	}
	return visible(strings.Join(parts, "; "))
}

// holderText names the limit that holds the jobs, if one does.
func holderText(b *client.TaskBacklog) cell {
	if b.HeldBy == nil {
		return text("")
	}
	return text(visible(limittext.Holder(b.HeldBy)))
}
