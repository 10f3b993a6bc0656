package action_test

import (
	"path"
	"strings"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/broker"
)

// list returns the names of the queues with the prefix.
func (r *queueRig) list(prefix string) []string {
	r.t.Helper()
	out, err := r.reader.ListQueues(r.t.Context(), &sdk.ListQueuesInput{QueueNamePrefix: &prefix})
	require.NoError(r.t, err)
	require.Nil(r.t, out.NextToken)
	return lastSegments(out.QueueUrls)
}

func lastSegments(urls []string) (names []string) {
	for _, url := range urls {
		names = append(names, path.Base(url))
	}
	return names
}

func TestListQueuesShowsTheTenantsValidNames(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("a_b", "aXb", "a.fifo", "B")
	r.otherTenant().create("a_foreign")
	for _, name := range []string{"a-http", "a.b", "a b", "a\n", ".fifo", "aé", strings.Repeat("a", 81)} {
		r.configure(name, nil)
	}

	require.Equal(t, []string{"B", "a-http", "a.fifo", "aXb", "a_b"}, r.list(""))
	require.Equal(t, []string{"B"}, r.list("B"))
	require.Equal(t, []string{"a_b"}, r.list("a_"))
	require.Equal(t, []string{"a.fifo"}, r.list("a."))
	for _, prefix := range []string{"A", "%", "a*", "\x00", "'", strings.Repeat("a", 5000)} {
		require.Empty(t, r.list(prefix))
	}
}

func TestListQueuesPages(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.exec(`insert into waggle.queue (tenant, name) select $1, 'q' || n from generate_series(1000, 2199) n`,
		broker.DefaultTenant)
	require.Len(t, r.list(""), 1000)

	var names []string
	input := &sdk.ListQueuesInput{MaxResults: new(int32(400))}
	for _, client := range []*sdk.Client{r.writer, r.reader, r.writer} {
		out, err := client.ListQueues(t.Context(), input)
		require.NoError(t, err)
		names = append(names, lastSegments(out.QueueUrls)...)
		input.NextToken = out.NextToken
	}
	require.Nil(t, input.NextToken)
	require.Len(t, names, 1200)
	require.IsIncreasing(t, names)

	for _, invalid := range []sdk.ListQueuesInput{
		{MaxResults: new(int32(0))}, {MaxResults: new(int32(1001))}, {NextToken: new("!")}, {NextToken: new("AAAA")},
	} {
		_, err := r.reader.ListQueues(t.Context(), &invalid)
		r.refused(protocol.InvalidParameterValue, err)
	}
}

func TestListDeadLetterSourceQueues(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	for _, tenant := range []*queueRig{r, r.otherTenant()} {
		tenant.create("dead", "elsewhere")
		require.NoError(t, tenant.tryCreate("a", r.redriveTo("dead")))
		require.NoError(t, tenant.tryCreate("b", r.redriveTo("elsewhere")))
		require.NoError(t, tenant.tryCreate("c", r.redriveTo("dead")))
	}

	var pages [][]string
	input := &sdk.ListDeadLetterSourceQueuesInput{QueueUrl: r.url("dead"), MaxResults: new(int32(1))}
	for pager := sdk.NewListDeadLetterSourceQueuesPaginator(r.reader, input); pager.HasMorePages(); {
		out, err := pager.NextPage(t.Context())
		require.NoError(t, err)
		pages = append(pages, lastSegments(out.QueueUrls))
	}
	require.Equal(t, [][]string{{"a"}, {"c"}}, pages)

	input.QueueUrl = r.url("a")
	out, err := r.reader.ListDeadLetterSourceQueues(t.Context(), input)
	require.NoError(t, err)
	require.Equal(t, []string{}, out.QueueUrls)
}
