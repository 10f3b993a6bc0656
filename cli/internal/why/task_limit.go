package why

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"slices"
	"strings"

	"waggle/api/frontend/limittext"
	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/argument"
	"waggle/internal/domain/health"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/readable"
)

// limitReasons are those that a limit can give, the strongest first.
var limitReasons = []client.TaskHold{client.TaskOnHold, client.TaskAtConcurrency, client.TaskAtRate}

// findLimitOfJob replaces the limit that holds most jobs of a task by the one that holds the job that was asked for,
// whose values may be others. It changes nothing if the job's arguments or the app's limits cannot be read.
func (f *Facts) findLimitOfJob(ctx context.Context, cl *client.Client) {
	t := f.heldTask(f.onlyTask)
	if t == nil || t.here.HeldBy == nil || !t.hasLimitByArgument() || f.job == nil {
		return
	}
	if m := f.delivery.Message; m != nil && m.Blocker != nil {
		return // it waits for another job
	}
	details := f.job.Details
	if details == nil || details.ArgumentsOmitted {
		return
	}

	var holders []client.LimitUse
	for _, limit := range limittext.Named(t.TaskStatus) {
		query := client.LimitQuery{App: t.App, Name: limit.Name, Value: new(valueOf(details.Arguments, limit))}
		list, err := cl.Admin().Limits(ctx, query)
		if err != nil || len(list.Limits) == 0 {
			return
		}

		use := list.Limits[0].LimitUse
		if use.Reason != client.TaskOnHold && len(list.Values) > 0 {
			use = list.Values[0]
		}
		if use.Reason != "" {
			holders = append(holders, use)
		}
	}

	t.here.Held, t.here.HeldBy = "", nil
	if len(holders) > 0 {
		t.here.HeldBy = new(slices.MinFunc(holders, compareHolders))
		t.here.Held = t.here.HeldBy.Reason
	}
}

func compareHolders(a, b client.LimitUse) int {
	return cmp.Or(
		cmp.Compare(slices.Index(limitReasons, a.Reason), slices.Index(limitReasons, b.Reason)),
		b.HeldUntil.Compare(a.HeldUntil),
		cmp.Compare(perSecond(&a), perSecond(&b)),
	)
}

func perSecond(use *client.LimitUse) float64 { return use.Rate / cmp.Or(use.Per, 1) }

// valueOf returns the text of the argument by which a job is limited.
func valueOf(arguments []byte, limit taskinfo.Limit) string {
	var members map[string]jsontext.Value
	_ = json.Unmarshal(arguments, &members, jsontext.AllowDuplicateNames(true)) // any other JSON has no members

	value, isGiven := members[limit.By]
	if !isGiven {
		value = jsontext.Value(cmp.Or(limit.Default, "null"))
	}
	return string(argument.Text(value))
}

func (t *task) hasLimitByArgument() bool {
	return slices.ContainsFunc(t.Limits, func(limit client.TaskLimit) bool { return limit.By != "" })
}

// isHeldAsAWhole reports whether its hold applies to the jobs of all values.
func (t *task) isHeldAsAWhole() bool {
	use := t.here.HeldBy
	if use == nil {
		return !slices.Contains(limitReasons, t.here.Held) || !t.hasLimitByArgument()
	}
	return use.By == "" || use.Reason == client.TaskOnHold && use.Value == nil
}

// limitCause completes a sentence about a task that a limit holds.
func (t *task) limitCause() string {
	use := t.here.HeldBy
	if use == nil {
		return "is held by its limit" // brokers of 0.7.0 do not name it
	}

	limit := "the limit " + use.Name
	isOwn := use.Name == t.Task
	scope := limittext.Scope(use)
	if use.Reason == client.TaskOnHold {
		return fmt.Sprintf("waits for %s, which is on hold%s until %s", limit, scope, show.Time(use.HeldUntil))
	}

	jobs := health.Counted(use.Concurrency, "job")
	rate := limittext.RateInWords(use.Rate, use.Per)
	var cause string
	switch {
	case use.Reason == client.TaskAtConcurrency && isOwn:
		cause = fmt.Sprintf("is at its limit of %s at a time%s", jobs, scope)
	case use.Reason == client.TaskAtConcurrency:
		cause = fmt.Sprintf("is at %s of %s at a time%s", limit, jobs, scope)
	case isOwn:
		cause = fmt.Sprintf("is limited to %s%s", rate, scope)
	default:
		cause = fmt.Sprintf("is limited to %s%s by %s", rate, scope, limit)
	}

	if limittext.IsOverridden(use) {
		cause += " (an override of " + limittext.Numbers(use.Declared, use.Per) + ")"
	}
	return cause
}

// limitDetails returns further sentences about the limit that holds a task, each after a space.
func (t *task) limitDetails() (text string) {
	use := t.here.HeldBy
	if use == nil {
		return ""
	}

	if use.Value != nil {
		text = fmt.Sprintf(" That value has %s in the app.", health.Counted(use.Held, "queued job"))
	}
	switch {
	case use.Reason == client.TaskAtConcurrency && use.Running > t.Running:
		text += " Other tasks that share the limit use places of it."
	case use.Reason == client.TaskAtConcurrency && use.Running > t.here.Running:
		text += " Jobs of other priorities or tasks use places of the limit."
	case use.Reason == client.TaskAtRate && use.By == "":
		jobs := "them"
		if use.Held > t.here.Queued {
			jobs = fmt.Sprintf("the limit's %d queued jobs of all tasks and priorities", use.Held)
		}
		needed := timeAtRate(float64(use.Held), perSecond(use))
		text += fmt.Sprintf(" Delivering %s takes about %s.", jobs, readable.Seconds(needed))
	}
	return text
}

func (f *Facts) limitRemedy(t *task) string {
	lead := "The jobs start as the limit allows, and more workers do not help. "
	if t.here.Held == client.TaskAtRate {
		lead = "The jobs start as the rate allows. If they start more slowly, the workers are busy. "
	}

	use := t.here.HeldBy
	if use == nil {
		const remedy = "To raise the limit, change it in the task's code and restart a worker."
		return lead + remedy
	}

	target, value := []string{t.App + "." + use.Name}, ""
	switch {
	case use.Value == nil:
	case strings.Contains(*use.Value, "`"): // it would end the command
		value = "--for VALUE"
	default:
		value = flagWith("--for", *use.Value)
	}
	if use.Reason == client.TaskOnHold {
		return "The jobs start when the hold ends. `" + f.command("limit reset", target, value) +
			"` ends it now, and also removes an override."
	}

	number := "--rate R"
	if use.Reason == client.TaskAtConcurrency {
		number = "--concurrency N"
	}
	remedy := "To raise the limit, run `" + f.command("limit set", target, value, number) + "`. `" +
		f.command("limit list", []string{t.App}) + "` shows its use."
	return lead + remedy
}
