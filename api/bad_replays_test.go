package api

import "strings"

// addBadReplayInputs adds wrong scopes and wrong selections of a bulk replay.
func addBadReplayInputs(inputs map[string][]BadInput) {
	const (
		badScope   = "scope must be group or queue"
		redirected = "queue and partition cannot be combined with the scope group"
	)
	add := func(pattern string, says map[string]string) {
		inputs["POST "+pattern] = append(inputs["POST "+pattern], bodies(named(pattern, "id", "7"), says)...)
	}

	add("/api/v1/messages/:partitionId/:transactionId/retry", map[string]string{`{"scope":"all"}`: badScope})
	add("/api/v1/dlq/:id/replay", map[string]string{
		`{"scope":"all"}`: badScope, `{"scope":""}`: badScope, `{"scope":1}`: "scope must be a string",
		`{"scope":"group","queue":"q"}`: redirected, `{"scope":"group","partition":"p"}`: redirected,
	})
	add("/api/v1/dlq/:id/replay/group", map[string]string{
		`{`: notJSON, `{"scope":"queue"}`: "scope must be group on this route", `{"queue":"q"}`: redirected,
	})

	const bulk = "/api/v1/dlq/replay"
	says := map[string]string{``: "bad body", `{`: notJSON, `[]`: noObject, `{}`: "queue is required"}
	for fields, text := range map[string]string{
		`"group":"g"`:                        `unknown field "group"`,
		`"scope":"all"`:                      badScope,
		`"dryRun":"true"`:                    "dryRun must be true or false",
		`"task":""`:                          "task must have 1 to 120 bytes",
		`"task":"a","after":"1_1"`:           "after continues a replay by task",
		`"limit":0`:                          "limit must be an integer from 1",
		`"from":"yesterday"`:                 "from must be an RFC 3339 time",
		`"to":"0001-01-01T00:00:00Z"`:        "to must be an RFC 3339 time",
		`"consumerGroup":"` + longName + `"`: "consumerGroup" + tooLong,

		`"from":"2031-01-02T00:00:00Z","to":"2031-01-01T00:00:00Z"`:         "from must not be after to",
		`"errorContains":"` + strings.Repeat("e", maxErrorContains+1) + `"`: "errorContains is longer than 4096",
	} {
		says[`{"queue":"q",`+fields+`}`] = text
	}
	add(bulk, says)
	inputs["POST "+bulk] = append(inputs["POST "+bulk], BadInput{
		Target: bulk + "?dryRun=true", Body: `{"queue":"q"}`, Says: "no query parameters",
	})
}
