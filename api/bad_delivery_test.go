package api

import "slices"

const (
	groupSettingsPattern = "/api/v1/consumer-groups/:group/queues/:queue"
	badMode              = "delivery must be partition, key or message"
	badPerKey            = "perKey must be an integer from 1 to 10000"
	badOffset            = "offset must be an integer of 0 or more"
	badConflation        = "conflation cannot be combined with key or message delivery"
)

// addBadDeliveryInputs adds wrong delivery parameters, ack offsets and group settings.
func addBadDeliveryInputs(inputs map[string][]BadInput) {
	add := func(method, pattern string, rows ...BadInput) {
		inputs[method+" "+pattern] = append(inputs[method+" "+pattern], rows...)
	}

	for _, pattern := range []string{
		"/api/v1/pop", "/api/v1/pop/queue/:queue", "/api/v1/pop/queue/:queue/partition/:partition",
	} {
		for parameters, says := range map[string]string{
			"delivery=keys":                    badMode,
			"delivery=key&delivery=message":    "duplicate field `delivery`",
			"delivery=key&perKey=0":            badPerKey,
			"delivery=key&perKey=10001":        badPerKey,
			"delivery=key&perKey=1.5":          "perKey: invalid integer",
			"delivery=key&conflation=true":     badConflation,
			"delivery=message&conflation=true": badConflation,
		} {
			add("GET", pattern, BadInput{Target: named(pattern) + "?task=t&consumerGroup=g&" + parameters, Says: says})
		}
	}

	for _, offset := range []string{"-1", "1.5", `"1"`, overflow} {
		ack := `{"type":"ack","transactionId":"t","partitionId":"` + somePartition + `","offset":` + offset + `}`
		for pattern, body := range map[string]string{
			"/api/v1/ack":         ack,
			"/api/v1/ack/batch":   `{"acknowledgments":[` + ack + `]}`,
			"/api/v1/transaction": `{"operations":[` + ack + `]}`,
		} {
			add("POST", pattern, BadInput{Target: pattern, Body: body, Says: badOffset})
		}
	}

	names := append(
		badNames(groupSettingsPattern, "queue", "queue"),
		BadInput{Target: named(groupSettingsPattern, "group", longName), Says: "consumerGroup" + tooLong},
	)
	add("GET", groupSettingsPattern, names...)
	add("PUT", groupSettingsPattern, slices.Concat(names, badGroupSettings())...)

	const open = groupSettingsPattern + "/messages"
	add("GET", open, badNames(open, "queue", "queue")...)
	add("GET", open, BadInput{Target: named(open) + "?state=done", Says: "state must be leased"})
	for _, pattern := range []string{open + "/retry", open + "/dead-letter"} {
		add("POST", pattern, bodies(named(pattern), map[string]string{
			`{`:                 notJSON,
			`{"offset":1}`:      "partition",
			`{"partition":"p"}`: "offset is required",
		})...)
	}
}

func badGroupSettings() []BadInput {
	const (
		badLimit = "maxInFlight must be an integer from 0 to 2147483647"
		badRate  = "ratePerSecond must be a number from 0 to 1000000000"
	)
	return bodies(named(groupSettingsPattern), map[string]string{
		``:                           notJSON,
		`{`:                          notJSON,
		`[]`:                         "must be a JSON object",
		`{"delivery":"keys"}`:        badMode,
		`{"delivery":""}`:            badMode,
		`{"delivery":1}`:             badMode,
		`{"maxInFlight":-1}`:         badLimit,
		`{"maxInFlight":1.5}`:        badLimit,
		`{"maxInFlight":2147483648}`: badLimit,
		`{"ratePerSecond":-0.1}`:     badRate,
		`{"ratePerSecond":1.1e9}`:    badRate,
		`{"ratePerSecond":1e999}`:    badRate,
		`{"ratePerSecond":1e-999}`:   badRate,
		`{"ratePerSecond":"NaN"}`:    badRate,
		`{"paused":"true"}`:          "paused must be true or false",
		`{"subscriptionMode":1}`:     "subscriptionMode must be a string",
		`{"topics":"orders.*"}`:      "topics must be an array of strings",
		`{"filter":["@.key"]}`:       "filter must be a string",
	})
}
