package doctor

import (
	"cmp"
	"strings"

	"waggle/internal/domain/health"
)

// connectors finds stuck outboxes, failing connectors and brokers with different files.
func connectors(f *Facts) (out []Finding) {
	var first *BrokerFacts
	for _, b := range f.Brokers {
		if b.Connectors == nil {
			continue
		}
		if first = cmp.Or(first, &b); b.Connectors.Fingerprint != first.Connectors.Fingerprint {
			out = append(out, found("connectors-differ", "%s and %s have different connectors files", first.URL, b.URL))
		}
		if refusal := b.Connectors.ReloadError; refusal != "" {
			firstError, _, _ := strings.Cut(refusal, "\n")
			out = append(out, found("connectors-not-reloaded", "%s has refused a reload: %s", b.URL, firstError))
		}
		for _, c := range b.Connectors.Connectors {
			state := health.Connector{
				Kind: c.Kind, Name: c.Name, LastError: c.LastError,
				OldestSeconds: c.OldestSeconds, FailedRows: c.FailedRows,
			}
			// All brokers see the same outbox rows, so only the first one reports them.
			if finding := state.Check(b.URL); finding != nil && (c.LastError != "" || first == &b) {
				out = append(out, shared(finding))
			}
		}
	}
	return out
}
