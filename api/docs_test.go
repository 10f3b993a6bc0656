package api

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/internal/testkit/docgen"
)

func TestReferenceOfGroupSettings(t *testing.T) {
	t.Parallel()
	mode, err := readDeliveryMode(nil)
	require.NoError(t, err)
	response, err := json.Marshal(shownSettings(broker.GroupSettings{Delivery: mode}))
	require.NoError(t, err)
	defaults, ok := objectOf(response)
	require.True(t, ok)

	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		value := string(defaults[name])
		rows = append(rows, []string{docgen.Code(name), docgen.Code(value), groupSettingValues(t, name, value)})
	}

	const page = "../docs/reference/options.md"
	for _, row := range docgen.Table(t, page, "group", rows) {
		require.NotEmpty(t, row[len(row)-1], "write the meaning of %s into %s", row[0], page)
	}
}

func groupSettingValues(t *testing.T, name, defaultValue string) string {
	t.Helper()
	switch {
	case name == "delivery":
		return docgen.Code(string(broker.PerPartition), string(broker.PerKey), string(broker.PerMessage))
	case defaultValue == "true", defaultValue == "false":
		return "boolean"
	case defaultValue == `""`:
		return "string"
	case defaultValue == "[]":
		return "array of strings"
	}

	valid, err := strconv.ParseInt(defaultValue, 10, 64)
	require.NoError(t, err, name)
	return docgen.Range(valid, func(n int64) bool {
		fields := object{name: strconv.AppendInt(nil, n, 10)}
		return readGroupSetting(new(web.Exchange), fields, name, &broker.ConfigureGroupRequest{}) == nil
	})
}
