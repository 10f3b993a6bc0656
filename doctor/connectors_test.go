package doctor

import (
	"testing"

	"waggle/internal/feature/connector"
	"waggle/node"
	"waggle/pg/pgtest"
)

func TestConnectorProblemsAreReported(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	database.Administer(t, `insert into waggle.outbox (topic, payload, created_at) values ('q', '1', now() - interval '1 hour')`)
	with := func(fingerprint string) func(*node.Config) {
		return func(c *node.Config) { c.NeverLead, c.Connectors = true, &connector.File{Fingerprint: fingerprint} }
	}
	config := Config{URLs: startBrokers(t, database.URL, with("a"), with("b"))}
	saying(t, config, "connectors-differ", "different connectors files")
	saying(t, config, "connector-stuck", "has waited 36")
}
