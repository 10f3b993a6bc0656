package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/pg/pgtest"
)

// openTerminal returns the two sides of a pseudo-terminal.
func openTerminal(t *testing.T) (user, program *os.File) {
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = user.Close() })

	require.NoError(t, unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0))
	index, err := unix.IoctlGetInt(int(user.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	program, err = os.OpenFile(fmt.Sprint("/dev/pts/", index), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	return user, program
}

const (
	question = "[y/N] "
	// The answers that are not text.
	endOfInput, interrupt = "\x04", "\x03"
)

// inTerminal runs a command, answers its question if it asks one, and returns what the terminal has shown.
// It calls the functions meanwhile before it answers.
func (q jobQueue) inTerminal(code int, answer, command string, meanwhile ...func()) string {
	q.Helper()
	user, program := openTerminal(q.T)
	ctx, cancel := context.WithTimeout(q.Context(), time.Minute)
	defer cancel()

	args := append(strings.Fields(strings.ReplaceAll(command, "QUEUE", q.name)), "--url", q.url)
	exit := make(chan int, 1)
	go func() {
		exit <- Run(ctx, &Session{Args: args, Stdin: program, Stdout: program, Stderr: program})
		_, _ = io.WriteString(program, "\x00")
	}()

	var screen string
	for char := make([]byte, 1); !strings.HasSuffix(screen, "\x00"); {
		_, err := user.Read(char)
		require.NoError(q, err)
		screen += string(char)
		switch {
		case !strings.HasSuffix(screen, question):
		case answer == interrupt:
			cancel()
		default:
			for _, do := range meanwhile {
				do()
			}
			_, err = user.WriteString(answer)
			require.NoError(q, err)
		}
	}
	screen = strings.TrimSuffix(screen, "\x00")
	require.NoError(q, program.Close())
	require.Equal(q, code, <-exit, screen)
	return screen
}

// withWork leaves two unconsumed messages and one dead letter.
func (q jobQueue) withWork() {
	q.configure(ExitDone, "--delivery key --from beginning --history 1h")
	q.push("a", "b", "c")
	q.run(ExitDone, q.pop("--delivery key --limit 1"), "ack --status dlq")
}

func TestDestructiveCommandsAskInATerminal(t *testing.T) {
	t.Parallel()
	broker := serveEngine(t, pgtest.Finalized())
	const unconsumed = "2 messages that group QUEUE has not consumed"
	for name, test := range map[string]struct{ command, shown string }{
		"purge":     {"queue purge QUEUE", unconsumed},
		"delete":    {"queue delete QUEUE", unconsumed + "(?s:.*)1 dead letter"},
		"group":     {"group delete QUEUE", unconsumed},
		"end":       {"seek QUEUE --group QUEUE --to end", unconsumed},
		"date":      {"seek QUEUE --group QUEUE --to 2999-01-01", "up to " + unconsumed},
		"offset":    {"seek QUEUE --group QUEUE --partition p --to offset:2", "up to 1 message that"},
		"letters":   {"dlq delete QUEUE", "1 dead letter"},
		"ofgroup":   {"dlq delete QUEUE --group QUEUE", "1 dead letter"},
		"matches":   {"dlq delete QUEUE --contains a", "1 dead letter"},
		"retention": {"queue configure QUEUE retentionEnabled=true retentionSeconds=1h", "older than retentionSeconds"},
		"filter":    {"group configure QUEUE --queue QUEUE --topics a", "messages that do not match"},
		"history":   {"group configure QUEUE --queue QUEUE --history 0", "attempts and results"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			queue := func(suffix string) jobQueue {
				q := jobQueue{T: t, client: broker.client, url: broker.url, name: name + suffix}
				q.withWork()
				return q
			}

			q := queue("")
			shown := strings.ReplaceAll(test.shown, "QUEUE", q.name)
			require.Regexp(t, shown, q.inTerminal(ExitRefused, "n\n", test.command))
			q.requirePending(2)
			require.Regexp(t, shown, q.inTerminal(ExitDone, "y\n", test.command), "the refusal has changed nothing")

			require.NotContains(t, queue("-yes").inTerminal(ExitDone, "n\n", test.command+" --yes"), question)
			require.NotContains(t, queue("-script").run(ExitDone, "n\n", test.command).stderr, question)
		})
	}
}

func TestADeadLetterThatArrivesDuringTheQuestionIsKept(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())
	q.withWork()
	giveUp := func() { q.run(ExitDone, q.pop("--delivery key --limit 1"), "ack --status dlq --error later") }

	require.Contains(t, q.inTerminal(ExitDone, "y\n", "dlq delete QUEUE", giveUp), "deleted 1 dead letters")
	shown := q.inTerminal(ExitDone, "y\n", "dlq delete QUEUE --contains later", giveUp)
	require.Contains(t, shown, "deleted 1 dead letters")
	require.Equal(t, 1, strings.Count(q.run(ExitDone, "", "dlq list QUEUE").stdout, "later"))
}

func TestPendingReplaysAreCountedBeforeTheyBecomeDeadLetters(t *testing.T) {
	t.Parallel()
	broker := serveEngine(t, pgtest.Finalized())
	q := jobQueue{T: t, client: broker.client, url: broker.url, name: "q"}
	q.withWork()
	q.run(ExitDone, "", "dlq replay --queue QUEUE --all")

	const replay, seek = "1 pending replay of group q in q", "seek QUEUE --group QUEUE --to "
	for _, command := range []string{"queue purge QUEUE", "group delete QUEUE", seek + "end"} {
		shown := q.inTerminal(ExitRefused, "n\n", command)
		require.Contains(t, shown, "2 messages that group q has not consumed", command)
		require.Contains(t, shown, replay+", which will be dead-lettered", command)
	}
	require.Contains(t, q.inTerminal(ExitRefused, "n\n", seek+"beginning"), replay)
	require.Contains(t, q.run(ExitDone, "", seek+"beginning").stderr, "dead-lettered "+replay)
}

func TestCancellingByFilterAsksAndKeepsLaterJobs(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())
	_, err := q.client.DeclareApp(t.Context(), "shop")
	require.NoError(t, err)
	submit := func() {
		item := client.Item{Queue: "shop.normal", Headers: map[string]string{taskinfo.TaskHeader: "mail"}}
		_, err := q.client.Push(t.Context(), []client.Item{item})
		require.NoError(t, err)
	}

	const cancel = "job cancel --app shop"
	require.NotContains(t, q.inTerminal(ExitDone, "n\n", cancel), "[y/N]")
	submit()
	require.Regexp(t, `1 unfinished job of task shop.mail\s+Cancel 1 job\?`, q.inTerminal(ExitRefused, "n\n", cancel))
	require.Contains(t, q.inTerminal(ExitDone, "y\n", cancel, submit), "cancelled 1 job")
	require.Contains(t, q.inTerminal(ExitDone, "n\n", cancel+" --yes"), "cancelled 1 job")
}

func TestDeletingAGroupThatIsGoneSaysSo(t *testing.T) {
	t.Parallel()
	broker := serveEngine(t, pgtest.Finalized())
	q := jobQueue{T: t, client: broker.client, url: broker.url, name: "q"}
	q.withWork()

	require.Contains(t, q.run(ExitDone, "", "group delete QUEUE").stdout, "deleted q")
	require.Equal(t, "group q does not exist\n", q.run(ExitDone, "", "group delete QUEUE").stdout)
}

func TestOnlyYesConfirms(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())
	q.withWork()
	for _, answer := range []string{"\n", "yesterday\n", endOfInput} {
		require.Contains(t, q.inTerminal(ExitRefused, answer, "queue purge QUEUE"), "nothing was changed")
	}
	require.Contains(t, q.inTerminal(ExitFailed, interrupt, "queue purge QUEUE"), "interrupted")
	q.requirePending(2)

	q.inTerminal(ExitDone, " YES \n", "queue purge QUEUE")
	q.requirePending(0)
}

func TestCommandsThatLoseNothingDoNotAsk(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())
	q.configure(ExitDone, "--delivery key --from beginning")
	q.push("a", "b")
	requireNoQuestion := func(commands ...string) {
		for _, command := range commands {
			require.NotContains(t, q.inTerminal(ExitDone, "n\n", command), question)
		}
	}

	requireNoQuestion("seek QUEUE --group QUEUE --to beginning", "seek QUEUE --group QUEUE --to 7d", "dlq delete QUEUE",
		"queue configure QUEUE leaseTime=30s", "group configure QUEUE --queue QUEUE --rate 1000", "queue delete other",
		"queue configure new retentionEnabled=true retentionSeconds=1h", "group delete other")
	q.pop("--delivery key --ack")
	requireNoQuestion("queue purge QUEUE", "group delete QUEUE", "queue delete QUEUE")
}

func TestAQueueWithoutGroupsShowsItsMessagesAndTimers(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())
	q.push("a", "b")
	q.run(ExitDone, "1", "push QUEUE --delay 1h")
	screen := q.inTerminal(ExitRefused, "n\n", "queue delete QUEUE")
	require.Contains(t, screen, "2 messages that no group has consumed")
	require.Contains(t, screen, "1 delayed message, which will still be delivered")

	held := client.Item{Queue: q.name, TransactionID: "held", Payload: []byte("1")}
	_, err := q.client.Timers(t.Context(), client.TimerAfter(sqsTimerPrefix+"1", time.Hour, held))
	require.NoError(t, err)
	screen = q.inTerminal(ExitRefused, "n\n", "queue purge QUEUE")
	require.Contains(t, screen, "1 delayed SQS message")
	require.NotContains(t, screen, "delayed message")
}

func TestApplyAndEphemeralQueuesAskInATerminal(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())
	q.push("a")
	file := filepath.Join(t.TempDir(), "queues.yaml")
	q.run(ExitDone, "", "queue configure QUEUE maxWaitTimeSeconds=60")
	require.NoError(t, os.WriteFile(file, []byte(q.run(ExitDone, "", "export").stdout), 0o600))
	q.run(ExitDone, "", "queue configure QUEUE maxWaitTimeSeconds=0")

	q.run(ExitRefused, "y\n", "apply -f "+file)
	require.Contains(t, q.inTerminal(ExitRefused, "n\n", "apply -f "+file), question)
	require.Contains(t, q.inTerminal(ExitDone, "y\n", "apply -f "+file), "changes applied: 1")

	for _, command := range []string{"ephemeral reset e", "ephemeral delete e"} {
		q.run(ExitDone, "", "ephemeral push e 1 2")
		require.Contains(t, q.inTerminal(ExitRefused, "n\n", command), "2 messages")
		q.inTerminal(ExitDone, "y\n", command)
	}
}

func TestSuspendedJobsAndUncountedWorkAreShown(t *testing.T) {
	t.Parallel()
	before := &client.Delivery{Queue: "q", Group: client.QueueModeGroup, SuspendedJobs: 1000}
	want := "at least 1000 suspended jobs of queue mode in q, which will be dead-lettered unless read again"
	require.Equal(t, []string{want}, seekLosses(before, nil, nil))

	q := jobQueue{T: t, url: answering(t, 403, `{"error":"no inspect grant"}`).URL, name: "q"}
	require.Contains(t, q.inTerminal(ExitRefused, "n\n", "queue purge QUEUE"), "no inspect grant")
}
