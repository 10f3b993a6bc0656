package browsertest_test

import (
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestDashboardManagesOpenMessagesAndGroupSettings(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	b, c := openTab(t, m.URL+"/ui/"), testkit.NewClient(t, m.URL)
	confirm := func(label string) {
		b.click(label)
		b.click(label)
	}

	item := client.Item{Queue: markup, Partition: markup, Key: markup}
	_, err := c.Push(ctx, []client.Item{item, item})
	require.NoError(t, err)
	pop := client.PopRequest{Queue: markup, Group: markup, Mode: "all", Batch: 10, Delivery: client.PerKey}
	got, err := c.Pop(ctx, pop)
	require.NoError(t, err)
	ack := got.Messages[0].Ack()
	ack.Status, ack.Error, ack.DelayMs = client.AckFailed, markup, new(time.Hour.Milliseconds())
	_, err = c.Ack(ctx, markup, ack)
	require.NoError(t, err)

	b.open("group?queue=" + url.QueryEscape(markup) + "&group=" + url.QueryEscape(markup))
	b.shows(`(?s)By key.*waits for retry.*<i class=injected>.*behind its key`)
	require.Empty(t, b.evaluate(`document.querySelector(".injected, #error")?.outerHTML ?? ""`))
	b.checkAccessibility()

	confirm("Retry now")
	b.shows(`(?s)The retry delay was ended.*Ready 1`)
	confirm("Dead-letter")
	b.shows(`(?s)The message was dead-lettered.*All 1`)

	b.click("Edit settings")
	b.fill("new.maxInFlight", "7")
	b.fill("new.ratePerSecond", "fast")
	b.click("Save settings")
	b.shows("ratePerSecond needs a number")
	b.fill("new.ratePerSecond", "0.5")
	b.click("Save settings")
	confirm("Pause")

	settings, err := c.GroupSettings(ctx, markup, markup)
	require.NoError(t, err)
	want := client.GroupSettings{Delivery: client.PerKey, MaxInFlight: 7, RatePerSecond: 0.5, Paused: true}
	require.Equal(t, want, settings)

	filter := client.ConfigureGroupRequest{
		Queue: markup, Group: markup, Topics: &[]string{markup}, Filter: new("@.key"),
	}
	_, err = c.ConfigureGroup(ctx, filter)
	require.NoError(t, err)
	b.open("group?queue=" + url.QueryEscape(markup) + "&group=" + url.QueryEscape(markup))
	b.shows(`(?s)Filter.*topics.*<i class=injected>.*filter.*@\.key`)

	b.click("Resume")
	_, err = c.DeleteGroup(ctx, markup, markup, true)
	require.NoError(t, err)
	require.Equal(t, 404, testkit.PostInbound(t, b.evaluate("location.href"), ""), "the group stays deleted")
}
