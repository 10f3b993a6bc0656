package dashboard

import (
	"cmp"
	"strings"

	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/queuesize"
	"waggle/internal/storage/objectref"
)

func queueSize(q *client.QueueSummary) cell {
	usage := queuesize.Usage(q.StoredBytes, q.MaxBytes)
	return cell{Text: usage + queuesize.TieredNote(q.TieredBytes), Class: "number"}
}

// showWarnings lists the options or settings that have no effect.
func (v *visit) showWarnings(warnings []string) {
	if len(warnings) == 0 {
		return
	}

	s := v.section("Check these settings", "Warning", "What to do")
	for _, warning := range warnings {
		problem, remedy, _ := strings.Cut(warning, ": ")
		s.add(text(problem), text(remedy))
	}
}

// showSize adds a queue's size, its retention, and what keeps it from shrinking.
func (v *visit) showSize(queue string) {
	const title = "Size and retention"
	report, err := v.client.QueueSize(v.ctx, queue)
	if err != nil {
		v.section(title).orElse("The size could not be read.", "")
		return
	}

	usage := queuesize.Usage(report.StoredBytes, report.Policy.MaxBytes)
	v.Stats = append(v.Stats, stat{choose(report.Full, "Size: full", "Size"), queuesize.Format(report.StoredBytes)})
	dated := title + ": the figures are " + v.statisticsAge()
	v.section(dated, "Size", "At the limit", "Retention", "#Stored messages", "#Removed unconsumed, last day").add(
		text(usage), limitState(&report), text(retentionText(report.Policy)),
		number(report.Messages), number(report.EvictedLastDay))

	findings := health.Size{Report: &report}.Check()
	if len(findings) == 0 {
		return
	}
	s := v.section("Why is it this large?", "Finding", "What to do")
	for _, finding := range findings {
		s.add(prose(finding.Summary), prose(finding.Remedy))
	}
}

func limitState(report *client.QueueSize) cell {
	switch {
	case report.Full:
		return badge("full: sends fail", "bad")
	case report.NearlyFull():
		return badge("sends will soon fail", "warn")
	case report.Policy.Rejects():
		return text("Sends fail")
	case report.Policy.Drops():
		return text("The oldest messages are dropped")
	}
	return text("No limit")
}

func retentionText(p queuesize.Policy) string {
	var rules []string
	add := func(applies bool, what string, age int) {
		if applies && age > 0 {
			rules = append(rules, what+" after "+seconds(float64(age)).Text)
		}
	}
	add(p.WaitsForGroups(), "consumed messages", p.CompletedRetentionSeconds)
	add(p.RetentionEnabled, "all messages", p.RetentionSeconds)
	add(true, "waiting messages", p.MaxWaitTimeSeconds)
	if p.Compaction {
		rules = append(rules, "superseded messages")
	}

	if len(rules) == 0 {
		return "Off: consumed messages stay"
	}
	return "Deletes " + strings.Join(rules, ", ")
}

// adaptSizeField lets the form take a size with a unit, and offers the values of storage and whenFull.
func adaptSizeField(f *field, value any) {
	switch f.Label {
	case "maxBytes":
		limit, _ := value.(float64)
		f.Type, f.Value = "", choose(limit == 0, "0", queuesize.Exact(int64(limit)))
	case "storage":
		f.Choices = []string{objectref.StorageDatabase, objectref.StorageTiered, objectref.StorageDirect}
		f.Value = cmp.Or(f.Value, objectref.StorageDatabase)
	case "whenFull":
		f.Choices, f.Value = []string{queuesize.Reject, queuesize.DropOldest}, cmp.Or(f.Value, queuesize.Reject)
	}
}
