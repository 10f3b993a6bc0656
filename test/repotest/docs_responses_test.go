package repotest_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// pagesWithResponses follow each sh block with a json block that shows what it prints.
var pagesWithResponses = []string{
	"docs/reference/http-api.md", "docs/reference/http-admin.md", "docs/migrate/queen.md", "docs/guides/streams.md",
}

// statusLine is what devCluster.run adds to the output of each curl.
var statusLine = regexp.MustCompile(`\nHTTP \d+\n`)

// varyingValues differ between runs. Each is replaced by a constant of the same JSON type.
var varyingValues = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"`), `"a UUID"`},
	{regexp.MustCompile(`"\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z"`), `"a time in milliseconds"`},
	{regexp.MustCompile(`"\d{4}-\d\d-\d\dT[\d:]{8}\.\d{6}Z"`), `"a time in microseconds"`},
	{regexp.MustCompile(`"ts": ?\d{13}\b`), `"ts":0`},
	{regexp.MustCompile(`"(id|dlqId)": ?"\d+"`), `"$1":"a serial number"`},
}

func withoutVaryingValues(response string) string {
	for _, value := range varyingValues {
		response = value.pattern.ReplaceAllString(response, value.replacement)
	}
	return response
}

// requireResponsesAsShown runs the sh blocks of a page in one shell. Each must print the JSON that follows it, with
// the same fields and values, IDs and times aside.
func requireResponsesAsShown(t *testing.T, c *devCluster, name string) {
	t.Helper()

	var requests, shown []string
	for _, block := range fence.FindAllStringSubmatch(readFile(t, name), -1) {
		switch block[1] {
		case "sh":
			requests = append(requests, block[2])
		case "json":
			shown = append(shown, block[2])
			require.Len(t, shown, len(requests), "%s: sh and json blocks must alternate", name)
		}
	}
	require.NotEmpty(t, requests)
	require.Len(t, shown, len(requests), "%s: the last request has no response", name)

	const separator = "END-OF-BLOCK"
	output := c.run(t, strings.Join(requests, "echo "+separator+"\n"))
	responses := strings.Split(statusLine.ReplaceAllString(output, ""), separator)
	require.Len(t, responses, len(requests))

	for i, request := range requests {
		assert.JSONEq(t, withoutVaryingValues(shown[i]), withoutVaryingValues(responses[i]), "%s:\n%s", name, request)
	}
}
