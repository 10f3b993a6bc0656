package schema_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// openAt returns a database that a release with this last migration has created.
func openAt(t *testing.T, version int) *migrating {
	m := &migrating{T: t, db: pgtest.New(t, pgtest.Empty()), options: schema.Options{Build: "test"}}
	m.m = m.open()
	m.up(version)
	return m
}

func TestAnEarlierSchemaIsMigratedOnlyWithoutEarlierBrokers(t *testing.T) {
	t.Parallel()
	methods := map[string]func(*migrating) (refusal string){
		"start": func(m *migrating) string {
			if _, err := schema.Apply(m.Context(), m.db.URL, m.options); err != nil {
				require.ErrorAs(m, err, new(*schema.BlockedError))
				require.ErrorContains(m, err, "stop them, or first upgrade them to 0.7.0")
				return err.Error()
			}
			return ""
		},
		"script": func(m *migrating) string {
			if output, err := m.psql(strings.Repeat(m.script(), 2)); err != nil {
				return output
			}
			return ""
		},
	}

	for _, version := range []int{10, 22, schema.BuildNeeds - 1} {
		for name, migrate := range methods {
			t.Run(numbered(version)+"/"+name, func(t *testing.T) {
				t.Parallel()
				m := openAt(t, version)
				m.register("earlier", 10, schema.BuildNeeds-1, time.Second)
				m.register("supported", 10, schema.BuildNeeds, time.Second)
				before := m.status().Database

				refusal := migrate(m)
				require.Contains(t, refusal, "earlier (version 0.9.9")
				require.NotContains(t, refusal, "supported")
				require.Equal(t, before, m.status().Database)

				execute(t, open(t, m.db.URL),
					"update waggle.broker set seen_at = now() - interval '1 minute' where name = 'earlier'")
				require.Empty(t, migrate(m))
				m.requireVersion(schema.BuildStarts, schema.BuildNeeds)
				differences, err := m.m.Check(t.Context())
				require.NoError(t, err)
				require.Empty(t, differences)
			})
		}
	}
}

func TestAHoldKeepsAnEarlierSchemaUntilUp(t *testing.T) {
	t.Parallel()
	m := openAt(t, 20)
	execute(t, open(t, m.db.URL), "insert into waggle.setting (name, value) values ('schema_hold', '20')")

	m.start()
	require.Equal(t, 20, m.status().Database.Current)
	require.Equal(t, 16, m.status().Database.Floor)

	m.up(0)
	m.requireVersion(schema.BuildStarts, schema.BuildNeeds)
}

func TestLockOutEarlierRaisesOnlyAFloorThatItsStepAllows(t *testing.T) {
	t.Parallel()
	m := openAt(t, schema.BuildNeeds-1)
	conn := open(t, m.db.URL)
	require.NoError(t, schema.LockOutEarlier(t.Context(), conn))
	m.requireVersion(schema.BuildNeeds-1, schema.BuildNeeds-1)

	m.start()
	execute(t, conn, "update waggle.gate set system_floor = $1", schema.BuildNeeds-1)
	m.register("earlier", 10, schema.BuildNeeds-1, time.Second)
	require.ErrorContains(t, schema.LockOutEarlier(t.Context(), conn), schema.CodeOutsideWindow)
	m.requireVersion(schema.BuildStarts, schema.BuildNeeds-1)

	execute(t, conn, "update waggle.broker set left_at = now()")
	require.NoError(t, schema.LockOutEarlier(t.Context(), conn))
	m.requireVersion(schema.BuildStarts, schema.BuildNeeds)

	_, err := m.m.Finalize(t.Context(), 0, false)
	require.NoError(t, err)
	require.NoError(t, schema.LockOutEarlier(t.Context(), conn))
	m.requireVersion(last, lastFloor)
}

func TestARollbackKeepsEarlierReleasesLockedOut(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	_, err := m.Down(t.Context(), schema.BuildNeeds)
	require.NoError(t, err)
	require.Equal(t, schema.BuildNeeds, one[int](t, open(t, db.URL), "select system_floor from waggle.gate"))
}
