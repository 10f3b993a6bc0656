package cli

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/cli/codes"
	"waggle/engine"
	"waggle/internal/domain/health"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/node"
	"waggle/pg/pgtest"
)

const remedyTenant = "11111111-1111-1111-1111-111111111111"

var suggestedCommand = regexp.MustCompile("`waggle ([^`]+)`")

// operator works on the group g of one queue, as a tenant other than the default one.
type operator struct {
	*testing.T
	url, queue string
}

// run runs a command whose last argument is the queue.
func (o operator) run(stdin, command string) string {
	o.Helper()
	args := append(strings.Fields(command), "--url", o.url, "--tenant", remedyTenant, "--", o.queue)
	got := run(o.T, stdin, args...)
	requireCode(o.T, ExitDone, got)
	return got.stdout
}

func (o operator) ack(popped, status string) {
	o.Helper()
	requireCode(o.T, ExitDone, run(o.T, popped, "ack", "--status", status, "--url", o.url, "--tenant", remedyTenant))
}

// suggestions returns the commands that `waggle why` gives for a reason, once it reports that reason.
func (o operator) suggestions(reason string) []string {
	o.Helper()
	for range testkit.Polls(testkit.Timeout, 20*time.Millisecond) {
		var answer struct{ Reasons []Reason }
		require.NoError(o, json.Unmarshal([]byte(o.run("", "why --json --group g")), &answer))
		if at := slices.IndexFunc(answer.Reasons, func(r Reason) bool { return r.Name == reason }); at >= 0 {
			return commandsIn(answer.Reasons[at].Remedy)
		}
	}
	require.FailNow(o, "the reason is not reported", reason)
	return nil
}

// follow runs commands exactly as they were suggested.
func (o operator) follow(commands ...string) {
	o.Helper()
	require.NotEmpty(o, commands)
	for _, command := range commands {
		require.Contains(o, command, "--url "+o.url) // otherwise it would go to the default address
		requireCode(o.T, ExitDone, run(o.T, "", strings.Fields(command)...))
	}
}

// complete fills in the placeholders of a catalog's command.
func (o operator) complete(command string) string {
	command = strings.NewReplacer("QUEUE", o.queue, "GROUP", "g").Replace(command)
	return command + " --url " + o.url + " --tenant " + remedyTenant
}

func commandsIn(remedy string) (commands []string) {
	for _, match := range suggestedCommand.FindAllStringSubmatch(remedy, -1) {
		commands = append(commands, match[1])
	}
	return commands
}

func TestRemediesWorkAsWritten(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	db := pgtest.New(t, pgtest.Finalized())
	e, err := engine.Open(t.Context(), engine.Config{
		DatabaseURL: db.URL,
		Logger:      slog.New(slog.DiscardHandler),
		Configure:   func(c *node.Config) { c.NeverLead, c.Tenancy, c.TrustedProxy = true, true, true },
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close(context.WithoutCancel(t.Context()))) }()
	server := httptest.NewServer(e.Handler())
	defer server.Close()

	const popAll = "pop --group g --from all --batch 10 --ack --data-only"
	withMessages := func(t *testing.T, queue string) operator {
		o := operator{t, server.URL, queue}
		o.run("1\n2\n", "push")
		return o
	}

	for _, queue := range []string{"plain", "-dashed"} {
		t.Run("why "+queue, func(t *testing.T) {
			o := withMessages(t, queue)
			popped := o.run("", "pop --group g --from all --batch 1")
			o.ack(popped, "dlq")
			o.run("", "queue pause")
			o.follow("group configure g --paused --queue=" + queue + " --url " + o.url + " --tenant " + remedyTenant)
			require.Empty(t, o.run("", popAll))

			o.follow(o.suggestions("queue_paused")...)
			o.follow(o.suggestions("group_paused")...)
			require.Equal(t, "2\n", o.run("", popAll))

			o.follow(o.suggestions("dead_lettered")...)
			require.Equal(t, "1\n", o.run("", popAll))

			o.follow(o.suggestions("consumed")...)
			require.Equal(t, "1\n2\n", o.run("", popAll))
		})
	}

	t.Run("idle consumers", func(t *testing.T) {
		o := withMessages(t, "idle")
		popped := o.run("", "pop --group g --from all --batch 1")

		waiting, stop := context.WithCancel(t.Context())
		defer stop()
		stopped := make(chan outcome, 1)
		go func() {
			stopped <- invocation{}.run(waiting, strings.Fields(o.complete("pop QUEUE --group GROUP --follow"))...)
		}()

		commands := o.suggestions("idle_consumers")
		o.follow(commands[0])
		stop()
		<-stopped

		o.ack(popped, "completed")
		o.follow(commands[1:]...)
		require.Equal(t, "2\n", o.run("", popAll+" --delivery key"))
	})

	t.Run("dead-letters alert", func(t *testing.T) {
		o := withMessages(t, "alerted")
		o.ack(o.run("", "pop --group g --from all --batch 1"), "dlq")
		require.Equal(t, "2\n", o.run("", popAll))

		for _, command := range commandsIn(health.DeadLettersRemedy) {
			o.follow(o.complete(command))
		}
		require.Equal(t, "1\n", o.run("", popAll))
	})

	t.Run("unreadable option", func(t *testing.T) {
		o := withMessages(t, "unreadable")
		conn, err := pgtest.Connect(t.Context(), db.URL)
		require.NoError(t, err)
		defer func() { require.NoError(t, conn.Close(t.Context())) }()
		const damage = `update waggle.queue set options = '{"retryLimit":"x"}' where name = $1`
		_, err = conn.Exec(t.Context(), damage, o.queue)
		require.NoError(t, err)

		code, _ := codes.Find("WG0410")
		commands := commandsIn(code.Remedy)
		require.Len(t, commands, 1)
		o.follow(o.complete(commands[0]))

		var stored string
		const read = `select options ->> 'retryLimit' from waggle.queue where name = $1`
		require.NoError(t, conn.QueryRow(t.Context(), read, o.queue).Scan(&stored))
		require.Equal(t, "3", stored)
	})
}
