package dashboard

import (
	"strings"

	"waggle/client"
	"waggle/internal/domain/health"
)

// checkConnector returns nil if the connector works.
func checkConnector(c client.Connector) *health.Finding {
	state := health.Connector{
		Kind: c.Kind, Name: c.Name, LastError: c.LastError, OldestSeconds: c.OldestSeconds, FailedRows: c.FailedRows,
	}
	return state.Check("this broker")
}

func (v *visit) connectors() {
	list, err := v.client.Admin().Connectors(v.ctx)
	v.ok(err)
	if list.ReloadError != "" {
		refused := v.section("The last reload was refused: this broker uses its earlier file", "Error")
		for line := range strings.SplitSeq(list.ReloadError, "\n") {
			refused.add(text(line))
		}
	}

	outboxes := v.section("Outboxes", "Name", "Table", "State", "#Oldest row", "#Failed rows", "Last error")
	others := v.section("Sources and destinations on this broker",
		"Name", "Type", "Queue or table", "State", "#Messages", "#Duplicates", "#Filtered", "Last error").
		orElse("None is configured. List them in a file:", "waggle serve --connectors connectors.yml")
	for _, c := range list.Connectors {
		state := choose(checkConnector(c) != nil, badge("needs attention", "bad"), badge("ok", "good"))
		if c.Kind != "outbox" {
			duplicates := choose(c.Kind == "source", number(c.Duplicates), text(""))
			filtered := choose(c.Kind == "source", number(c.Filtered), text(""))
			others.add(text(c.Name), text(c.Type+" "+c.Kind), text(c.Target), state,
				number(c.Messages), duplicates, filtered, prose(c.LastError))
			continue
		}

		outboxes.add(text(c.Name), text(c.Target), state, seconds(c.OldestSeconds), number(c.FailedRows),
			prose(c.LastError))
		if c.FailedRows > 0 {
			v.failedRows(c.Name)
		}
	}
}

func (v *visit) failedRows(outbox string) {
	rows, err := v.client.Admin().FailedOutboxRows(v.ctx, outbox)
	if !v.permitted(err) {
		return
	}
	s := v.section("Failed rows of "+outbox, "ID", "Topic", "Error")
	s.Links = []cell{v.button("retry-outbox", "name", outbox)}
	for _, r := range paged(v, s, rows) {
		s.add(text(r.ID), text(r.Topic), prose(r.Error))
	}
}
