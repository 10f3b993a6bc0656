// Package limittext words the limits of tasks, so that the dashboard and the commands agree.
package limittext

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/readable"
)

// units has the names of the usual periods of a rate, by their seconds.
var units = map[float64]struct{ short, long string }{
	1: {"s", "second"}, 60: {"min", "minute"}, 3600: {"h", "hour"}, 86_400: {"d", "day"},
}

// Rate returns a text such as "2/s" or "5/10s". per is in seconds, and 0 stands for 1.
func Rate(rate, per float64) string {
	return decimal(rate) + "/" + cmp.Or(units[cmp.Or(per, 1)].short, period(per))
}

// RateInWords is Rate for a sentence.
func RateInWords(rate, per float64) string {
	return decimal(rate) + " per " + cmp.Or(units[cmp.Or(per, 1)].long, period(per))
}

func decimal(number float64) string { return strconv.FormatFloat(number, 'f', -1, 64) }

func period(seconds float64) string {
	return readable.Duration(time.Duration(seconds * float64(time.Second)))
}

// Numbers returns a text such as "3 at a time and 2/s".
func Numbers(numbers client.LimitOverride, per float64) string {
	var parts []string
	if numbers.Concurrency > 0 {
		parts = append(parts, strconv.Itoa(numbers.Concurrency)+" at a time")
	}
	if numbers.Rate > 0 {
		parts = append(parts, Rate(numbers.Rate, per))
	}
	return strings.Join(parts, " and ")
}

// Declared returns a text such as "3 at a time per customer", or "ocr-api (2/s)" for a named limit.
func Declared(limit client.TaskLimit) string {
	text := Numbers(client.LimitOverride{Concurrency: limit.Concurrency, Rate: limit.Rate}, limit.Per)
	if limit.By != "" {
		text += " per " + limit.By
	}
	if limit.Name == "" {
		return text
	}
	return limit.Name + " (" + text + ")"
}

// Quote marks a value as a user's text, and shows its invisible characters. Backticks are left to mark commands.
func Quote(value string) string { return strings.ReplaceAll(strconv.Quote(value), "`", `\x60`) }

// IsOverridden reports whether other numbers than the declared ones apply.
func IsOverridden(use *client.LimitUse) bool {
	return use.Declared != client.LimitOverride{Concurrency: use.Concurrency, Rate: use.Rate}
}

// Scope returns ` for customer "acme"`, " for each customer" if the value is unknown, or nothing without an argument.
func Scope(use *client.LimitUse) string {
	switch {
	case use.Value != nil:
		return " for " + cmp.Or(use.By, "the value") + " " + Quote(*use.Value)
	case use.By != "":
		return " for each " + use.By
	}
	return ""
}

// Holder says which limit holds the jobs of a task, as in `ocr-api: 5 at a time for customer "acme"`.
func Holder(use *client.LimitUse) string {
	if use.Reason == client.TaskOnHold {
		return use.Name + ": on hold" + Scope(use) + " until " + use.HeldUntil.UTC().Format(time.RFC3339)
	}

	binding := client.LimitOverride{Rate: use.Rate}
	if use.Reason == client.TaskAtConcurrency {
		binding = client.LimitOverride{Concurrency: use.Concurrency}
	}
	text := use.Name + ": " + Numbers(binding, use.Per) + Scope(use)
	if IsOverridden(use) {
		text += ", with an override"
	}
	return text
}

// Named returns the names and arguments of a task's limits. Its own are called TASK, TASK#2 and so on.
func Named(task *client.TaskStatus) taskinfo.Limits {
	var limits taskinfo.Limits
	for _, limit := range task.Limits {
		limits = append(limits, taskinfo.Limit{Name: limit.Name, By: limit.By, Default: string(limit.Default)})
	}
	return limits.Named(task.Task)
}
