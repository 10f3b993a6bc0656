package outbox_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/feature/outbox/store"
)

func TestHeadersAtTheLimitSurviveReplays(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	const limit = 16 << 10

	for _, columnType := range []string{"jsonb", "json", "text"} {
		f.exec(fmt.Sprintf(`delete from outbox;
			alter table outbox alter headers drop default, alter headers drop not null,
				alter headers type %[1]s using headers::text::%[1]s;
			insert into outbox (topic, key, payload, headers)
			values ('q', 'k', '1', null), ('q', 'k', '2', json_build_object('h', repeat('<', %[2]d))::text::%[1]s),
				('q', 'k', '3', json_build_object('h', repeat('<', %[2]d + 1))::text::%[1]s)`,
			columnType, limit-len("h")))
		_, err := f.relay.Table.Own.Check(t.Context())
		require.NoError(t, err)
		f.newTerm()
		require.Equal(t, []string{"1", "2"}, f.poll(), columnType)

		for range 2 {
			require.EqualValues(t, 2, f.replay(replayOfAll()).Replayed, columnType)
			require.Equal(t, []string{"1", "2"}, f.poll(), columnType)
		}
	}
}

func TestATransformDoesNotSeeTheMarkOfAReplay(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	returnVariables := func(string, connector.Limits) (connector.Program, error) {
		return func(_ context.Context, _, variables []byte) ([]byte, error) { return variables, nil }, nil
	}
	path := filepath.Join(t.TempDir(), "connectors.yaml")
	const text = "outboxes: {app: {routes: [{topicPattern: q, queues: [q], transform: $headers}]}}"
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	file, errs := connector.Load(path, os.Getenv, connector.WithCompiler(returnVariables))
	require.Empty(t, errs)
	f.relay.Config.Routes = file.Outboxes["app"].Routes
	f.newTerm()

	f.exec(`insert into outbox (topic, payload, state, headers) values ('q', '1', 'sent', '{"own":"kept"}')`)
	f.replay(replayOfAll())

	payloads := f.poll()
	require.Len(t, payloads, 1)
	require.Contains(t, payloads[0], "kept")
	require.NotContains(t, payloads[0], store.ReplayHeader)
}
