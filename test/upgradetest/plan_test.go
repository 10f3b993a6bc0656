package upgradetest

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/upgrade"
	"waggle/internal/testkit"
)

func stepNames(plan upgrade.Plan) (names []string) {
	for _, step := range plan.Steps {
		names = append(names, step.Name)
	}
	return names
}

// register makes a broker of an earlier release look live.
func (s *site) register(name, version string, knows int) {
	s.sql(fmt.Sprintf(`insert into waggle.broker values (gen_random_uuid(), '%s', '%s', '', '', 10, %d, 4, 1, 2,
		false, now(), now() + interval '1 second')`, name, version, knows))
}

// contents returns a digest of the rows of all tables.
func (s *site) contents() (digest string) {
	const query = `select md5(string_agg(
		query_to_xml(format('select * from waggle.%I', tablename), true, false, '')::text,
		'' order by tablename)) from pg_tables where schemaname = 'waggle'`
	require.NoError(s, s.conn.QueryRow(s.Context(), query).Scan(&digest))
	return digest
}

func TestThePlanFollowsAnUpgrade(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	require.Equal(t, []string{"start"}, stepNames(s.plan()))
	require.False(t, s.holds("to_regnamespace('waggle') is not null"))

	s.run("migrate", "up", "--target-version", "20")
	s.register("a", "0.6.0", 27)
	s.register("b", "0.6.0", 27)
	plan := s.plan()
	require.Equal(t, []string{"backup", "replace", "finalize"}, stepNames(plan))
	require.False(t, plan.Rollback || plan.Downtime)
	require.Contains(t, find(plan.Warnings, "lock-out").Text, "locks out releases before 0.6.0")
	require.Contains(t, plan.Steps[1].Text, "a, b. The first one applies migrations 21 to 28")
	require.Regexp(t, "locks out releases before 0.8.0.*steps", plan.Steps[2].Text)

	partly := s.plan("--to", "0.7")
	require.Contains(t, partly.Steps[1].Text, "applies migrations 21 to 22")
	require.Equal(t, "waggle migrate finalize --target-version 32", strings.Join(partly.Steps[2].Command, " "))

	s.start("")
	s.sql("delete from waggle.broker where name = 'a'")
	require.Equal(t, []string{"replace", "finalize"}, stepNames(s.plan()))
	page := func() string { return testkit.Call(t, "GET", s.broker.URL+"/ui/cluster", "").Body }
	require.Regexp(t, "mixed versions(.|\n)*one at a time: b", page())
	back := s.plan("--to", "0.6.0", "--rolling")
	require.True(t, back.Rollback)
	require.Equal(t, []string{"replace"}, stepNames(back))

	s.sql("delete from waggle.broker where name = 'b'")
	require.Contains(t, page(), "not finalized")
	s.run(s.plan().Steps[0].Command[1:]...)
	require.Contains(t, s.run("migrate", "plan"), "nothing is left to do")
	require.Contains(t, page(), "up to date")

	back = s.plan("--to", "0.6.0")
	require.Equal(t, []string{"backup", "stop", "down", "start"}, stepNames(back))
	require.Contains(t, back.Loses, "The figures and workers of tasks")
	require.Equal(t, []string{"downtime"}, names(s.plan("--to", "0.6.0", "--rolling").Obstacles))
	require.Contains(t, s.plan("--to", "0.7.0").Loses, "The messages that jobs have not received")

	s.stop()
	s.run(back.Steps[2].Command[1:]...)
	require.Equal(t, []string{"hold"}, names(s.plan().Obstacles))
}

func TestThePlanNamesAllObstaclesAndChangesNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	withTenants := append([]string{"WAGGLE_JWT_TENANT_CLAIM=tenant"}, withTokens...)
	s.token = testkit.SignToken(t, jwtSecret, "admin", "*")
	s.start("", withTenants...)
	operator := s.token
	s.token = testkit.SignToken(t, jwtSecret, "admin", uuid.NewString())
	s.call("POST", "tasks/declare", `{"app":"shop"}`)
	for number := range 22 {
		s.run("task", "pause", fmt.Sprint("shop.resize", number))
	}
	s.token = operator
	s.stop()

	before := s.contents()
	got := s.try(testkit.Program(t), "migrate", "plan", "--to", "0.6.0")
	plan := s.plan("--to", "0.6.0")
	require.Equal(t, before, s.contents())
	require.Equal(t, 1, got.code)
	require.Contains(t, got.stderr, "resolve 1 obstacle")
	require.Equal(t, []string{"task-limits"}, names(plan.Obstacles))
	require.Equal(t, 2, plan.Obstacles[0].More)

	// The printed commands work in a shell.
	s.start("", withTenants...)
	got = s.try(testkit.Program(t), "migrate", "plan", "--to", "0.6.0")
	for line := range strings.Lines(got.stdout) {
		command, isCommand := strings.CutPrefix(strings.TrimSpace(line), "$ waggle ")
		if isCommand && strings.Contains(command, "resume") {
			require.Contains(t, command, "--url "+s.broker.URL)
			shell := exec.CommandContext(t.Context(), "sh", "-c", `"$0" `+command, testkit.Program(t))
			shell.Env = []string{"WAGGLE_TOKEN=" + s.token}
			output, err := shell.CombinedOutput()
			require.NoError(t, err, "%s: %s", command, output)
		}
	}
	require.Len(t, s.plan("--to", "0.6.0").Obstacles[0].Items, 2)

	for _, release := range []string{"9.9.0", "0.5.0", "latest", "5"} {
		got := s.try(testkit.Program(t), "migrate", "plan", "--to", release)
		require.Equal(t, 2, got.code)
		require.Contains(t, got.stderr, "choose one of 0.6.0, ")
	}
}

func TestThePlanChecksPrivileges(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.run("migrate", "up", "--target-version", "20")
	role := "broker_" + strings.ReplaceAll(uuid.NewString(), "-", "")
	s.database.Administer(t, fmt.Sprintf(`create role %s login password 'secret'; grant usage on schema waggle to %[1]s;
		grant select, insert, update, delete on all tables in schema waggle to %[1]s`, role))

	address, err := url.Parse(s.database.URL)
	require.NoError(t, err)
	address.User = url.UserPassword(role, "secret")
	plan := s.plan("--database-url", address.String())
	require.Equal(t, []string{"privileges", "privileges"}, names(plan.Obstacles))
	require.Contains(t, plan.Obstacles[1].Items[0].Text, role)
	require.Len(t, s.plan().Obstacles, 1, "the owner may migrate, and still learns of the other role")

	_, statements, _ := strings.Cut(plan.Obstacles[1].Remedy, "`")
	s.sql(strings.ReplaceAll(strings.TrimSuffix(statements, "`"), "ROLE", role))
	s.run(plan.Obstacles[0].Items[0].Commands[0][1:]...)
	plan = s.plan("--database-url", address.String())
	require.Empty(t, plan.Obstacles)
	require.Contains(t, plan.Steps[len(plan.Steps)-1].Text, "finalize as the role")
}

func TestThePlanNamesWorkersSpoolsAndLockOuts(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.run("migrate", "up", "--target-version", "28")
	s.start("")
	s.stop()
	s.register("b", "0.6.0", 27)
	s.register("c", "0.7.0", 32)
	s.sql(`insert into waggle.group_worker
		select 1, row_number() over (), now(), now(), now() + interval '1 hour', 'g', '', 'host', client, ''
		from unnest('{waggle-python, waggle-go/0.8.0, curl/8}'::text[]) client;
		insert into waggle.setting (name, value) select 'spooldir:' || gen_random_uuid(), jsonb_build_object(
			'broker', 'gone', 'path', '/spool', 'startId', gen_random_uuid(), 'cluster', cluster_id)
		from waggle.installation`)

	plan := s.plan()
	require.Empty(t, plan.Obstacles)
	require.Equal(t, []upgrade.Item{{Text: `1 worker on "waggle-python" of 0.6.0 or earlier, as at "host"`}},
		find(plan.Warnings, "workers").Items)
	require.Contains(t, find(plan.Warnings, "spools").Items[0].Text, "orphaned")

	back := s.plan("--to", "0.6.0")
	require.Len(t, find(back.Warnings, "workers").Items, 1)
	require.Equal(t, []string{"spools"}, names(back.Obstacles))

	s.sql("update waggle.gate set system_floor = 26")
	s.register("a", "0.5.0", 26)
	require.Equal(t, `broker "a" runs 0.5.0`, find(s.plan().Obstacles, "lock-out").Items[0].Text)

	s.sql("update waggle.gate set system_floor = 99")
	plan = s.plan("--to", "0.6.0")
	require.Equal(t, []string{"schema"}, names(plan.Obstacles))
	require.Empty(t, plan.Steps)
}

func TestThePlansCommandsNameTheInstallation(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.run("migrate", "up", "--schema", "shop")

	s.run("migrate", "up")

	plan := s.plan("--schema", "shop", "--to", "0.6.0")
	s.run(plan.Steps[1].Command[1:]...)
	require.True(t, s.holds("max(version) = 27 from shop.schema_step"))
	require.True(t, s.holds("max(version) > 27 from waggle.schema_step"))
}

// fakeDocker runs the program that a container or an image is named after.
const fakeDocker = `#!/bin/sh
case $1 in
exec) program=$2; shift 3 ;;
run) program=$3; shift 3 ;;
compose) program=$WAGGLE_IMAGE; shift 6 ;;
esac
exec "$program" "$@"
`

func TestTheComposeRollPlansWithTheLaterRelease(t *testing.T) {
	t.Run("0.6.0", func(t *testing.T) {
		previous, own := buildOf(t, "0.6.0"), testkit.Program(t)
		s := newSite(t)
		folder := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(folder, "docker"), []byte(fakeDocker), 0o700))
		plan := func(image string, containers ...string) (string, error) {
			arguments := append([]string{image}, containers...)
			script := exec.CommandContext(t.Context(), testkit.Path(t, "deploy/compose/plan.sh"), arguments...)
			script.Env = []string{
				"PATH=" + folder + ":" + os.Getenv("PATH"),
				"COMPOSE=docker compose", "WAGGLE_IMAGE=" + image, "WAGGLE_DATABASE_URL=" + s.database.URL,
			}
			output, err := script.CombinedOutput()
			return string(output), err
		}

		s.start(previous)
		output, err := plan(own, previous)
		require.NoError(t, err, output)
		require.Contains(t, output, "Upgrade to ")
		output, err = plan(previous, previous)
		require.NoError(t, err, output)
		require.Contains(t, output, "there is no plan")

		s.start("")
		output, err = plan(previous, previous, own)
		require.NoError(t, err, output)
		require.Contains(t, output, "Rollback to 0.6.0, without downtime")

		s.run("migrate", "finalize")
		output, err = plan(previous, own)
		require.Error(t, err, output)
		require.Contains(t, output, "nothing was replaced")
	})
}
