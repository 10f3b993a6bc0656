package usertable_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/usertable"
)

func TestIdentifiersAreCheckedAndQuoted(t *testing.T) {
	t.Parallel()
	for _, name := range []string{strings.Repeat("n", 64), "a\nb"} {
		_, err := usertable.New(usertable.Outbox, name, nil)
		require.ErrorContains(t, err, "1 to 63 bytes")
		_, err = usertable.New(usertable.Outbox, "", map[string]string{"topic": name})
		require.ErrorContains(t, err, "1 to 63 bytes")
	}

	table, err := usertable.New(usertable.Outbox, `app.My "Events`, map[string]string{"topic": `a"b`})
	require.NoError(t, err)
	require.Equal(t, `select "a""b" from "app"."My ""Events"`, table.SQL(`select "topic" from "outbox"`))
}
