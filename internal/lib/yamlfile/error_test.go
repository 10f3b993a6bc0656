package yamlfile_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/yamlfile"
)

func TestErrorsAreListedOnceAndByLine(t *testing.T) {
	errs := yamlfile.FirstByLine([]*yamlfile.Error{
		{Line: 9, Cause: "invalid YAML"},
		{Line: 2, Path: "queues.b", Cause: "unknown key"},
		{Line: 2, Path: "queues.a", Cause: "unknown key"},
		{Line: 2, Path: "queues.b", Cause: "unknown key"},
	}, "errors")

	require.EqualError(t, errors.Join(yamlfile.InFile("q.yaml", errs)...),
		"q.yaml:2: queues.a: unknown key\nq.yaml:2: queues.b: unknown key\nq.yaml:9: invalid YAML")
}

func TestALongListEndsWithACount(t *testing.T) {
	var all []*yamlfile.Error
	for line := 1; line <= yamlfile.MaxErrors+3; line++ {
		all = append(all, &yamlfile.Error{Line: line, Cause: "unknown key"})
	}

	errs := yamlfile.InFile("q.yaml", yamlfile.FirstByLine(all, "warnings"))
	require.Len(t, errs, yamlfile.MaxErrors+1)
	require.EqualError(t, errs[yamlfile.MaxErrors],
		"q.yaml:101: too many warnings; 3 more from this line on are not shown")
}

func TestAnErrorCannotControlTheTerminal(t *testing.T) {
	err := &yamlfile.Error{File: "a\nb.yaml", Line: 1, Path: "\x1b[2J", Cause: "größe\u202e"}
	require.EqualError(t, err, `a\nb.yaml:1: \x1b[2J: größe\u202e`)
}

func TestLongTextInAnErrorIsClipped(t *testing.T) {
	err := &yamlfile.Error{Path: strings.Repeat("p", 5000), Cause: strings.Repeat("c", 5000)}
	require.EqualError(t, err, strings.Repeat("p", 200)+"...: "+strings.Repeat("c", 1000)+"...")
}
