package health

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAStoppedPartitionIsNamedWithItsKeyAndLimit(t *testing.T) {
	t.Parallel()
	o := OpenLimit{
		Group: Group{Queue: "q", Name: "g"}, Open: 50, MaxOpen: 60, Highest: 1000,
		Partition: "acme", Waiting: 50, Unread: 25, Key: BusyKey{Text: "secret", Offset: 7, Behind: 49},
	}
	require.Equal(t, "group g of queue q has stopped reading partition acme: it has 50 open messages, "+
		`and maxOpen is 60; key "secret" at offset 7 holds up 49 of them`, o.Check().Summary)
	require.Contains(t, o.Check().Remedy, "--max-open 150`")

	o.Key.Encrypted = true
	require.NotContains(t, o.Check().Summary, "secret")

	o.MaxOpen = 150
	require.Nil(t, o.Check())

	o.Highest = 60
	require.Contains(t, o.Check().Summary, "maxOpen is 150, of which 60 fit")
	require.Contains(t, o.Check().Remedy, "more memory")

	o.Unread = 0
	require.Nil(t, o.Check())
}
