package main

import (
	"log"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/engine/enginetest"
)

func TestTheShopRunsItsJobs(t *testing.T) {
	c := enginetest.New(t).Client()
	app.SetClient(c)

	var out strings.Builder
	require.NoError(t, run(t.Context(), log.New(&out, "", 0)))
	require.Equal(t, `sent to ana@example.com
charged order 7
indexed catalog
published summer: small-a, small-b, small-c
`, out.String())

	_, err := c.Schedule(t.Context(), "shop.digest")
	require.NoError(t, err)
}

func TestTheShopHasAtMost80Lines(t *testing.T) {
	source, err := os.ReadFile("main.go")
	require.NoError(t, err)

	lines := 0
	for line := range strings.Lines(string(source)) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "//") {
			lines++
		}
	}
	require.LessOrEqual(t, lines, 80)
}
