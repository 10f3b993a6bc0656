package browsertest_test

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// graveyard is a broker whose queues get dead letters.
type graveyard struct {
	tab
	client *client.Client
}

// fail pushes messages, and has each group give them up with the error that cause returns.
func (g graveyard) fail(queue string, count int, cause func(n int) string, groups ...string) {
	items := make([]client.Item, count)
	for n := range items {
		items[n] = client.Item{Queue: queue, Payload: []byte(strconv.Itoa(n))}
	}
	_, err := g.client.Push(g.Context(), items)
	require.NoError(g, err)

	for _, group := range groups {
		g.settle(queue, group, count, func(n int, ack *client.Ack) {
			ack.Status, ack.Error = client.DeadLetter, cause(n)
		})
	}
}

// settle receives a number of messages, and lets decide change the ack of each.
func (g graveyard) settle(queue, group string, count int, decide func(n int, ack *client.Ack)) {
	request := client.PopRequest{Queue: queue, Group: group, Delivery: client.PerMessage, Wait: true}
	for count > 0 {
		request.Batch = min(count, 100)
		got, err := g.client.Pop(g.Context(), request)
		require.NoError(g, err)
		require.NotNil(g, got, "%d messages are missing", count)

		var acks []client.Ack
		for _, message := range got.Messages {
			n, err := strconv.Atoi(string(message.Data))
			require.NoError(g, err)
			ack := message.Ack()
			decide(n, &ack)
			acks = append(acks, ack)
		}
		_, err = g.client.AckBatch(g.Context(), group, acks)
		require.NoError(g, err)
		count -= len(acks)
	}
}

func (g graveyard) letters(queue string) []client.DeadLetterMessage {
	letters, err := g.client.DeadLetters(g.Context(), client.DeadLetterQuery{Queue: queue, Limit: 10_000})
	require.NoError(g, err)
	return letters
}

func always(cause string) func(int) string { return func(int) string { return cause } }

func TestActionsOnDeadLettersCoverWhatThePageShowed(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	b, c := openTab(t, m.URL+"/ui/"), testkit.NewClient(t, m.URL)

	for name, test := range map[string]func(graveyard){
		"one error among many":    replaysOneErrorAndDeletesTheRest,
		"a letter that arrives":   sparesALetterThatArrivesDuringTheConfirmation,
		"a deleted group":         replaysPastTheLettersOfADeletedGroup,
		"a filter in the address": refusesToDeleteAllWithAFilter,
		"a mistyped name":         namesAMistypedQueueOrGroup,
	} {
		t.Run(name, func(t *testing.T) { test(graveyard{tab{t, b.ctx, b.base}, c}) })
	}
}

func replaysOneErrorAndDeletesTheRest(g graveyard) {
	isTimeout := func(n int) bool { return n%10 < 3 }
	g.fail("mixed", 1000, func(n int) string {
		if isTimeout(n) {
			return fmt.Sprintf("timeout after %d ms", n%20)
		}
		return "bad address"
	}, "g")

	g.open("dead-letters?queue=mixed")
	g.shows(`bad address\s+700\s[^\n]*\n\s*timeout after # ms\s+300\s`)
	g.click("timeout after # ms")
	g.shows(`(?s)timeout after 11 ms\s+50\s.*300 found in 1,000 searched`)
	require.NotRegexp(g, "Replay in bulk|Delete all", g.evaluate("document.body.innerText"))
	g.checkAccessibility()

	g.click("Replay these 300")
	g.shows(`(?s)error "timeout after # ms".*Dead letters\s+300\s`)
	g.click("Replay")
	g.shows(`(?s)300 dead letters were replayed.*0 found in 700 searched`)

	g.click("All errors")
	g.click("Delete all")
	g.shows(`Dead letters\s+700\s`)
	g.click("Delete all")
	g.shows(`(?s)700 dead letters were deleted.*No dead letters`)

	replayed := map[int]bool{}
	g.settle("mixed", "g", 300, func(n int, _ *client.Ack) {
		require.True(g, isTimeout(n), n)
		replayed[n] = true
	})
	require.Len(g, replayed, 300)
}

func sparesALetterThatArrivesDuringTheConfirmation(g graveyard) {
	for i, action := range []struct{ filter, button, submit string }{
		{"", "Delete all", "Delete all"},
		{"", "Replay in bulk", "Replay in bulk"},
		{"&search=refused", "Delete these 30", "Delete dead letters"},
		{"&search=refused", "Replay these 30", "Replay"},
	} {
		queue := fmt.Sprint("arriving-", i)
		g.fail(queue, 30, always("refused"), "g")
		g.open("dead-letters?queue=" + queue + action.filter)
		g.click(action.button)
		g.shows(`Dead letters\s+30\s`)

		g.fail(queue, 1, always("refused later"), "g")
		g.click(action.submit)
		g.shows("30 dead letters were ")
		left := g.letters(queue)
		require.Len(g, left, 1, action.button)
		require.Equal(g, "refused later", left[0].Error)
	}
}

func replaysPastTheLettersOfADeletedGroup(g graveyard) {
	g.fail("shared", 4, always("refused"), "kept")
	g.settle("shared", "gone", 4, func(int, *client.Ack) {})
	g.fail("shared", 10, always("refused"), "gone", "kept")
	g.fail("shared", 1, always("refused"), "kept")
	testkit.Call(g, http.MethodDelete, strings.TrimSuffix(g.base, "ui/")+"api/v1/consumer-groups/gone", "")

	g.open("dead-letters?queue=shared&group=gone&search=absent")
	g.shows("0 found in 10 searched")

	g.open("dead-letters?queue=shared")
	g.evaluate(`document.querySelector("#all").click(); ""`)
	g.click("Replay selected")
	g.click("Replay")
	g.shows(`(?s)15 dead letters were replayed.*Not replayed: 10\s`)
	g.checkAccessibility()

	left := g.letters("shared")
	require.Len(g, left, 10)
	for _, letter := range left {
		g.shows(`(?m)^` + letter.ID + `\s+shared\s+gone\s+\S`)
	}

	// The form now stands for the rest.
	g.fill("scope", "every group of the queue")
	g.click("Replay")
	g.shows("10 dead letters were replayed")
}

// The form would name the filter as its target, and delete the other dead letters too.
func refusesToDeleteAllWithAFilter(g graveyard) {
	g.fail("filtered", 2, strconv.Itoa, "g")
	for _, filter := range []string{"error=1", "search=1", "task=mail", "flow=f"} {
		g.open("do?action=delete-all-letters&queue=filtered&" + filter)
		g.click("Delete all")
		require.Len(g, g.letters("filtered"), 2, filter)
		g.shows("covers a whole queue or group")
	}
}

func namesAMistypedQueueOrGroup(g graveyard) {
	g.fail("orders", 1, always("refused"), "billing")
	for filter, problem := range map[string]string{
		"queue=order": "No such queue", "queue=order&search=x": "No such queue",
		"queue=orders&group=biling": "No such .*group", "group=biling": "No such .*group",
	} {
		g.open("dead-letters?" + filter)
		g.shows(problem)
		require.NotRegexp(g, "No dead letters|found in", g.evaluate("document.body.innerText"))
	}
}
