package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/pg/pgtest"
)

func TestWhyNamesAFilterConflict(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())

	for name, c := range map[string]struct {
		workers   []string
		conflicts bool
	}{
		"equal":      {[]string{"refund", "refund"}, false},
		"unfiltered": {[]string{""}, false},
		"different":  {[]string{"email", "refund"}, true},
		"replaced":   {[]string{"email"}, true},
		"mixed":      {[]string{"", "refund"}, true},
	} {
		q.name = name
		q.configure(ExitDone, "--topics refund")
		for _, topics := range c.workers {
			own := client.GroupFilter{Topics: strings.Fields(topics)}
			_, err := q.client.AnnounceFilter(t.Context(), name, name, own)
			require.NoError(t, err)
		}

		output := q.run(ExitDone, "", "why QUEUE --group QUEUE").stdout
		require.Equal(t, c.conflicts, strings.Contains(output, "filters conflict"), output)
	}
}
