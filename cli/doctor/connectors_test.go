package doctor

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"waggle/feature/connector"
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

func TestARefusedReloadIsReported(t *testing.T) {
	t.Parallel()
	requests := make(chan os.Signal)
	load := func() (*connector.File, error) { return nil, errors.New("the first error\nthe second error") }
	urls := startBrokers(t, pgtest.New(t, pgtest.Finalized()).URL, func(c *node.Config) {
		c.ConnectorReload = node.ConnectorReload{Requests: requests, Load: load}
	})

	requests <- syscall.SIGHUP
	requests <- syscall.SIGHUP // taken once the first has been served
	saying(t, Config{URLs: urls}, "connectors-not-reloaded", "has refused a reload: the first error")
}
