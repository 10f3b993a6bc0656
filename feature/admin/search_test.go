package admin

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/internal/lib/textsearch"
)

// searchAll follows a search to its end. It calls between, which may be nil, after each scan.
func (b *bundle) searchAll(search MessageSearch, limits scanLimits, between func(*SearchResult)) (found []string) {
	b.Helper()
	for range 1000 {
		result, err := b.reader.searchMessages(b.Context(), b.tenant, search, limits)
		require.NoError(b, err)
		for _, m := range result.Messages {
			found = append(found, m.TransactionID)
		}

		if between != nil {
			between(result)
		}
		if result.NextAfter == "" {
			return found
		}
		search.After = result.NextAfter
	}

	b.Fatal("the search does not end")
	return nil
}

func TestASearchContinuesAfterEachLimitWhileMessagesArrive(t *testing.T) {
	b := setup(t)
	queue := b.queue("q")
	partitions := []int64{b.partition(queue, "a"), b.partition(queue, "b")}

	// Times repeat, within a partition and between them.
	var want []string
	for i := range 8 {
		b.records(partitions[i/2%2], int64(i/4*6+i%2*3), 3*i, 3, past.Add(time.Duration(i/4)*time.Second), 1)
		want = append(want, fmt.Sprint("t-", 3*i), fmt.Sprint("t-", 3*i+1), fmt.Sprint("t-", 3*i+2))
	}
	slices.Reverse(want)

	next := int64(12)
	for stop, change := range map[ScanStop]func(*MessageSearch, *scanLimits){
		StopPage:     func(s *MessageSearch, _ *scanLimits) { s.Limit = 2 },
		StopMessages: func(_ *MessageSearch, l *scanLimits) { l.messages = 4 },
		StopBytes:    func(_ *MessageSearch, l *scanLimits) { l.bytes = 1 },
		StopTime:     func(_ *MessageSearch, l *scanLimits) { l.duration = 0 },
	} {
		search := MessageSearch{Queue: "q", Limit: 100, Content: ContentFilter{Contains: []byte(`"x"`)}}
		limits := defaultScanLimits
		limits.duration = time.Hour
		change(&search, &limits)

		var scanned int64
		var stops []ScanStop
		found := b.searchAll(search, limits, func(result *SearchResult) {
			scanned += result.Scanned
			stops = append(stops, result.StoppedBy)
			b.records(partitions[0], next, 100, 1, past.Add(time.Hour), 1)
			next++
		})

		require.Equal(t, want, found, stop)
		require.EqualValues(t, len(want), scanned, stop)
		require.Equal(t, stop, stops[0])
		b.exec(`delete from waggle.segment where base_offset >= 12`)
	}
}

func TestASearchOfManyPartitionsPassesOverBoundedPartsOfOtherQueues(t *testing.T) {
	b := setup(t)
	queue, busy := b.queue("q"), b.partition(b.queue("busy"), "p")
	b.exec(`insert into waggle.partition (queue_id, name) select $1, i::text from generate_series(1, $2::int) i`,
		queue, fewPartitions)
	partition := b.partition(queue, "p")
	for i := range 12 {
		at := past.Add(time.Duration(i) * time.Second)
		b.records(busy, int64(i), 100, 1, at, 0)
		if i < 6 {
			b.records(partition, int64(i), i, 1, at, 0)
		}
	}

	limits := defaultScanLimits
	limits.passedSegments, limits.duration = 2, 0
	var results []*SearchResult
	found := b.searchAll(MessageSearch{Queue: "q", Limit: 100}, limits, func(r *SearchResult) {
		results = append(results, r)
	})

	require.Equal(t, []string{"t-5", "t-4", "t-3", "t-2", "t-1", "t-0"}, found)
	require.Empty(t, results[0].Messages)
	require.True(t, results[0].Reached.Equal(past.Add(9*time.Second).Truncate(time.Second)), results[0].Reached)
}

func TestASearchSelectsByStateAndTimeAndLeavesOutRemovedMessages(t *testing.T) {
	b := setup(t)
	queue, partition := b.compacted()
	b.cursor(partition, b.group(queue, "g", true), 3, nil, 0)
	find := func(search MessageSearch) []string { return b.searchAll(search, defaultScanLimits, nil) }

	require.Equal(t, []string{"t-10", "t-8", "t-3", "t-1"}, find(MessageSearch{}))
	require.Equal(t, []string{"t-3", "t-1"}, find(MessageSearch{Status: MessageCompleted}))
	require.Equal(t, []string{"t-10", "t-8"}, find(MessageSearch{From: past.Add(8 * time.Second)}))
	require.Equal(t, []string{"t-3", "t-1"}, find(MessageSearch{Before: past.Add(8 * time.Second)}))
	require.Equal(t, []string{"t-10", "t-1"}, find(MessageSearch{Content: ContentFilter{Contains: []byte(`"n":1`)}}))

	b.exec(`insert into waggle.log_start (partition_id, live_offset) values ($1, 2)
		on conflict (partition_id) do update set live_offset = 2`, partition)
	require.Equal(t, []string{"t-10", "t-8", "t-3"}, find(MessageSearch{}))
}

func TestASearchResultEndsBeforeItIsTooLarge(t *testing.T) {
	b := setup(t)
	b.records(b.partition(b.queue("q"), "p"), 0, 0, 4, past, 5<<20)

	var sizes []int
	b.searchAll(MessageSearch{Limit: 100}, defaultScanLimits, func(r *SearchResult) {
		sizes = append(sizes, len(r.Messages))
	})
	require.Equal(t, []int{3, 1}, sizes)
}

func TestASearchCountsWhatItCannotDecrypt(t *testing.T) {
	b := setup(t)
	queue, ring := b.queue("q"), keyring(t)
	partition := b.partition(queue, "p")

	var builder segment.Builder
	builder.AppendEncoded(segment.AppendRecord(nil, &segment.Record{Payload: []byte(`"secret"`)}), segment.Hash{})
	body, err := new(segment.Packer).Sealed(&builder, ring.Segment(queue, partition))
	require.NoError(t, err)
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		values ($1, 0, $2, 1, $3, $4, $5)`, partition, past, segment.Format, builder.IDs(), body)

	search := MessageSearch{Content: ContentFilter{Contains: []byte("secret")}}
	result, err := b.reader.SearchMessages(t.Context(), b.tenant, search)
	require.NoError(t, err)
	require.Equal(t, &SearchResult{Scanned: 1, Unreadable: 1}, result)

	result, err = b.reader.WithKeys(ring, nil).SearchMessages(t.Context(), b.tenant, search)
	require.NoError(t, err)
	require.Len(t, result.Messages, 1)
	require.Zero(t, result.Unreadable)
}

func TestContentFiltersCompareBytes(t *testing.T) {
	t.Parallel()
	headers := []segment.Header{{Name: []byte("h"), Value: []byte{0xfd}}, {Name: []byte("h"), Value: []byte("v")}}
	attributes := segment.Attributes{Message: []segment.Attribute{{Name: "a", Type: "String", Value: []byte("b")}}}
	metadata := segment.Metadata{}.WithRawKey([]byte{0xff, 0}).WithRawHeaders(headers).WithAttributes(attributes)
	payload := []byte(`{"q":"\"\\","city":"Z\u00fcrich"}`)

	for _, c := range []struct {
		key, header, value, contains string
		want                         bool
	}{
		{want: true},
		{key: "\xff\x00", header: "h", contains: `"city":`, want: true},
		{key: "\xff"},
		{header: "h", value: "\xfd", want: true},
		{header: "h", value: "b"},
		{header: "a", value: "b", want: true},
		{header: "other"},
		{contains: "Zürich", want: true},
		{contains: "zürich"},
	} {
		filter := ContentFilter{[]byte(c.key), []byte(c.header), []byte(c.value), []byte(c.contains)}
		require.Equal(t, c.want, filter.matches(textsearch.New(filter.Contains), metadata, payload), "%+v", c)
	}
}

func TestSearchesAndGroupStatesStayWithinTheTenantAndTheirLimits(t *testing.T) {
	b := setup(t)
	neighbor := *b
	neighbor.tenant = uuid.New()
	at := time.Now().Truncate(time.Minute)
	own, foreign := seedTenantQueue(b, at), seedTenantQueue(&neighbor, at)

	require.Equal(t, []string{own.message.String()}, b.searchAll(MessageSearch{Queue: "q"}, defaultScanLimits, nil))

	query := MessageGroupsQuery{Limit: 1000}
	query.Partition, query.ID = b.ids.Partition(foreign.partition), foreign.message.String()
	page, err := b.reader.MessageGroups(t.Context(), b.tenant, query)
	require.NoError(t, err)
	require.Nil(t, page)

	b.exec(`insert into waggle.consumer_group (queue_id, name)
		select queue_id, 'g' || i from waggle.partition, generate_series(1, 120) i where id = $1`, own.partition)
	query.Partition, query.ID = b.ids.Partition(own.partition), own.message.String()
	seen := map[string]int{}
	for more := true; more; more = query.After != "" {
		page, err = b.reader.MessageGroups(t.Context(), b.tenant, query)
		require.NoError(t, err)
		require.LessOrEqual(t, len(page.Groups), 100)

		for _, g := range page.Groups {
			seen[g.Group]++
			require.Equal(t, 1, seen[g.Group], g.Group)
		}
		query.After = page.NextAfter
	}
	require.Len(t, seen, 121)
}
