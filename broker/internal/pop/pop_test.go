package pop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/fault"
)

func TestStartRules(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		group, mode, from, server string
		pinned                    bool
		want                      string
	}{
		"queue mode takes everything": {group: contract.QueueMode, mode: "new", from: "now", want: "all"},
		"the server's default":        {group: "g", server: "new", want: "new"},
		"the server's other default":  {group: "g", server: "all", want: "all"},
		"new":                         {group: "g", mode: "new", server: "all", want: "new"},
		"new-only":                    {group: "g", mode: "new-only", server: "all", want: "new"},
		"any other word means all":    {group: "g", mode: "erliest", want: "all"},
		"now wins over the mode":      {group: "g", mode: "all", from: "now", want: "new"},
		"a time wins over the mode": {
			group: "g", mode: "all", from: "2031-04-05T06:07:08.5+02:00",
			want: "2031-04-05T04:07:08.5Z",
		},
		"a time without a zone is UTC":         {group: "g", from: "2031-04-05T06:07:08", want: "2031-04-05T06:07:08Z"},
		"a time without seconds":               {group: "g", from: "2031-04-05T06:07", want: "2031-04-05T06:07:00Z"},
		"a time after a space":                 {group: "g", from: "2031-04-05 06:07", want: "2031-04-05T06:07:00Z"},
		"a date":                               {group: "g", from: "2031-04-05", want: "2031-04-05T00:00:00Z"},
		"nonsense means new":                   {group: "g", mode: "all", from: "yesterday", want: "new"},
		"nonsense means all on a pinned pop":   {group: "g", from: "yesterday", pinned: true, want: "all"},
		"queue mode ignores nonsense, as well": {group: contract.QueueMode, from: "yesterday", want: "all"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := &Service{subscriptionMode: c.server}
			start := b.StartOf(&contract.PopRequest{Group: c.group, SubscriptionMode: c.mode, SubscriptionFrom: c.from},
				c.pinned)
			got := [...]string{"all", "new", start.At.UTC().Format("2006-01-02T15:04:05.999Z07:00")}[start.Mode]
			require.Equal(t, c.want, got)
		})
	}
}

func TestAReadUsesAtMostAQuarterOfTheLease(t *testing.T) {
	t.Parallel()
	require.Equal(t, time.Second/4, readTimeout(time.Second, DefaultTiming().LeasedRead))
}

func TestUnconfirmedAcksOfAnAutoAckPopAreAnUnknownOutcome(t *testing.T) {
	const inDoubt = true
	err := new(Service).notCommitted(t.Context(), dispatch.Outcome{}, inDoubt)
	require.Equal(t, fault.OutcomeUnknown, contract.CauseOf(err).Reason)
}

func TestAnUntracedPopAllocatesNothingForSpans(t *testing.T) {
	require.Zero(t, testing.AllocsPerRun(1000, func() { linkPushes(nil, nil, dispatch.Outcome{}, nil) }))
}
